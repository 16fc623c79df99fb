package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/internal/excerpt"
	"purgelab/model/op"
)

// The HTML report shows each replica's state, which it reconstructs from the run's trace. To bound
// memory use, these constants limit the replicas, their consumer offsets, and the past versions of
// those offsets that it tracks.
const (
	maxReplicas  = 99 // as in a trace's header
	maxBookmarks = 16 // per replica
	maxVersions  = 512
)

// replicaRows are the labels of the table rows that show a replica's state.
var replicaRows = []string{"status", "incarnation", "generation", "boundary", "applied op", "start", "end", "bookmarks"}

// replicaState is a replica's state after an event. It is immutable once it is published.
type replicaState struct {
	down, installing, serving, purging, leader bool

	incarnation op.Incarnation
	generation  op.Generation
	boundary    op.Number // 0 means none in generation 0, and unknown in later ones
	applied     op.Number
	start, end  op.Offset
	bookmarks   *bookmarks
}

// bookmarks is an immutable copy of a replica's stored consumer offsets at one point of a trace.
type bookmarks struct {
	offsets    map[string]op.Offset
	partial    bool      // more bookmarks exist, but the trace lacks their values
	since      op.Number // the op that made this version
	generation op.Generation
}

func (s *replicaState) cells() []string {
	status := "recovering"
	switch {
	case s.down:
		return []string{"down"}
	case s.installing:
		return []string{"installing a snapshot"}
	case s.purging:
		status = "purging"
	case s.serving:
		status = "serving"
	}
	if s.leader {
		status += ", leader"
	}
	boundary := fmt.Sprintf("op %d", s.boundary)
	if s.boundary == 0 {
		boundary = "–"
	}
	return []string{
		status, fmt.Sprint(max(s.incarnation, 1)), fmt.Sprint(s.generation), boundary,
		fmt.Sprint(s.applied), fmt.Sprint(s.start), fmt.Sprint(s.end), s.bookmarks.String(),
	}
}

func (b *bookmarks) String() string {
	var list []string
	for _, key := range slices.Sorted(maps.Keys(b.offsets)) {
		list = append(list, fmt.Sprintf("%s=%d", excerpt.Head(key, 40), b.offsets[key]))
	}
	if b.partial {
		list = append(list, "(some unknown)")
	}
	if list == nil {
		return "none"
	}
	return strings.Join(list, ", ")
}

// tracker reconstructs the states of one partition's replicas from their events.
type tracker struct {
	states []*replicaState // by replica - 1; replaced, not changed, by each event
	// versions holds each replica's recent bookmarks. A Boot reports only how many
	// bookmarks it loaded, so their values are looked up here.
	versions [][]*bookmarks
	term     uint64
}

func newTracker(replicas int) *tracker {
	t := &tracker{states: make([]*replicaState, replicas), versions: make([][]*bookmarks, replicas)}
	for i := range t.states {
		t.states[i] = &replicaState{down: true, bookmarks: &bookmarks{}}
	}
	return t
}

// observe applies an event and returns the states after it.
func (t *tracker) observe(e *observe.Event) []*replicaState {
	if e.Action.Stateless() {
		return t.states // these events do not carry the replica's state
	}
	i := e.Replica - 1
	s := *t.states[i]
	t.states = slices.Clone(t.states)
	t.states[i] = &s
	if e.Incarnation > s.incarnation && e.Action == observe.Boot {
		t.term = 0 // terms restart
	}
	switch e.Action {
	case observe.ProcessCrash, observe.PowerLoss, observe.BeginSequence, observe.Rejoin:
		s.down, s.leader = true, false
	case observe.CommitInstall: // the Boot that follows has the snapshot's state
		s.installing, s.leader = true, false
	case observe.Boot:
		t.boot(&s, e)
	case observe.Serve:
		s.serving = true
	case observe.BecomeLeader:
		t.elect(&s, e.Term)
	case observe.PurgeBegin, observe.ResetFrontier:
		s.purging = true
	case observe.ResetRecord:
		s.generation, s.boundary = e.Generation, e.Op
	case observe.UnlinkBookmarks:
		t.setBookmarks(i, &s, bookmarks{since: e.Applied})
	case observe.PurgeComplete:
		if s.generation, s.purging = e.Generation, false; e.Op > 0 {
			s.boundary = cmp.Or(e.Boundary, e.Op)
		}
		t.setBookmarks(i, &s, bookmarks{since: e.Applied})
	case observe.Materialize:
		t.apply(&s, e)
	}
	if !s.down && !s.installing {
		s.applied, s.start, s.end = e.Applied, e.Start, e.End
	}
	return t.states
}

