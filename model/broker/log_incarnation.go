package broker

import (
	"cmp"
	"math"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/op"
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

// succession is a completed new-incarnation operation: a restart of the partition's log after a
// majority of replicas may have lost writes.
type succession struct {
	*foreign.Op
	index   int32
	diverge search.Step
}

// findIncarnations lists the completed new-incarnation operations, and finds the incarnation in
// which the history begins.
func (m *logModel) findIncarnations() {
	m.born, m.bornBy = 1, noOp
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if o.F == foreign.NewIncarnation && granted(o) {
			m.successions = append(m.successions, succession{Op: o, index: i})
		}
		shown := o.Ask.Incarnation
		if showsPosition(o) && isTagged(o.Answer.Position) {
			shown = o.Answer.Position.Incarnation
		} else if o.Answer.Code == op.StaleIncarnation || o.F == foreign.Purge && m.Restarts {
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
}

// eraOf returns the phase of the history in which incarnation i serves clients.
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

// incarnationBy returns the index of the operation that started or revealed the partition's current
// incarnation, for a violation report to cite, or noOp if there is none.
func (s *logState) incarnationBy() int32 {
	if s.era < 2 {
		return s.model.bornBy
	}
	return s.model.successions[s.era/2-1].index
}

// survives reports whether a position from an earlier incarnation is still valid. It is valid if
// every later incarnation began in the position's generation and above its offset.
func (s *logState) survives(at *foreign.Position) bool {
	if at.Incarnation > s.incarnation() || at.Incarnation < s.model.born && s.model.BeginsEmpty {
		return false
	}
	return !slices.ContainsFunc(s.model.successions[:s.era/2], func(later succession) bool {
		agreed := later.Answer.Agreed
		return later.Answer.Position.Incarnation > at.Incarnation && (agreed.Generation != at.Generation || agreed.Offset <= at.Offset)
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

// earliestDivergence returns the earliest time from which writes may be missing in the new
// incarnation s. That is the call time of the latest acknowledged write that s is required to keep.
func (m *logModel) earliestDivergence(s *succession) int64 {
	first, kept := s.Call, int64(math.MinInt64)
	for i := range m.Ops {
		o := &m.Ops[i]
		first = min(first, o.Call)
		if !granted(o) || o.Return >= s.Call || m.resent(o) {
			continue
		}
		changes := o.F == foreign.Append || o.F == foreign.StoreBookmark || o.F == foreign.DeleteBookmark
		if o.F == foreign.NewIncarnation || changes && !mayLose(s.Ask.MayLose, o.F) {
			kept = max(kept, o.Call)
		}
	}
	return max(first, kept)
}

// mayLose reports whether a new incarnation may lack an operation that took effect.
func mayLose(l op.Losses, f string) bool {
	needed := op.LosesMessages
	switch f {
	case foreign.Poll, foreign.StoreBookmark, foreign.DeleteBookmark:
		needed = op.LosesBookmarks
	case foreign.Purge: // a purge is as durable as the stricter of the two policies
		needed = op.LosesBookmarks | op.LosesMessages
	}
	return l&op.LosesSynced != 0 || l&needed == needed
}

func (s *succession) overlaps(o *foreign.Op) bool { return s.Call < o.Return && o.Call < s.Return }

// unanswered returns a copy of an operation without its reply, to stand for a resent request.
func (p *Partition) unanswered(i int32) *foreign.Op {
	if p.copies[i] == nil {
		o := p.Ops[i]
		o.Outcome, o.Answer, o.Return = history.Unknown, foreign.Answer{}, history.Never
		p.copies[i] = &o
	}
	return p.copies[i]
}

// addRetries adds the search steps in which a request that the client sent more than once takes effect
// a second time, after a new incarnation lost its first effect. It reports whether it added any.
func (m *logModel) addRetries(original *search.Step) (added bool) {
	o := &m.Ops[original.Op]
	if !o.Again || isRead(o) || m.hasIntent(o) || o.F == foreign.Register {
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
		case foreign.Append:
			step.Flags |= search.Forced
		case foreign.Poll:
			step.Flags, x.phase = step.Flags|search.Timed, blind
		}
		m.between(&step, e.first(), e.last())
		m.push(step, x)
		added = true
	}
	return added
}

// mayBeLost reports whether the step's effect may be lost when the next incarnation starts. If the
// client sent the request more than once, it records that the request may take effect again.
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

// newIncarnation applies one search step of a new-incarnation operation, which restarts the log
// after possible data loss.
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
