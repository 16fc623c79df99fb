package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A new incarnation continues from the log of one replica. It is three steps:
//
//	diverge  The state is saved. All changes from here on are lost, so the durability
//	         policy must allow that.
//	rewind   The partition returns to the saved state. Requests of unknown outcome, and
//	         retries of lost requests, may follow, because that replica's log may hold them.
//	primary  The incarnation begins with the recorded bounds.

// era numbers the phases of a history. An even era is an incarnation, in which the partition serves
// clients. An odd era is the recovery from possible data loss between two incarnations.
type era uint32

func (e era) recovering() bool { return e%2 == 1 }

// succession is a recorded operation that successfully started a new incarnation of the partition.
// That restarts the partition's log after a majority of replicas may have lost writes.
type succession struct {
	*operation.Op
	index   int32
	diverge search.Step
}

// findIncarnations scans the history for the operations that successfully started a new incarnation
// of the partition. It also determines the partition's incarnation at the start of the history.
func (m *logModel) findIncarnations() {
	m.born, m.bornBy = 1, noOp
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if o.F == operation.NewIncarnation && granted(o) {
			m.successions = append(m.successions, succession{Op: o, index: i})
		}
		shown := o.Ask.Incarnation
		if showsPosition(o) && isTagged(o.Answer.Position) {
			shown = o.Answer.Position.Incarnation
		} else if o.Answer.Code == op.StaleIncarnation || o.F == operation.Purge && m.Restarts {
			shown = 0
		}
		if answered(o) && shown != 0 && (m.bornBy == noOp || o.Return < m.Ops[m.bornBy].Return) {
			m.born, m.bornBy = shown, i
		}
	}
	slices.SortStableFunc(m.successions, func(a, b succession) int {
		return cmp.Compare(a.Answer.Position.Incarnation, b.Answer.Position.Incarnation)
	})
	if len(m.successions) > 0 {
		m.born, m.bornBy = m.successions[0].Answer.Agreed.Incarnation, m.successions[0].index
	}
	for n := 1; n < len(m.successions); n++ {
		if s := &m.successions[n]; s.Ask.MayLose&op.LosesSynced != 0 && s.undoes(&m.successions[n-1]) {
			m.Unsupported = fmt.Sprintf("incarnation %d was forced to begin before the point at which its predecessor began, and the checker cannot roll back that far",
				s.Answer.Position.Incarnation)
		}
	}
}

// undoes reports whether s continues from a state before the one in which the previous incarnation
// began. An operator can force that if no machine that reports has the previous incarnation's log.
func (s *succession) undoes(previous *succession) bool {
	a, b := &s.Answer, &previous.Answer
	switch {
	case *a.Start < 0 || *a.Start > *a.End:
		return false // no log has these bounds
	case a.Agreed.Incarnation < b.Position.Incarnation:
		return true
	case a.Position.Generation != b.Position.Generation:
		return a.Position.Generation < b.Position.Generation
	}
	return *a.End < *b.End || *a.Start < *b.Start
}

// eraOf returns the number of the period in which incarnation i serves clients, and whether the
// history has that period. Periods of service have even numbers, and the recoveries between them
// have odd numbers.
func (m *logModel) eraOf(i op.Incarnation) (era, bool) {
	if len(m.successions) == 0 || i == m.born {
		return 0, true
	}
	n := slices.IndexFunc(m.successions, func(s succession) bool { return s.Answer.Position.Incarnation == i })
	return era(2*n + 2), n >= 0
}

func (s *logState) incarnation() op.Incarnation {
	if s.era < 2 {
		return s.model.born
	}
	return s.model.successions[s.era/2-1].Answer.Position.Incarnation
}

// incarnationBy returns the index of the operation that started the partition's current incarnation.
// For the first incarnation, it returns an operation whose reply shows its number, or noOp if there
// is none. Violation reports cite that operation.
func (s *logState) incarnationBy() int32 {
	if s.era < 2 {
		return s.model.bornBy
	}
	return s.model.successions[s.era/2-1].index
}

// survives reports whether a log position from an earlier incarnation is still valid. Each later
// incarnation must have kept the log up to and including that position, with no purge in between.
func (s *logState) survives(at *operation.Position) bool {
	if at.Incarnation > s.incarnation() || at.Incarnation < s.model.born && s.model.BeginsEmpty {
		return false
	}
	return !slices.ContainsFunc(s.model.successions[:s.era/2], func(later succession) bool {
		agreed := later.Answer.Agreed
		skipped := agreed.Incarnation < at.Incarnation
		return later.Answer.Position.Incarnation > at.Incarnation && (skipped || agreed.Generation != at.Generation || agreed.Offset <= at.Offset)
	})
}

func (m *logModel) addSuccessions() {
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n)
		a := &s.Answer
		g := int64(a.Position.Generation)
		step := search.Step{Op: s.index, Call: m.earliestDivergence(s), Return: s.Return, Flags: search.Barrier}
		m.between(&step, e.at(int64(a.Agreed.Generation), a.Agreed.Offset, 0), e.at(g, *a.End, *a.Start))
		s.diverge = step
		step.After = m.push(step, part{phase: diverge})

		step.Call, step.Flags = s.Call, 0
		m.between(&step, e.at(int64(a.Agreed.Generation), a.Agreed.Offset, 0), e.last())
		step.After = m.push(step, part{phase: rewind})

		step.Flags = search.Barrier
		m.between(&step, (e+1).at(g, *a.End, *a.Start), (e+1).at(g, *a.End, *a.Start))
		m.push(step, part{})
	}
}