func (t *tracker) elect(s *replicaState, term uint64) {
	if term < t.term {
		return
	}
	for i, other := range t.states {
		if other != s && other.leader {
			deposed := *other
			deposed.leader = false
			t.states[i] = &deposed
		}
	}
	s.leader, t.term = true, term
}

func (t *tracker) apply(s *replicaState, e *observe.Event) {
	if e.Kind != "store" && e.Kind != "delete" {
		return
	}
	b := bookmarks{offsets: map[string]op.Offset{}, partial: s.bookmarks.partial, since: e.Op}
	maps.Copy(b.offsets, s.bookmarks.offsets)
	delete(b.offsets, e.Key)
	switch {
	case e.Kind == "delete":
	case len(b.offsets) < maxBookmarks:
		b.offsets[e.Key] = e.Offset
	default:
		b.partial = true
	}
	t.setBookmarks(e.Replica-1, s, b)
}

// setBookmarks sets the consumer offsets in s, the state of replica i, to b. It also appends b to
// that replica's history of consumer offsets, which is used to restore them after a reboot. b is
// valid from log index b.since, so it replaces any history entries at or after that index.
func (t *tracker) setBookmarks(i int, s *replicaState, b bookmarks) {
	b.generation, s.bookmarks = s.generation, &b
	list := t.versions[i]
	for len(list) > 0 && list[len(list)-1].since >= b.since {
		list = list[:len(list)-1]
	}
	t.versions[i] = append(list[max(len(list)-maxVersions+1, 0):], &b)
}

func (t *tracker) boot(s *replicaState, e *observe.Event) {
	before := *s
	*s = replicaState{incarnation: e.Incarnation, generation: e.Generation, boundary: e.Op, purging: e.Kind == "begun" || e.Resetting > 0}
	// In ordered, Op is the boundary of the unfinished purge. Only reset-record sets Last.
	if e.Kind == "begun" && e.Last == 0 {
		if s.boundary = 0; before.generation == e.Generation {
			s.boundary = before.boundary
		}
	}
	loaded := bookmarks{partial: e.Count > 0}
	if b := t.bookmarksAt(e, before.applied); b != nil && len(b.offsets) == e.Count && !b.partial {
		loaded = *b
	}
	loaded.since = e.Applied
	t.setBookmarks(e.Replica-1, s, loaded)
}

// bookmarksAt returns the consumer offsets that a replica has when it boots at log index
// boot.Applied. If the replica had applied that index itself (it is at most ownProgress), they come
// from its own earlier states. Otherwise it must have installed a snapshot, and they come from
// another replica that has applied that index.
func (t *tracker) bookmarksAt(boot *observe.Event, ownProgress op.Number) *bookmarks {
	own := boot.Replica - 1
	find := func(i int) *bookmarks {
		for _, b := range slices.Backward(t.versions[i]) {
			if b.since <= boot.Applied && b.generation == boot.Generation {
				return b
			}
		}
		return nil
	}
	if boot.Applied <= ownProgress {
		return find(own)
	}
	for i, s := range t.states {
		if i != own && s.applied >= boot.Applied {
			return find(i)
		}
	}
	return nil
}
