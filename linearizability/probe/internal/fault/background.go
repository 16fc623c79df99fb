package fault

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

// A call is background work if the idle broker makes it in each of idlePeriods periods of idlePeriod.
const idlePeriods, idlePeriod = 3, 500 * time.Millisecond

// sizeMargin is the number of bytes by which a periodic write may differ from those that were seen, as a counter grows.
const sizeMargin = 2

var topicName = regexp.MustCompile(adapter.TopicPrefix + `[a-z2-7]+`)

// Background holds the calls that a build keeps making while no client sends a request, such as a heartbeat's. The
// faults at a request's calls pass over them. Its zero value is ready for use, and it is safe for concurrent use.
type Background struct {
	watching sync.Mutex
	// calls is nil until an idle broker has been watched.
	calls atomic.Pointer[periodicCalls]
}

// periodicCalls holds the sizes of each call's writes.
type periodicCalls map[callShape][]int

// callShape is equal for the repetitions of one call, on any broker of a build.
type callShape struct{ kind, pattern, transaction string }

func shapeOf(c powerfs.Call) callShape {
	return callShape{c.Kind, Pattern(topicName.ReplaceAllString(c.Path, "*")), Pattern(topicName.ReplaceAllString(c.Transaction, "*"))}
}

func (p periodicCalls) has(c powerfs.Call) bool {
	sizes := p[shapeOf(c)]
	return sizes != nil && slices.Min(sizes)-sizeMargin <= c.Bytes && c.Bytes <= slices.Max(sizes)+sizeMargin
}

// WatchIdle fills n.Background, unless that is nil or an earlier call has. The broker must have a topic, and must have
// had no removal, so that the calls of a cleaner remain those of a request.
func (n *Nemesis) WatchIdle(ctx context.Context) error {
	b := n.Background
	if b == nil {
		return nil
	}
	b.watching.Lock()
	defer b.watching.Unlock()
	if b.calls.Load() != nil {
		return nil
	}
	calls := findPeriodic(func() [][]powerfs.Call { return n.callsOfPeriod(ctx) })
	if ctx.Err() == nil {
		b.calls.Store(&calls)
	}
	return ctx.Err()
}

// WatchIdle is like Nemesis.WatchIdle, but waits for the other members.
func (m *Member) WatchIdle(ctx context.Context) error {
	return m.meet(ctx, func() error { return m.own.WatchIdle(ctx) })
}

// findPeriodic returns the calls that one node makes for one topic, or for none, in every period. Work that is left over
// from the creation of many topics may last as long, but goes on from one topic to the next.
func findPeriodic(nextPeriod func() (byNode [][]powerfs.Call)) periodicCalls {
	type source struct {
		callShape
		node  int
		topic string
	}
	var sizes map[source][]int
	for period := 0; period == 0 || period < idlePeriods && len(sizes) > 0; period++ {
		repeated := map[source][]int{}
		for node, calls := range nextPeriod() {
			for _, c := range calls {
				if from := (source{shapeOf(c), node, topicName.FindString(c.Path)}); period == 0 || sizes[from] != nil {
					repeated[from] = append(repeated[from], c.Bytes)
				}
			}
		}
		for from := range repeated {
			repeated[from] = append(repeated[from], sizes[from]...)
		}
		sizes = repeated
	}
	periodic := periodicCalls{}
	for from := range sizes {
		periodic[from.callShape] = append(periodic[from.callShape], sizes[from]...)
	}
	return periodic
}

func (n *Nemesis) callsOfPeriod(ctx context.Context) (byNode [][]powerfs.Call) {
	var watches []*powerfs.Watch
	for node := range n.Cluster.Nodes {
		watches = append(watches, n.Cluster.Watch(node, powerfs.Trap{Reads: true}))
	}
	traffic.Sleep(ctx, idlePeriod)
	for _, w := range watches {
		calls, _ := w.Close()
		byNode = append(byNode, calls)
	}
	return byNode
}

// watch adds a watch of one node to a fault. Unless the fault is in a recovery, the watch ignores the background work.
func (n *Nemesis) watch(a *active, node int, trap powerfs.Trap) {
	if n.Background != nil && !a.Target.Recovery {
		if calls := n.Background.calls.Load(); calls != nil && len(*calls) > 0 {
			trap.Ignores, a.Background = calls.filter(trap.Selector), calls.names()
		}
	}
	a.watches = append(a.watches, n.Cluster.Watch(node, trap))
}

// filter returns the value of powerfs.Trap.Ignores. Two kinds of periodic call still count: the first fsync of what the
// request has changed, and a file or an object that the script names. The name of a statement says too little for that.
func (p periodicCalls) filter(named powerfs.Selector) func(powerfs.Call) bool {
	changed, specific := map[string]bool{}, named.Kind != powerfs.SQL && strings.ContainsFunc(named.Pattern, unicode.IsLetter)
	return func(c powerfs.Call) bool {
		switch {
		case c.Kind == powerfs.Fsync && changed[c.Path]:
			delete(changed, c.Path)
		case p.has(c):
			return !specific || !named.Matches(c)
		case c.Kind != powerfs.Fsync && slices.Contains(powerfs.CallKinds, c.Kind):
			for _, synced := range []string{c.Path, path.Dir(c.Path), powerfs.AllFiles} {
				changed[synced] = true
			}
		}
		return false
	}
}

func (p periodicCalls) names() (names []string) {
	for shape := range p {
		names = append(names, shape.kind+" "+shape.pattern)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
