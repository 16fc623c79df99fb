package model

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// incarnationTracker supports verifying a linearization in which the partition loses its latest
// writes and restarts as a new incarnation. It saves the earlier states to which the partition may
// roll back, and records which operations each rollback discarded.
type incarnationTracker struct {
	list                []*operation.Op // the new-incarnation operations that have a reply
	pending             *operation.Op   // the new incarnation between its Cut and its own entry, or nil
	beforeCut, afterCut *State          // the states around the latest Cut
	lastEntry           []int32         // per operation, 1 + the index of its latest entry; 0 if none
	cuts                []span          // the entries that each Cut discarded
	// states[n] is the state after n entries. A Cut must keep at least minKept entries,
	// because the new incarnation may not lose the last of them.
	states  map[int]*State
	minKept int
	wanted  map[int]bool // the keys of states worth saving; nil saves all
}

// span is the half-open range [from, to) of entries in the linearization that is being replayed.
type span struct{ from, to int }

func newIncarnationTracker(ops []*operation.Op) *incarnationTracker {
	t := &incarnationTracker{lastEntry: make([]int32, len(ops)), states: map[int]*State{}}
	for _, o := range ops {
		if o.F == operation.NewIncarnation && answered(o) {
			t.list = append(t.list, o)
		}
	}
	return t
}

// successor returns the operation that ends incarnation i and starts the next one, or nil.
func (t *incarnationTracker) successor(i op.Incarnation) *operation.Op {
	for _, o := range t.list {
		if o.Answer.Agreed.OfReplica().Incarnation == i {
			return o
		}
	}
	return nil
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
	if t.minKept == p.entries {
		clear(t.states)
	}
	if t.wanted == nil || t.wanted[p.entries] {
		t.states[p.entries] = p.state
	}
}

// recordEntry notes that the verifier p has executed x, the next element of a linearization. If x must be
// durable, later rollbacks may no longer discard it. The last argument is the model state before x.
func (t *incarnationTracker) recordEntry(p *Proof, x Placed, before *State) {
	o := p.ops[x.Index]
	t.lastEntry[x.Index] = int32(p.entries + 1)
	if o == t.pending {
		t.pending = nil
	}
	if next := t.successor(before.incarnation); t.pending == nil && p.state != before && next != nil && !mayLose(next.Ask.MayLose, op.KindNamed(o.F)) {
		t.minKept = p.entries + 1
	}
}

// cut models the loss of the latest writes before operation o starts a new incarnation. It rolls the
// partition back to its state after a prefix of the linearization; the argument kept is the length
// of that prefix. It returns "" if the rollback is allowed, and otherwise the reason why not.
func (p *Proof) cut(o *operation.Op, kept int64) string {
	t := p.incarnations
	s := t.states[int(kept)]
	switch {
	case o.F != operation.NewIncarnation || o != t.successor(p.state.incarnation):
		return fmt.Sprintf("keep= must name the new-incarnation that follows incarnation %d", p.state.incarnation)
	case t.pending != nil:
		return "a second keep= comes before the new-incarnation of the first"
	case kept < int64(t.minKept) || kept > int64(p.entries) || s == nil:
		return fmt.Sprintf("keep= must be between %d and %d here, but is %d", t.minKept, p.entries, kept)
	}
	t.beforeCut, t.afterCut = p.state, s
	p.state, t.pending = s, o
	t.cuts = append(t.cuts, span{int(kept), p.entries})
	return ""
}

// checkAgreedPrefix verifies that a rollback changed no committed message. Operation o starts a new
// incarnation from state s, and its reply gives the position up to which the old log was committed.
// The old and new logs must match up to there. The result describes the difference, or is "".
func (t *incarnationTracker) checkAgreedPrefix(s *State, o *operation.Op) string {
	a := o.Answer.Agreed.OfReplica()
	switch {
	case a.Generation != s.generation || t.afterCut.generation == a.Generation && t.afterCut.End() >= a.Offset:
		return ""
	case t.beforeCut.generation != a.Generation:
		return fmt.Sprintf("keep= drops messages of the finished generation %d, which was committed up to %s", a.Generation, a)
	}
	for i := t.afterCut.End(); i < min(a.Offset, s.End(), t.beforeCut.End()); i++ {
		if s.log.at(i).Payload != t.beforeCut.log.at(i).Payload {
			return fmt.Sprintf("the message at offset %d changed, although the log was committed up to %s", i, a)
		}
	}
	return ""
}

// lost reports whether operation i was discarded when the partition rolled back after data loss, and
// has not been executed again since.
func (t *incarnationTracker) lost(i int32) bool {
	at := int(t.lastEntry[i]) - 1
	return at >= 0 && slices.ContainsFunc(t.cuts, func(s span) bool { return s.from <= at && at < s.to })
}

// checkRepeat returns "" if operation i may be executed a second time, and otherwise the reason why not.
// A second execution requires that the partition restarted as a new incarnation, and one of these:
//   - The restart lost the first execution, and the client sent the request more than once. The
//     surviving replica's log may hold the duplicate.
//   - The operation is a purge that was lost in the restart or concurrent with it. The metadata plane
//     retries a committed purge until the partition applies or refuses it.
func (p *Proof) checkRepeat(i int32) string {
	o, t := p.ops[i], p.incarnations
	intent := o.F == operation.Purge && o.Ask.Intent != 0 && p.sem.Numbering == Restart
	switch {
	case intent && (t.lost(i) || answered(o) && t.overlaps(o)):
	case !mutates(o) || o.F == operation.NewIncarnation || !t.lost(i):
		return "the operation was not lost in a new incarnation, so it cannot take effect again"
	case !o.Again && !intent:
		return "the request was sent only once, so it cannot take effect again"
	}
	return ""
}

// overlaps reports whether operation o is concurrent with a restart of the partition as a new
// incarnation.
func (t *incarnationTracker) overlaps(o *operation.Op) bool {
	return slices.ContainsFunc(t.list, func(x *operation.Op) bool { return x.Call < o.Return && o.Call < x.Return })
}
