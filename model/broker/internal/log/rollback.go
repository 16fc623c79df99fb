package log

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/search"
)

// branch is a saved state of the log, from which a later incarnation continues.
type branch struct {
	successor int // index of that incarnation in Model.successions
	// state has no branches of its own. It is nil if the incarnation begins without a log.
	state *logState
	// lost lists the executed operations that state lacks, and that may be retried.
	lost []int32
}

// mixRollbacks adds the branches of s, and the recovery that is under way, to its hash h.
func (s *logState) mixRollbacks(h uint64, key search.Key) uint64 {
	for _, b := range s.branches {
		saved := uint64(b.successor)
		if b.state != nil {
			saved = search.Mix(saved, b.state.Hash(key))
		}
		h += search.Mix(saved, s.model.hashLost(b.lost, key))
	}
	if s.resumed == nil {
		return h
	}
	if committed := s.lastServed(); s.model.successions[s.resumed.successor].shared {
		h = machine.Mix(h, committed.generation.Hi, committed.end)
	}
	return search.Mix(h, s.model.hashLost(s.resumed.lost, key))
}

func (m *Model) hashLost(lost []int32, key search.Key) (h uint64) {
	for _, i := range lost {
		if key.Covers(m.keyOf(&m.Ops[i])) {
			h += search.Mix(1, uint64(i))
		}
	}
	return h
}

// lastServed returns the latest state before s, or s itself, in which the partition served clients.
// Only the operations up to that state can have been committed.
func (s *logState) lastServed() *logState {
	for s.resumed != nil && s.resumed.state != nil {
		s = s.resumed.state
	}
	return s
}

// mayBeInherited reports whether the log from which the partition is recovering may hold the current
// request among its uncommitted operations. The search asks only during a recovery.
func (x *logStep) mayBeInherited() bool {
	if request.Answered(x.Op) || x.resumed.state == nil || x.Role == machine.Retry && !slices.Contains(x.resumed.lost, x.Index) {
		return false
	}
	if b := *x.resumed; x.Role == machine.Retry && x.model.successions[b.successor].shared {
		b.lost = slices.DeleteFunc(slices.Clone(b.lost), func(i int32) bool { return i == x.Index })
		x.resumed, x.changed = &b, true
	}
	return true
}

// mayBeLost reports whether the durability policy allows the incarnations that have diverged to lose
// the current operation. If the client retried the request, mayBeLost also marks it as lost, so that
// the retry may be executed again.
func (x *logStep) mayBeLost() bool {
	narrowed := !x.model.concrete && (request.IsRead(x.Op) || request.Refused(x.Op))
	for _, b := range x.branches {
		if next := &x.model.successions[b.successor]; x.differs() && !narrowed && !mayLose(next.Ask.MayLose, x.F) {
			return x.Reject(broker.LostAppend, machine.By(next.index), "the next incarnation lacks this change, which its durability policy must keep")
		}
	}
	if x.Role == machine.Resent {
		x.branches, x.changed = slices.Clone(x.branches), true
		for n := range x.branches {
			x.branches[n].lost = append(slices.Clip(x.branches[n].lost), x.Index)
		}
	}
	return true
}

// newIncarnation models the restart of the partition's log after possible data loss. A restart has
// three phases: save the state that survives, roll back to it, and resume service. Each call applies
// one phase, and reports whether it is consistent with the recorded reply.
func (x *logStep) newIncarnation() bool {
	n := x.model.successionOf(x.Index)
	x.changed = true
	var fits bool
	switch x.Phase {
	case machine.Diverge:
		fits = x.diverge(n)
	case machine.Rewind:
		return x.rewind(n)
	default:
		fits = x.resume(n)
	}
	a := &x.Answer
	g := int64(a.Position.Generation)
	class := broker.LostAppend
	if g > x.generation.Hi || g == x.generation.Hi && *a.End > x.end {
		class = broker.Gap
	}
	isNew := a.Position.Incarnation > max(x.model.incarnationOf(era(2*n)), a.Agreed.Incarnation)
	return isNew && fits || x.Reject(class, machine.By(x.endBy, x.startBy, x.purgeBy),
		"incarnation %d begins with generation %d, start %d and end %d, but no state that the durability policy permits has them",
		a.Position.Incarnation, g, *a.Start, *a.End)
}

// successionOf returns the index in m.successions of operation i.
func (m *Model) successionOf(i int32) int {
	return slices.IndexFunc(m.successions, func(s succession) bool { return s.index == i })
}

// holdsAgreed reports whether the log includes all that the new incarnation's source knew to be
// committed.
func (x *logStep) holdsAgreed() bool {
	at := x.Answer.Agreed
	g := int64(at.Generation)
	return at.Incarnation == x.incarnation() && (g < x.generation.Hi || g == x.generation.Hi && x.reaches(at.Offset))
}

// diverge saves the state from which incarnation n continues. Variant 1 saves no state.
func (x *logStep) diverge(n int) bool {
	b := branch{successor: n}
	if x.Variant == 1 {
		x.branches = append(slices.Clip(x.branches), b)
		return x.era == era(2*n)
	}
	saved := *x.from
	saved.branches, b.state = nil, &saved
	if x.resumed != nil {
		// Both incarnations inherit the uncommitted operations that were executed so far.
		b.lost = x.resumed.lost
		var served logStep
		last := *x.lastServed() // a pointer into x would move every logStep to the heap
		served.begin(&last, x.Execution)
		if x.resumed.state == nil || !served.holdsAgreed() {
			return false
		}
	}
	x.branches = append(slices.Clip(x.branches), b)
	a := &x.Answer
	g := int64(a.Position.Generation)
	holdsAgreed := x.holdsAgreed()
	beyond := x.generation.Lo > g || x.generation.Lo == g && (x.end > *a.End || x.start.Lo > *a.Start)
	return holdsAgreed && !beyond && x.serving() == x.model.successions[n].source && x.era <= era(2*n)
}

// rewind returns to the state that was saved for incarnation n.
func (x *logStep) rewind(n int) bool {
	if x.era != era(2*n) {
		return false
	}
	k := slices.IndexFunc(x.branches, func(b branch) bool { return b.successor == n })
	b := x.branches[k]
	var next logState
	if b.state != nil {
		next = *b.state
	} else {
		next = *x.model.empty
		next.generation, next.sessions, next.oldest, next.endBy = offsets.Exactly(0), nil, x.Answer.Agreed.Incarnation, x.Index
	}
	next.era, next.time, next.resumed = x.era+1, x.time, &b
	next.branches = slices.Concat(x.branches[:k], x.branches[k+1:])
	x.logState, x.mark = next, next.bookmarks[x.Key]
	return true
}

// resume ends the recovery: incarnation n begins to serve clients.
func (x *logStep) resume(n int) bool {
	a := &x.Answer
	holdsAgreed := x.era == era(2*n+1) && x.holdsAgreed()
	fits := x.generation.Narrow(offsets.Exactly(int64(a.Position.Generation))) && x.reaches(*a.End) && x.end == *a.End && x.start.Narrow(offsets.Exactly(*a.Start))
	x.era, x.resumed = x.era+1, nil
	return holdsAgreed && fits
}
