package model

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Effects says what the replies of a linearizable history show of its purges and deletions.
type Effects struct {
	// Seen lists the acknowledged purges and deletions whose effect a later reply shows.
	Seen []*operation.Op
	// Delayed lists the operations whose reply is right only because a purge that was acknowledged before their call had not
	// taken effect yet.
	Delayed []*operation.Op
}

// EffectsOf returns the Effects of a history in an order that Verify accepts.
//
// After each removal, it also executes the order on the state that lacks the removal. A reply shows the effect if that
// state cannot give it, and no other removal has taken effect since.
func EffectsOf(sem Semantics, ops []operation.Op, order []Placed) (e Effects) {
	p := newProof(sem, operation.Effective(ops))
	p.state.inPlace = false
	if p.incarnations != nil {
		p.incarnations.saveOnlyFor(order)
	}
	unapplied := slices.DeleteFunc(slices.Clone(p.ops), func(o *operation.Op) bool { return o.Outcome != operation.Accepted })
	var removal *operation.Op
	var without *State // nil if no removal is being followed
	for _, x := range order {
		o, before := p.ops[x.Index], p.state
		if p.Place(x) != nil {
			return Effects{}
		}
		unapplied = slices.DeleteFunc(unapplied, func(purge *operation.Op) bool { return purge == o })
		if x.As == Itself && answered(o) && p.needsDelay(before, o, unapplied) {
			e.Delayed = append(e.Delayed, o)
		}
		if without != nil && o != removal && x.As != Cut {
			var reason string
			without, reason = p.stepFrom(without, o, x)
			if reason != "" {
				without, e.Seen = nil, append(e.Seen, removal)
			}
		}
		switch removes := o.Removes() && (before.generation != p.state.generation || before.start != p.state.start); {
		case removes && o.HasAnswer() && o.Answer.Code == op.OK:
			removal, without = o, before
		case removes, x.As == Cut:
			without = nil
		}
	}
	return e
}

// needsDelay reports whether the reply of o would be wrong in state s after one of the purges that were acknowledged before its call.
func (p *Proof) needsDelay(s *State, o *operation.Op, unapplied []*operation.Op) bool {
	return slices.ContainsFunc(unapplied, func(purge *operation.Op) bool {
		if purge.Return >= o.Call {
			return false
		}
		purged, _ := p.stepFrom(s, purge, Placed{})
		if purged.End()-purged.start == s.End()-s.start && len(purged.bookmarks) == len(s.bookmarks) { // it would remove nothing
			return false
		}
		_, reason := p.stepFrom(purged, o, Placed{})
		return reason != ""
	})
}
