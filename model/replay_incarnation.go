package model

import (
	"cmp"
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// incarnationTracker supports verifying a linearization in which the partition loses its latest
// writes and restarts as a new incarnation. It saves the earlier states to which the partition may
// roll back, and records which operations each rollback discarded.
type incarnationTracker struct {
	list    []*operation.Op // the new-incarnation operations that have a reply, by incarnation
	next    int             // index in list of the one that has not begun
	pending *operation.Op   // the new incarnation between its Cut and its own entry, or nil
	logless bool            // the pending incarnation begins without any log
	entries [][]int32       // per operation, the indexes of its entries
	// current describes how the linearization has reached the verifier's state.
	current savedState
	// final holds the last state in which each incarnation served clients.
	final map[op.Incarnation]*State
	// saved[n] is the state after n entries. A Cut within one incarnation must keep at least
	// minKept entries, because the new incarnation may not lose the last of them.
	saved   map[int]savedState
	minKept int
	wanted  map[int]bool // the keys of states worth saving; nil saves all
	// branches says that an incarnation continues from one that is older than its predecessor.
	branches bool
}

// savedState is a state to which the partition may roll back.
type savedState struct {
	state *State
	// served is the latest state on the way to state in which the partition served clients.
	// Uncommitted operations led from there to state.
	served *State
	cuts   []span // the entries that are not on that way
}

// span is the half-open range [from, to) of entries in the linearization that is being replayed.
type span struct{ from, to int }

func newIncarnationTracker(ops []*operation.Op) *incarnationTracker {
	t := &incarnationTracker{entries: make([][]int32, len(ops)), saved: map[int]savedState{}, final: map[op.Incarnation]*State{}}
	t.list = successorsOf(ops)
	for n := 1; n < len(t.list); n++ {
		t.branches = t.branches || sourceOf(t.list[n]) < begunBy(t.list[n-1])
	}
	return t
}

// successorsOf returns the new-incarnation operations that have a reply, sorted by the incarnations that they begin.
func successorsOf(ops []*operation.Op) (list []*operation.Op) {
	for _, o := range ops {
		if o.F == operation.NewIncarnation && answered(o) {
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, func(a, b *operation.Op) int { return cmp.Compare(begunBy(a), begunBy(b)) })
	return list
}

// begunBy returns the incarnation that the new-incarnation operation o begins, and sourceOf the one
// whose log it continues.
func begunBy(o *operation.Op) op.Incarnation  { return o.Answer.Position.OfReplica().Incarnation }
func sourceOf(o *operation.Op) op.Incarnation { return o.Answer.Agreed.OfReplica().Incarnation }

// forced reports whether the new incarnation o may lose even what its predecessor inherited.
func forced(o *operation.Op) bool { return o.Ask.MayLose&op.LosesSynced != 0 }

// beginsWithoutLog reports whether the new incarnation o may begin with no log at all, after the incarnation current. Where
// its source is the first incarnation of the history, a rollback to the beginning has the same result.
func beginsWithoutLog(o *operation.Op, current, first op.Incarnation) bool {
	return forced(o) && sourceOf(o) >= current && sourceOf(o) != first
}

// successor returns the operation that starts the next incarnation, or nil.
func (t *incarnationTracker) successor() *operation.Op {
	if t.next == len(t.list) {
		return nil
	}
	return t.list[t.next]
}

// saveOnlyFor restricts the saved model states to those that the given linearization rolls back to.
// This reduces memory use when the whole linearization is known in advance.
func (t *incarnationTracker) saveOnlyFor(order []Placed) {
	t.wanted = map[int]bool{}
	for _, x := range order {
		if x.As == Cut {
			t.wanted[int(x.Open)] = true
		}
	}
}

// saveState saves the current model state of the verifier p, so that a later data loss can roll the
// partition back to it. o is the operation that p executed last, or nil if there is none yet.
func (t *incarnationTracker) saveState(p *Proof, o *operation.Op) {
	if o != nil && o.F == operation.NewIncarnation && t.pending == nil {
		t.minKept = p.entries
	}
	if t.minKept == p.entries && !t.branches {
		clear(t.saved)
	}
	if t.current.state = p.state; t.pending == nil {
		t.current.served, t.final[p.state.incarnation] = p.state, p.state
	}
	if t.wanted == nil || t.wanted[p.entries] {
		t.saved[p.entries] = t.current
	}
}

// recordEntry notes that the verifier p has executed x, the next element of a linearization. If x must be
// durable, later rollbacks may no longer discard it. The last argument is the model state before x.
func (t *incarnationTracker) recordEntry(p *Proof, x Placed, before *State) {
	o, next := p.ops[x.Index], t.successor()
	t.entries[x.Index] = append(t.entries[x.Index], int32(p.entries))
	switch {
	case o == next:
		t.pending, t.logless, t.next = nil, false, t.next+1
	case t.pending == nil && p.state != before && next != nil && !mayLose(next.Ask.MayLose, op.KindNamed(o.F)):
		t.minKept = p.entries + 1
	}
}

// cut models the loss of the latest writes before operation o starts a new incarnation. It rolls the
// partition back to its state after a prefix of the linearization; the argument kept is the length
// of that prefix. It returns "" if the rollback is allowed, and otherwise the reason why not.
//
// A forced incarnation may also roll back to a state of an older incarnation, or keep nothing.
func (p *Proof) cut(o *operation.Op, kept int64) string {
	t, current := p.incarnations, p.state.incarnation
	s := t.saved[int(kept)]
	switch {
	case o != t.successor():
		return fmt.Sprintf("keep= must name the new-incarnation that follows incarnation %d", current)
	case t.pending != nil:
		return "a second keep= comes before the new-incarnation of the first"
	case kept == 0 && beginsWithoutLog(o, current, p.firstIncarnation):
		empty := Create(sourceOf(o))
		s, t.logless = savedState{state: empty, served: empty}, true
	case forced(o) && sourceOf(o) < current:
		if s.state == nil || s.state.incarnation != sourceOf(o) {
			return fmt.Sprintf("keep= must name a state of incarnation %d, but is %d", sourceOf(o), kept)
		}
	case kept < int64(t.minKept) || kept > int64(p.entries) || s.state == nil:
		return fmt.Sprintf("keep= must be between %d and %d here, but is %d", t.minKept, p.entries, kept)
	}
	s.cuts = append(slices.Clip(s.cuts), span{int(kept), p.entries})
	p.state, t.pending, t.current = s.state, o, s
	return ""
}

// checkAgreedPrefix verifies that a rollback changed no committed message. Operation o starts a new
// incarnation from state s, and its reply gives the position up to which the old log was committed.
// The old and new logs must match up to there. The result describes the difference, or is "".
//
// kept is the latest state on the way to s in which the partition served clients, and final the last
// one in which that incarnation did.
func checkAgreedPrefix(s, kept, final *State, o *operation.Op) string {
	a := o.Answer.Agreed.OfReplica()
	switch {
	case a.Generation != s.generation || kept.generation == a.Generation && kept.End() >= a.Offset:
		return ""
	case final.generation != a.Generation:
		return fmt.Sprintf("keep= drops messages of the finished generation %d, which was committed up to %s", a.Generation, a)
	}
	for i := kept.End(); i < min(a.Offset, s.End(), final.End()); i++ {
		if s.log.at(i).Payload != final.log.at(i).Payload {
			return fmt.Sprintf("the message at offset %d changed, although the log was committed up to %s", i, a)
		}
	}
	return ""
}

// lost reports whether operation i was discarded when the partition rolled back after data loss, and
// has not been executed again since.
func (t *incarnationTracker) lost(i int32) bool {
	survives := func(at int32) bool {
		return !slices.ContainsFunc(t.current.cuts, func(s span) bool { return s.from <= int(at) && int(at) < s.to })
	}
	return len(t.entries[i]) > 0 && !slices.ContainsFunc(t.entries[i], survives)
}

// checkRepeat returns "" if operation i may be executed a second time, and otherwise the reason why not.
// A second execution requires that the partition restarted as a new incarnation, and one of these:
//   - The restart lost the first execution, and the client sent the request more than once. The
//     surviving replica's log may hold the duplicate.
//   - The operation is a purge that was lost in the restart or concurrent with it. The metadata plane
//     retries a committed purge until the partition applies or refuses it.
func (p *Proof) checkRepeat(i int32) string {
	o, t := p.ops[i], p.incarnations
	intent := p.hasIntent(o)
	switch {
	case intent && (t.lost(i) || answered(o) && overlapsAny(o, t.list)):
	case !mutates(o) || o.F == operation.NewIncarnation || !t.lost(i):
		return "the operation was not lost in a new incarnation, so it cannot take effect again"
	case !o.Again && !intent:
		return "the request was sent only once, so it cannot take effect again"
	}
	return ""
}

// overlapsAny reports whether operation o is concurrent with one of the others.
func overlapsAny(o *operation.Op, others []*operation.Op) bool {
	return slices.ContainsFunc(others, func(x *operation.Op) bool { return x.Call < o.Return && o.Call < x.Return })
}
