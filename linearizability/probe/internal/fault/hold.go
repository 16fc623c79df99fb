package fault

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// maxSilence bounds the time for which a request that waits for no other may make no call.
	maxSilence = time.Second
	// maxHold bounds a hold, in timeouts of a request. A slow broker needs several for the steps of the second side.
	maxHold = 4
)

// HoldCall suspends one call of a request while other requests run. Without a call, it lists those that it can hold.
// Nemesis.Hold injects it.
var HoldCall = &Fault{
	Name: "hold-call", Verb: "hold-call", Needs: atCallNeeds, Roles: anyRole, Delays: true, AtCall: true, Holds: true, KeepsData: true,
	Says: "One file system call waits while the next requests run on another connection.",
	Report: Report{
		"Arrange to suspend the thread of {} {when} {call}. Send the next request, and go on with another connection once it has stopped there.",
		"Let that thread continue", adapter.Manual,
	},
}

// Overlap says what the second side of a race has done while a call was held.
type Overlap string

const (
	Waited   Overlap = "waited"   // its first request was sent, but ended only after the release
	Overtook Overlap = "overtook" // that request ended
)

// Race holds the functions that send the requests of two clients, and wait for their replies.
type Race struct {
	// A call of First is held while the elements of Second run in turn.
	First  func(context.Context)
	Second []func()
	// Timeout is that of a request. It ends the context of First, but does not count while the call is held.
	Timeout time.Duration
}

// holdTiming holds the waits of a hold.
type holdTiming struct {
	// late is how long after the reply the call may come.
	late time.Duration
	// A side is waiting after stall without a request or a call. One that has ended has done its work after quiet.
	stall, quiet time.Duration
	// A stall also lasts for at least silence, and limit bounds a wait.
	silence, limit time.Duration
}

// A replay must repeat on any machine. In a batch, each wait holds up all other scripts.
var (
	replayTiming = holdTiming{late: callTimeout, stall: 500 * time.Millisecond, quiet: quietAfterHit}
	batchTiming  = holdTiming{late: QuietInTrace, stall: 40 * time.Millisecond, quiet: 2 * time.Millisecond}
)

// Hold runs a race under the HoldCall of event e, and returns when both sides have ended. No fault may be active. If
// the call does not come, the sides run in turn, and Hold returns ErrNoCall. It begins with a pause, so
// that it meets no call of an earlier request.
func (n *Nemesis) Hold(ctx context.Context, e Event, r Race) error {
	traffic.Sleep(ctx, e.Target.window())
	return n.race(ctx, e, r, replayTiming, nil)()
}

// Hold is like Nemesis.Hold. The members take turns while the broker is otherwise idle, so a call need not name its
// topic, and a held lock delays no other race.
func (m *Member) Hold(ctx context.Context, e Event, r Race) (err error) {
	g := m.group
	if err := m.meet(ctx, func() error { traffic.Sleep(ctx, e.Target.window()); return nil }); err != nil {
		return err
	}
	turn := func() (wait func() error) {
		g.exclusive.Lock()
		defer g.exclusive.Unlock()
		g.busy.Acquire()
		defer g.busy.Release()
		m.own.Rand = g.nemesis.Rand
		return m.own.race(ctx, e, r, batchTiming, func(path string) bool { return outsideTopics(path) || strings.Contains(path, m.topic) })
	}
	m.pause(func() { err = turn()() })
	return cmp.Or(m.Gather(ctx), err)
}

// race returns when the broker is idle again. The caller must then call wait, because a request may get no reply.
func (n *Nemesis) race(ctx context.Context, e Event, r Race, timing holdTiming, covers func(string) bool) (wait func() error) {
	a := &active{Event: e, nodes: n.Choose(ctx, e.Role)}
	// A request may pause by itself, as a fetch does that waits for records.
	timing.silence, timing.limit = min(n.Recorder.EmptyPoll()*3/2, maxSilence), r.Timeout*maxHold
	a.Nodes, n.victims = nodeNames(a.nodes), a.nodes
	a.From = n.Recorder.Fault(a.Fault, a.victims())
	reached, released := make(chan struct{}), make(chan struct{})
	reach := sync.OnceFunc(func() { close(reached) })
	trap := powerfs.Trap{Selector: e.Target.Selector, After: e.Target.After, Covers: covers, Reads: true, Suspend: func() { reach(); <-released }}
	for _, node := range a.nodes {
		n.watch(a, node, trap)
	}
	lists, late := e.Target.Kind == "", e.Target.Window+timing.late
	if lists {
		late = e.Target.window()
	}
	limited, cancel := context.WithCancel(ctx)
	timeout := time.AfterFunc(r.Timeout, cancel)
	first := start(func() { r.First(limited) })
	select {
	case <-reached:
	case <-first:
		select {
		case <-reached:
		case <-time.After(late):
		case <-ctx.Done():
		}
	}
	held, sent, overtook := isClosed(reached), n.Recorder.Counts().Operations, make(chan struct{})
	second := start(func() {
		for i, step := range r.Second {
			step()
			if i == 0 {
				close(overtook)
			}
		}
	})
	if held {
		timeout.Stop()
		n.awaitIdle(ctx, a, timing, second)
		timeout.Reset(r.Timeout)
	}
	if held && n.Recorder.Counts().Operations > sent {
		if a.Overlap = Waited; isClosed(overtook) {
			a.Overlap = Overtook
		}
	}
	a.To = n.now()
	close(released)
	timing.limit = r.Timeout
	n.awaitIdle(ctx, a, timing, first, second)
	n.collectCalls(a)
	a.Effect = held || lists
	return func() error {
		<-first
		<-second
		n.Record(a.Event)
		n.Recorder.FaultFree()
		if ctx.Err() == nil && !a.Effect {
			return ErrNoCall
		}
		return ctx.Err()
	}
}

// awaitIdle returns when some sides of a race have ended or are evidently waiting, and at the latest after the limit.
func (n *Nemesis) awaitIdle(ctx context.Context, a *active, timing holdTiming, sides ...chan struct{}) {
	const tick = time.Millisecond
	var lastCall, active time.Time
	// Idle time is counted in ticks, which last longer on a busy machine.
	for begin, idle, sent := time.Now(), time.Duration(0), 0; time.Since(begin) < timing.limit && traffic.Sleep(ctx, tick); idle += tick {
		call, _ := a.progress()
		if requests := n.Recorder.Counts().Operations; requests != sent || call != lastCall {
			idle, sent, lastCall, active = 0, requests, call, time.Now()
		}
		waiting := idle >= timing.stall && time.Since(active) >= timing.silence
		if sides = slices.DeleteFunc(sides, isClosed); waiting || len(sides) == 0 && idle >= timing.quiet {
			return
		}
	}
}

// start runs f in the background, and returns a channel that is closed at its end.
func start(f func()) chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
