package log

import (
	"cmp"
	"math"
	"slices"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// A new incarnation continues from the log of one replica. It is three steps:
//
//	diverge  The state is saved. All changes from here on are lost, so the durability
//	         policy must allow that.
//	rewind   The partition returns to the saved state. Requests of unknown outcome, and
//	         retries of lost requests, may follow, because that replica's log may hold them.
//	primary  The incarnation begins with the recorded bounds.
//
// That log is normally one of the previous incarnation. An operator can force an incarnation
// when no such log is left. It then continues from the log of an older incarnation, so that
// incarnations form a tree, or from no log at all. rollback.go executes the steps.
//
// The model has three gaps:
//
//   - A persisted bookmark of unknown outcome is not required to survive, or to preserve the replicated messages before it.
//   - A lost session is not required to expire if a register in its incarnation was resent or got no reply.
//   - A history is undecided if it continues from the log of an older incarnation that never served.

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
	// source is the era of the incarnation whose log this one continues.
	source era
	// logless says that the incarnation may have begun without any log.
	logless bool
	// shared says that a later incarnation has the same source, and so may have inherited some of
	// the same uncommitted operations.
	shared bool
}

func (s *succession) forced() bool { return s.Ask.MayLose&op.LosesSynced != 0 }

// beginsEmpty reports whether s was forced, and has the bounds of a partition that was just created.
func (s *succession) beginsEmpty() bool {
	a := &s.Answer
	return s.forced() && a.Position.Generation == 0 && *a.End == 0 && a.Agreed.Generation == 0 && a.Agreed.Offset == 0
}

// shownIncarnation returns the incarnation on whose log o took effect, or 0 if the history does not say.
func (m *Model) shownIncarnation(o *operation.Op) op.Incarnation {
	switch {
	case !request.Answered(o):
		return 0
	case o.F == operation.NewIncarnation && request.Granted(o):
		return o.Answer.Agreed.Incarnation
	case request.ShowsPosition(o) && offsets.IsTagged(o.Answer.Position):
		return o.Answer.Position.Incarnation
	case o.Answer.Code == op.StaleIncarnation || o.F == operation.Purge && m.Restarts:
		return 0
	}
	return o.Ask.Incarnation
}

// findIncarnations scans the history for the operations that successfully started a new incarnation
// of the partition. It also determines the partition's incarnation at the start of the history.
func (m *Model) findIncarnations() {
	m.born, m.bornBy = 1, machine.NoOp
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		if o.F == operation.NewIncarnation && request.Granted(o) {
			m.successions = append(m.successions, succession{Op: o, index: i})
			m.NewIncarnations = append(m.NewIncarnations, o)
		}
		if shown := m.shownIncarnation(o); shown != 0 && (m.bornBy == machine.NoOp || o.Return < m.Ops[m.bornBy].Return) {
			m.born, m.bornBy = shown, i
		}
	}
	slices.SortStableFunc(m.successions, func(a, b succession) int {
		return cmp.Compare(a.Answer.Position.Incarnation, b.Answer.Position.Incarnation)
	})
	if len(m.successions) == 0 {
		return
	}
	first := &m.successions[0]
	m.born, m.bornBy = first.Answer.Agreed.Incarnation, first.index
	// An incarnation without a log names its predecessor even if that one never began.
	for i := int32(0); first.beginsEmpty() && int(i) < len(m.Ops); i++ {
		if shown := m.shownIncarnation(&m.Ops[i]); shown != 0 && shown < m.born {
			m.born, m.bornBy = shown, i
		}
	}
	m.findSources()
}

// findSources determines the log from which each new incarnation continues.
func (m *Model) findSources() {
	for n := range m.successions {
		s, previous := &m.successions[n], era(2*n)
		if s.source = previous; !s.forced() {
			continue
		}
		from := s.Answer.Agreed.Incarnation
		if e, known := m.eraOf(from); known {
			s.source = min(e, previous)
		} else if m.born < from && from < m.incarnationOf(previous) {
			m.Unsupported = undecided.IncarnationNotRecorded.Because("incarnation %d was forced to continue from incarnation %d, whose start the history does not record",
				s.Answer.Position.Incarnation, from)
		}
		// A rollback to the beginning of the history has the same result as the loss of all logs.
		s.logless = s.beginsEmpty() && from >= m.incarnationOf(previous) && (from != m.born || !m.BeginsEmpty)
		for k := range m.successions[:n] {
			m.successions[k].shared = m.successions[k].shared || m.successions[k].source == s.source
		}
		if !m.BeginsEmpty && m.omitsIncarnation() {
			m.Unsupported = undecided.IncarnationNotRecorded.Because("a part of a history must include the start of every incarnation that a forced one discards")
		}
	}
}

// omitsIncarnation reports whether a reply names an incarnation whose start the history lacks.
func (m *Model) omitsIncarnation() bool {
	return m.Any(func(o *operation.Op) bool {
		shown := m.shownIncarnation(o)
		_, known := m.eraOf(shown)
		return shown != 0 && !known
	})
}

// eraOf returns the number of the period in which incarnation i serves clients, and whether the
// history has that period. Periods of service have even numbers, and the recoveries between them
// have odd numbers.
func (m *Model) eraOf(i op.Incarnation) (era, bool) {
	if len(m.successions) == 0 || i == m.born {
		return 0, true
	}
	n := slices.IndexFunc(m.successions, func(s succession) bool { return s.Answer.Position.Incarnation == i })
	return era(2*n + 2), n >= 0
}