// earliestDivergence returns the earliest time from which writes may have been lost when the
// partition restarted as the new incarnation s. The durability policy forbids losing some
// acknowledged writes, and the result is the call time of the latest of those.
func (m *logModel) earliestDivergence(s *succession) int64 {
	first, kept := s.Call, int64(math.MinInt64)
	for i := range m.Ops {
		o := &m.Ops[i]
		first = min(first, o.Call)
		if !granted(o) || o.Return >= s.Call || m.resent(o) {
			continue
		}
		changes := o.F == operation.Append || o.F == operation.StoreBookmark || o.F == operation.DeleteBookmark
		if o.F == operation.NewIncarnation || changes && !mayLose(s.Ask.MayLose, o.F) {
			kept = max(kept, o.Call)
		}
	}
	return max(first, kept)
}

// mayLose reports whether an applied operation of type f may be lost when the partition restarts as
// a new incarnation. l lists the kinds of data that the restart is allowed to lose.
func mayLose(l op.Losses, f string) bool {
	needed := op.LosesMessages
	switch f {
	case operation.Poll, operation.StoreBookmark, operation.DeleteBookmark:
		needed = op.LosesBookmarks
	case operation.Purge: // a purge is as durable as the stricter of the two policies
		needed = op.LosesBookmarks | op.LosesMessages
	}
	return l&op.LosesSynced != 0 || l&needed == needed
}

func (s *succession) overlaps(o *operation.Op) bool { return s.Call < o.Return && o.Call < s.Return }

// unanswered returns a copy of operation i with an unknown outcome and no reply. The copy models a
// duplicate of the request: the broker may execute it, but the client sees no second reply.
func (p *Partition) unanswered(i int32) *operation.Op {
	if p.copies[i] == nil {
		o := p.Ops[i]
		o.Outcome, o.Answer, o.Return = operation.Unknown, operation.Answer{}, operation.Never
		p.copies[i] = &o
	}
	return p.copies[i]
}

// addRetries lets the linearizability search execute a retried request a second time, if a new
// incarnation of the partition lost the first execution. It adds one optional step for each such
// incarnation, and reports whether it added any.
func (m *logModel) addRetries(original *search.Step) (added bool) {
	o := &m.Ops[original.Op]
	if !o.Again || isRead(o) || m.hasIntent(o) || o.F == operation.Register {
		return false
	}
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n+1)
		if o.Call > s.Return || original.Return < s.diverge.Call || original.Hi[endClock] < s.diverge.Lo[endClock] {
			continue
		}
		step := search.Step{Op: original.Op, Call: max(o.Call, s.Call), Return: search.Forever, Key: original.Key, Flags: search.Optional}
		x := part{role: retry}
		switch m.unanswered(original.Op); o.F {
		case operation.Append:
			step.Flags |= search.Forced
		case operation.Poll:
			step.Flags, x.phase = step.Flags|search.Timed, blind
		}
		m.between(&step, e.first(), e.last())
		m.push(step, x)
		added = true
	}
	return added
}

// mayBeLost reports whether the durability policy allows the partition's next incarnation to lose
// the current operation. If the client retried the request, mayBeLost also marks it as lost, so that
// the retry may be executed again.
func (x *logStep) mayBeLost() bool {
	next := &x.model.successions[x.era/2]
	narrowed := !x.model.concrete && (isRead(x.Op) || refused(x.Op))
	if x.differs() && !narrowed && !mayLose(next.Ask.MayLose, x.F) {
		return x.reject(LostAppend, by(next.index), "the next incarnation lacks this change, which its durability policy must keep")
	}
	if x.role == resent {
		x.lost, x.changed = append(slices.Clip(x.lost), x.index), true
	}
	return true
}

// newIncarnation models the restart of the partition's log after possible data loss. A restart has
// three phases: save the state that survives, roll back to it, and resume service. Each call applies
// one phase, and reports whether it is consistent with the recorded reply.
func (x *logStep) newIncarnation() bool {
	a := &x.Answer
	g := int64(a.Position.Generation)
	x.changed = true
	if x.phase == rewind {
		kept := *x.kept
		kept.era, kept.lost, kept.time = x.era+1, x.lost, x.time
		x.logState, x.mark = kept, kept.bookmarks[x.key]
		return true
	}
	due := int(x.era/2) < len(x.model.successions) && x.model.successions[x.era/2].index == x.index && a.Position.Incarnation > x.incarnation()
	agreed := int64(a.Agreed.Generation)
	holdsAgreed := a.Agreed.Incarnation == x.incarnation() && (agreed < x.generation.hi || agreed == x.generation.hi && x.reaches(a.Agreed.Offset))
	var fits bool
	if x.phase == diverge {
		beyond := x.generation.lo > g || x.generation.lo == g && (x.end > *a.End || x.start.lo > *a.Start)
		fits, x.kept = !x.era.recovering() && !beyond, x.from
	} else {
		fits = x.generation.narrow(exactly(g)) && x.reaches(*a.End) && x.end == *a.End && x.start.narrow(exactly(*a.Start))
		x.era, x.lost = x.era+1, nil
	}
	class := LostAppend
	if g > x.generation.hi || g == x.generation.hi && *a.End > x.end {
		class = Gap
	}
	return due && holdsAgreed && fits || x.reject(class, by(x.endBy, x.startBy, x.purgeBy),
		"incarnation %d begins with generation %d, start %d and end %d, but no state that the durability policy permits has them",
		a.Position.Incarnation, g, *a.Start, *a.End)
}
