package log

import (
	"math"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// The elements of a search.Clock that only a log has.
const (
	// intentClock is the highest settled intent. It replaces TimeClock in a complete history
	// with generations, where positions already keep a purge from coming too early.
	intentClock  = machine.TimeClock
	sessionClock = 3
)

// Within an era generations never fall, and within a generation the end and the start never
// fall. The clock of a log whose offsets can fall therefore packs all three into one number.

const anyGeneration = math.MaxUint32

// pack encodes the triple (e, major, minor) as one int64 that sorts in the same order. Typically
// major is a generation and minor is an offset; e advances when the partition starts a new
// incarnation. Values that are too large are clamped. The linearizability search then prunes less,
// but stays correct.
func (e era) pack(major, minor int64) int64 {
	const eraMax, majorMax, minorMax = 1<<9 - 1, 1<<22 - 1, 1<<32 - 1
	switch {
	case e >= eraMax:
		return math.MaxInt64
	case major >= majorMax:
		major, minor = majorMax, minorMax
	}
	return int64(e)<<54 | major<<32 | min(max(minor, 0), minorMax)
}

func (e era) session(s op.Session) int64 { return e.pack(int64(s>>32), int64(uint32(s))) }

// logPoint orders the states of a log by incarnation, generation, end offset and start offset.
type logPoint struct {
	era
	generation, end, start int64
}

func (e era) at(generation, end, start int64) logPoint { return logPoint{e, generation, end, start} }

func (e era) first() logPoint { return e.at(0, 0, 0) }
func (e era) through(generation int64) logPoint {
	return e.at(generation, offsets.Infinite, offsets.Infinite)
}
func (e era) last() logPoint { return e.through(anyGeneration) }

// clock returns the end and start offsets of log state p in a form that never decreases, which the
// linearizability search needs for pruning. If a purge or a new incarnation can reset offsets, it
// puts the incarnation's era and the generation in their high bits.
func (m *Model) clock(p logPoint) (end, start int64) {
	if m.monotone {
		return p.end, p.start
	}
	return p.pack(p.generation, p.end), p.pack(p.generation, p.start)
}

func (s *logState) Clock() search.Clock {
	c := search.Clock{machine.TimeClock: s.time, sessionClock: s.era.session(s.lastSession)}
	if s.model.OrdersIntents {
		c[intentClock] = s.era.pack(0, s.settled)
	}
	if m := s.model; m.monotone || m.tagged {
		c[machine.EndClock], c[machine.StartClock] = m.clock(s.era.at(s.generation.Lo, s.end, s.start.Lo))
	}
	return c
}

// between sets s.Lo and s.Hi, so that the linearizability search tries operation s only while the
// log's generation and offsets are between lo and hi. It omits the lower bound for any value that the
// model may know only as a range, such as the start offset, because that could exclude a valid state.
func (m *Model) between(s *search.Step, lo, hi logPoint) {
	s.Lo, s.Hi = search.Clock{}, search.Unbounded
	if !m.monotone && !m.tagged {
		return
	}
	switch {
	case m.concrete:
	case m.monotone && !m.Holes:
		lo.start = 0
	default:
		lo = lo.era.first()
	}
	s.Lo[machine.EndClock], s.Lo[machine.StartClock] = m.clock(lo)
	s.Hi[machine.EndClock], s.Hi[machine.StartClock] = m.clock(hi)
	if m.OrdersIntents {
		s.Lo[intentClock], s.Hi[intentClock] = lo.pack(0, lo.generation), hi.pack(0, offsets.Infinite)
	}
}

// shownPosition returns a log position that reveals in which generation operation i took effect, such
// as the position in its reply. It returns nil if the history has none.
func (m *Model) shownPosition(i int32) *operation.Position {
	o := &m.Ops[i]
	at := o.Answer.Position
	switch {
	case o.F == operation.Append && !request.Answered(o):
		for _, written := range m.MessagesOf[i] {
			if written.At != offsets.Unknown {
				return m.shownPosition(written.PlacedBy)
			}
		}
	case !request.Answered(o), request.NotFound(o), o.F == operation.Purge && (o.Answer.Code == op.Mismatch || m.Restarts && !request.Refused(o)):
		return nil
	case request.Refused(o) && (!request.HasBounds(o) || o.F == operation.Purge && !m.Protocol):
		return nil
	case o.F == operation.Register, o.F == operation.DeleteBookmark && request.Granted(o):
		return nil
	case at == nil && len(o.Answer.Records) > 0:
		at = o.Answer.Records[0].At
	case request.Granted(o) && o.F == operation.StoreBookmark:
		at = o.Ask.At
	}
	if !offsets.IsTagged(at) {
		return nil
	}
	return at
}

// bound infers from an operation's request and reply the lowest and highest generation and offsets
// that the log can have had when it took effect. It stores them in s.Lo and s.Hi. The linearizability
// search tries the operation only within those bounds.
func (m *Model) bound(s *search.Step) {
	o := &m.Ops[s.Op]
	if s.Is(search.Optional) && !m.beginsGeneration(o) || m.Late(o) && o.F != operation.Purge {
		m.boundRequest(s)
		return
	}
	at, named := m.shownPosition(s.Op), o.Ask.Incarnation
	switch {
	case at != nil && o.F != operation.StoreBookmark || at != nil && request.Refused(o):
		named = at.Incarnation
	case o.F == operation.Purge && m.Restarts && request.Granted(o) && o.Answer.Position != nil:
		named = o.Answer.Position.Incarnation
	case o.F == operation.Purge && m.Restarts, o.Answer.Code == op.StaleIncarnation:
		named = 0
	}
	e, known := m.eraOf(named)
	end, start := m.neededEnd(s.Op), m.neededStart(s.Op)
	if m.LowWatermarks && m.deletes(o) {
		end.Lo, start.Lo = 0, 0
	}
	switch intent := int64(o.Ask.Intent); {
	case !known || m.resent(o):
	case o.F == operation.Register && request.Granted(o):
		m.between(s, e.first(), e.last())
		s.Hi[sessionClock] = e.session(o.Answer.Session - 1)
	case m.beginsGeneration(o) && o.Ask.Expected != nil:
		g, end := int64(o.Ask.Expected.Generation), o.Ask.Expected.Offset
		m.between(s, e.at(g, end, 0), e.at(g, end, offsets.Infinite))
	case m.beginsGeneration(o), m.hasIntent(o) && o.Answer.Code == op.Mismatch:
		m.between(s, e.first(), e.through(intent-1))
	case at != nil:
		m.between(s, e.at(int64(at.Generation), end.Lo, start.Lo), e.at(int64(at.Generation), end.Hi, start.Hi))
	case m.monotone || !m.Restarts && m.concrete:
		m.between(s, e.at(0, end.Lo, start.Lo), e.at(0, end.Hi, start.Hi))
	default:
		m.between(s, e.first(), e.last())
	}
	if known && m.OrdersIntents && m.beginsGeneration(o) {
		s.Hi[intentClock] = e.pack(0, int64(o.Ask.Intent)-1)
	}
}

// boundRequest infers from an operation's request alone the generations and offsets at which it can
// change the log, and stores those bounds in s.Lo and s.Hi to prune the linearizability search. It is
// for operations whose outcome is unknown, or that may take effect after their reply.
func (m *Model) boundRequest(s *search.Step) {
	o := &m.Ops[s.Op]
	e, known := m.eraOf(o.Ask.Incarnation)
	if !known || o.F == operation.Purge && len(m.successions) > 0 {
		return
	}
	last, at := m.lastRecovery(e, math.MaxUint32), o.Ask.At
	switch {
	case m.hasIntent(o):
		m.between(s, e.first(), last.through(int64(o.Ask.Intent)-1))
		return
	case at == nil || !offsets.IsTagged(at) && !m.monotone || m.sequenced(o) || m.Late(o):
		m.between(s, e.first(), last.last())
		return
	case last == e+1 && at.Generation < m.successions[e/2].Answer.Agreed.Generation:
		last = e // the recovery cannot roll back to that generation
	}
	lo, hi := e.first(), last.through(int64(at.Generation))
	if m.concrete {
		lo = e.at(int64(at.Generation), max(at.Offset, 0), 0)
	}
	if o.F != operation.StoreBookmark && at.Offset >= 0 && !m.SplitAutoCommit {
		hi.start = at.Offset
	}
	m.between(s, lo, hi)
}