// incarnationOf returns the incarnation whose log the partition has in era e.
func (m *Model) incarnationOf(e era) op.Incarnation {
	switch {
	case e.recovering():
		return m.successions[e/2].Answer.Agreed.Incarnation
	case e == 0:
		return m.born
	}
	return m.successions[e/2-1].Answer.Position.Incarnation
}

func (s *logState) incarnation() op.Incarnation { return s.model.incarnationOf(s.era) }

// serving returns the era in which the incarnation of s served clients.
func (s *logState) serving() era {
	if s.era.recovering() {
		return s.model.successions[s.era/2].source
	}
	return s.era
}

// lastRecovery returns the last era before limit in which the partition continues from a log of
// era e. That is e itself if no incarnation does.
func (m *Model) lastRecovery(e, limit era) era {
	for n, s := range slices.Backward(m.successions) {
		if recovery := era(2*n + 1); s.source == e && recovery < limit {
			return recovery
		}
	}
	return e
}

// incarnationBy returns the index of the operation that started the partition's current incarnation.
// For the first incarnation, it returns an operation whose reply shows its number, or NoOp if there
// is none. Violation reports cite that operation.
func (s *logState) incarnationBy() int32 {
	if e := s.serving(); e > 0 {
		return s.model.successions[e/2-1].index
	}
	return s.model.bornBy
}

// survives reports whether a log position from an earlier incarnation is still valid. Each
// incarnation through which the log has passed since must have kept it up to and including that
// position, with no purge in between.
func (s *logState) survives(at *operation.Position) bool {
	if at.Incarnation > s.incarnation() || at.Incarnation < s.oldest {
		return false
	}
	for e := s.serving(); e > 0; e = s.model.successions[e/2-1].source {
		later := &s.model.successions[e/2-1].Answer
		agreed := later.Agreed
		skipped := agreed.Incarnation < at.Incarnation
		if later.Position.Incarnation > at.Incarnation && (skipped || agreed.Generation != at.Generation || agreed.Offset <= at.Offset) {
			return false
		}
	}
	return true
}

func (m *Model) addSuccessions() {
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n)
		a := &s.Answer
		g := int64(a.Position.Generation)
		agreed, latest := s.source.at(int64(a.Agreed.Generation), a.Agreed.Offset, 0), m.lastRecovery(s.source, e).at(g, *a.End, *a.Start)
		if s.logless {
			latest = e.last()
		}
		step := search.Step{Op: s.index, Call: m.earliestDivergence(s), Return: s.Return, Flags: search.Barrier}
		m.between(&step, agreed, latest)
		s.diverge = step
		step.After = m.Push(step, machine.Part{Phase: machine.Diverge})

		step.Call, step.Flags = s.Call, 0
		if s.source < e {
			agreed = e.first()
		}
		m.between(&step, agreed, e.last())
		step.After = m.Push(step, machine.Part{Phase: machine.Rewind})

		step.Flags = search.Barrier
		m.between(&step, (e+1).at(g, *a.End, *a.Start), (e+1).at(g, *a.End, *a.Start))
		m.Push(step, machine.Part{})
	}
}

// earliestDivergence returns the earliest time from which writes may have been lost when the
// partition restarted as the new incarnation s. The durability policy forbids losing some
// acknowledged writes, and the result is the call time of the latest of those.
func (m *Model) earliestDivergence(s *succession) int64 {
	first, kept := s.Call, int64(math.MinInt64)
	for i := range m.Ops {
		o := &m.Ops[i]
		first = min(first, o.Call)
		if !request.Granted(o) || o.Return >= s.Call || m.resent(o) {
			continue
		}
		changes := o.F == operation.Append || o.F == operation.StoreBookmark || o.F == operation.DeleteBookmark
		inherited := o.F == operation.NewIncarnation && (!s.forced() || o.Answer.Position.Incarnation <= s.Answer.Agreed.Incarnation)
		if inherited || changes && !mayLose(s.Ask.MayLose, o.F) {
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

// addRetries lets the linearizability search execute a retried request a second time, if a new
// incarnation of the partition lost the first execution. It adds one optional step for each such
// incarnation, and reports whether it added any.
func (m *Model) addRetries(original *search.Step) (added bool) {
	o := &m.Ops[original.Op]
	if !o.Again || request.IsRead(o) || m.hasIntent(o) || o.F == operation.Register {
		return false
	}
	for n := range m.successions {
		s, e := &m.successions[n], era(2*n+1)
		if o.Call > s.Return || original.Return < s.diverge.Call || original.Hi[machine.EndClock] < s.diverge.Lo[machine.EndClock] {
			continue
		}
		step := search.Step{Op: original.Op, Call: max(o.Call, s.Call), Return: search.Forever, Key: original.Key, Flags: search.Optional}
		x := machine.Part{Role: machine.Retry}
		m.unanswered(original.Op)
		switch o.F {
		case operation.Append:
			step.Flags |= search.Forced
		case operation.Poll:
			step.Flags, x.Phase = step.Flags|search.Timed, machine.Blind
		}
		m.between(&step, e.first(), e.last())
		m.Push(step, x)
		added = true
	}
	return added
}

// unanswered returns a copy of operation i with an unknown outcome and no reply. The copy models a
// duplicate of the request: the broker may execute it, but the client sees no second reply.
func (m *Model) unanswered(i int32) *operation.Op {
	if m.Copies[i] == nil {
		o := m.Ops[i]
		o.Outcome, o.Answer, o.Return = operation.Unknown, operation.Answer{}, operation.Never
		m.Copies[i] = &o
	}
	return m.Copies[i]
}
