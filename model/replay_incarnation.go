package model

import (
	"fmt"
	"slices"

	"purgelab/model/op"
)

// incarnationTracker is the additional state that Replay needs for a history with new
// incarnations. A Cut entry rolls the partition back to an earlier state; the tracker saves
// those states and records which entries were lost.
type incarnationTracker struct {
	list                []*Operation // the new-incarnation operations that have a reply
	pending             *Operation   // the new incarnation between its Cut and its own entry, or nil
	beforeCut, afterCut *State       // the states around the latest Cut
	lastEntry           []int32      // per operation, 1 + the index of its latest entry; 0 if none
	cuts                []span       // the entries that each Cut discarded
	// states[n] is the state after n entries. A Cut must keep at least minKept entries,
	// because the new incarnation may not lose the last of them.
	states  map[int]*State
	minKept int
	wanted  map[int]bool // the keys of states worth saving; nil saves all
}

// span is the half-open range [from, to) of entries in the linearization that is being replayed.
type span struct{ from, to int }

func newIncarnationTracker(ops []Operation) *incarnationTracker {
	t := &incarnationTracker{lastEntry: make([]int32, len(ops)), states: map[int]*State{}}
	for i := range ops {
		if o := &ops[i]; o.Request.Kind == op.NewIncarnation && o.Reply != nil {
			t.list = append(t.list, o)
		}
	}
	return t
}

// successor returns the operation that ends incarnation i and starts the next one, or nil.
func (t *incarnationTracker) successor(i op.Incarnation) *Operation {
	for _, o := range t.list {
		if o.Reply.Agreed.Incarnation == i {
			return o
		}
	}
	return nil
}

// saveOnlyFor reduces memory use when the whole linearization is known in advance: the tracker then
// saves only the states to which a rollback (a Cut entry) in order returns.
func (t *incarnationTracker) saveOnlyFor(order []Placed) {
	t.wanted = map[int]bool{}
	for _, x := range order {
		if x.As == Cut {
			t.wanted[int(x.Open)] = true
		}
	}
}

// saveState saves the current state of p, so that a later Cut can roll back to it. o is the
// operation that p replayed last, or nil if there is none yet.
func (t *incarnationTracker) saveState(p *Proof, o *Operation) {
	if o != nil && o.Request.Kind == op.NewIncarnation && t.pending == nil {
		t.minKept = p.entries
	}
	if t.minKept == p.entries {
		clear(t.states)
	}
	if t.wanted == nil || t.wanted[p.entries] {
		t.states[p.entries] = p.state
	}
}

// recordEntry records that p has executed the entry x. before is the state that preceded x.
func (t *incarnationTracker) recordEntry(p *Proof, x Placed, before *State) {
	o := &p.ops[x.Index]
	t.lastEntry[x.Index] = int32(p.entries + 1)
	if o == t.pending {
		t.pending = nil
	}
	if next := t.successor(before.incarnation); t.pending == nil && p.state != before && next != nil && !mayLose(next.Request.MayLose, o.Request.Kind) {
		t.minKept = p.entries + 1
	}
}

// cut models the loss of writes before the new-incarnation operation o. It rolls the partition back
// to an earlier state of the linearization; kept is the number of entries that survive. It returns
// the reason if that rollback is not allowed, or "".
func (p *Proof) cut(o *Operation, kept int64) string {
	t := p.incarnations
	s := t.states[int(kept)]
	switch {
	case o.Request.Kind != op.NewIncarnation || o != t.successor(p.state.incarnation):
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

// checkAgreedPrefix verifies that the new incarnation o, which starts from state s after a
// rollback, has the previous incarnation's messages up to the position that o reports as common to
// both. It returns the difference, or "".
func (t *incarnationTracker) checkAgreedPrefix(s *State, o *Operation) string {
	a := o.Reply.Agreed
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

// lost reports whether a Cut (a rollback) discarded the latest execution of operation i.
func (t *incarnationTracker) lost(i int32) bool {
	at := int(t.lastEntry[i]) - 1
	return at >= 0 && slices.ContainsFunc(t.cuts, func(s span) bool { return s.from <= at && at < s.to })
}

// checkRepeat returns the reason why operation i may not take effect again, or "" if it may.
//
// A request that was lost in the rollback to a new incarnation may be repeated if the client sent it
// more than once, because another copy may be in the log from which that incarnation starts. The
// metadata plane retries a committed purge request until the partition applies or refuses it, so
// such a purge may be repeated if it was lost or was concurrent with the start of a new incarnation.
func (p *Proof) checkRepeat(i int32) string {
	o, t := &p.ops[i], p.incarnations
	intent := o.Request.Kind == op.Purge && o.Request.Intent != 0 && p.sem.Numbering == Restart
	switch {
	case intent && (t.lost(i) || o.Reply != nil && t.overlaps(o)):
	case !o.Request.Mutates() || o.Request.Kind == op.NewIncarnation || !t.lost(i):
		return "the operation was not lost in a new incarnation, so it cannot take effect again"
	case !o.Again && !intent:
		return "the request was sent only once, so it cannot take effect again"
	}
	return ""
}

// overlaps reports whether o is concurrent with a new-incarnation operation.
func (t *incarnationTracker) overlaps(o *Operation) bool {
	return slices.ContainsFunc(t.list, func(x *Operation) bool { return x.Call < o.Return && o.Call < x.Return })
}
