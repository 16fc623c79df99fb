package model

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/search"
)

// A new incarnation continues from the log of one replica. It is three steps:
//
//	diverge  the state is saved. All changes from here on are lost, so the durability
//	         policy must allow that.
//	rewind   the partition returns to the saved state. Requests of unknown outcome, and
//	         retries of lost requests, may follow: that replica's log may hold them.
//	itself   the incarnation begins with the recorded bounds.

// succession is an answered new-incarnation operation.
type succession struct {
	*Operation
	index   int32
	diverge search.Step
}

func (m *historyModel) findSuccessions() {
	for i := range m.ops {
		if o := &m.ops[i]; o.Request.Kind == op.NewIncarnation && o.Reply != nil {
			m.successions = append(m.successions, succession{Operation: o, index: int32(i)})
		}
	}
	slices.SortStableFunc(m.successions, func(a, b succession) int {
		return cmp.Compare(a.Reply.Position.Incarnation, b.Reply.Position.Incarnation)
	})
}

func (m *historyModel) addSuccessions() {
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n)
		a := s.Reply
		g := a.Position.Generation
		step := search.Step{Op: s.index, Call: m.earliestDivergence(s), Return: s.Return, Flags: search.Barrier}
		step.Lo, step.Hi = e.floor(a.Agreed.Generation, a.Agreed.Offset, 0), e.ceiling(g, a.End, a.Start)
		s.diverge = step
		m.add(step, action{role: diverge})

		step.Call, step.After, step.Flags, step.Hi = s.Call, int32(len(m.steps)), 0, e.through(anyGeneration)
		m.add(step, action{role: rewind})

		step.After, step.Flags = int32(len(m.steps)), search.Barrier
		step.Lo, step.Hi = (e+1).floor(g, a.End, a.Start), (e+1).ceiling(g, a.End, a.Start)
		m.add(step, action{reply: a})
	}
}

// earliestDivergence is the latest call of a change that the new incarnation must keep.
func (m *historyModel) earliestDivergence(s *succession) int64 {
	first, kept := s.Call, int64(math.MinInt64)
	for i := range m.ops {
		o := &m.ops[i]
		first = min(first, o.Call)
		if o.Reply == nil || o.Reply.Code != op.OK || o.Return >= s.Call || m.evidence.repeated(o.Request) {
			continue
		}
		switch k := o.Request.Kind; k {
		case op.NewIncarnation:
			kept = max(kept, o.Call)
		case op.Append, op.StoreBookmark, op.DeleteBookmark:
			if !mayLose(s.Request.MayLose, k) {
				kept = max(kept, o.Call)
			}
		}
	}
	return max(first, kept)
}

func (s *succession) overlaps(o *Operation) bool { return s.Call < o.Return && o.Call < s.Return }

// mayRepeat reports whether a purge may take effect apart from its reply, because of s.
func (s *succession) mayRepeat(o *Operation) bool {
	return s.overlaps(o) || o.Call < s.Return && o.Request.Intent > s.Reply.Agreed.Generation
}

// addIntent adds a step for each incarnation in which a purge may take effect without a
// reply. An intent takes effect only while it is not settled, so repeats need no count.
func (m *historyModel) addIntent(i int32) {
	o := &m.ops[i]
	g := o.Request.Intent
	if o.Reply != nil && o.Reply.Code == op.StaleIncarnation {
		return
	}
	step := search.Step{Op: i, Call: o.Call, Return: forever, Flags: search.Optional | search.Repeatable | search.Forced}
	unanswered := o.Reply == nil || m.settledApart(o) ||
		slices.ContainsFunc(m.successions, func(s succession) bool { return s.overlaps(o) })
	if step.Hi = era(0).through(g - 1); unanswered {
		m.add(step, action{role: intent})
	}
	for n := range m.successions {
		if s := &m.successions[n]; g > s.Reply.Agreed.Generation && (unanswered || o.Call < s.Return) {
			step.Call, step.Lo, step.Hi = max(o.Call, s.Call), era(2*n+1).first(), era(2*n+2).through(g-1)
			m.add(step, action{role: intent})
		}
	}
}

// addRetry adds the steps by which a request that was sent more than once takes effect
// again after it was lost. It reports whether there are any.
func (m *historyModel) addRetry(original *search.Step) (added bool) {
	o := &m.ops[original.Op]
	if !o.Again || !o.Request.Mutates() || m.hasIntent(o.Request) || o.Request.Kind == op.Register {
		return false
	}
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n+1)
		if o.Call > s.Return || original.Return < s.diverge.Call || original.Hi[endClock] < s.diverge.Lo[endClock] {
			continue
		}
		step := m.optional(original.Op)
		step.Class, step.Call, step.Lo, step.Hi = 0, max(o.Call, s.Call), e.first(), e.through(anyGeneration)
		m.add(step, action{role: retry})
		added = true
	}
	return added
}

// advance appends the state after an ordinary step, unless the step would be lost although
// it is durable.
func (m *historyModel) advance(s *historyState, next *State, step int32, out []search.State) []search.State {
	i := m.steps[step].Op
	retried := s.kept != nil && m.actions[step].copied
	if next == s.State && !retried {
		return append(out, s)
	}
	if s.kept != nil && next != s.State && !mayLose(m.successions[s.era/2].Request.MayLose, m.ops[i].Request.Kind) {
		return out
	}
	n := *s
	n.State = next
	if retried {
		n.lost = append(slices.Clip(s.lost), i)
	}
	return append(out, &n)
}

// succeed applies a step of a new incarnation.
func (m *historyModel) succeed(s *historyState, step int32, out []search.State) []search.State {
	o := &m.ops[m.steps[step].Op]
	a := o.Reply
	n := *s
	switch m.actions[step].role {
	case diverge:
		beyond := s.generation > a.Position.Generation || s.generation == a.Position.Generation && (s.End() > a.End || s.start > a.Start)
		if s.era.recovering() || m.successions[s.era/2].Operation != o || s.agreed(a.Agreed) != a.Agreed || beyond {
			return out
		}
		n.kept = s.State
	case rewind:
		n.State, n.kept, n.era = s.kept, nil, s.era+1
	default:
		next, want := m.execute(s.State, o.Request, ChoiceOf(o.Request, a))
		if want.End != a.End || !m.matches(o, &want, a) {
			return out
		}
		n.State, n.lost, n.era = next, nil, s.era+1
	}
	return append(out, &n)
}
