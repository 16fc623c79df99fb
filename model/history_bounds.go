package model

import (
	"math"
	"slices"

	"purgelab/model/op"
	"purgelab/model/search"
)

// era counts the phases of a history. Even eras are incarnations that serve clients. An
// odd era is the recovery between two of them. Within an era, generations never fall, and
// within a generation the end and the start never fall.
type era uint32

const (
	anyGeneration = op.Generation(math.MaxUint32)
	anyOffset     = op.Offset(math.MaxInt64)
	anySession    = op.Session(math.MaxUint64)
)

func (e era) recovering() bool { return e%2 == 1 }

// pack maps (era, major, minor) to one number and keeps their lexicographic order. Values
// that are too large saturate, which makes a bound weaker but not wrong.
func (e era) pack(major uint64, minor op.Offset) int64 {
	const eraMax, majorMax, minorMax = 1<<9 - 1, 1<<22 - 1, 1<<32 - 1
	switch {
	case e >= eraMax:
		return math.MaxInt64
	case major >= majorMax:
		major, minor = majorMax, minorMax
	}
	return int64(e)<<54 | int64(major)<<32 | int64(min(max(minor, 0), minorMax))
}

// The dimensions of the clock.
const (
	endClock = iota
	startClock
	sessionClock
	settledClock
)

// floor and ceiling are the lowest and the highest clock of a log with the given bounds.
func (e era) floor(g op.Generation, end, start op.Offset) search.Clock {
	return search.Clock{e.pack(uint64(g), end), e.pack(uint64(g), start), e.session(0), e.settled(g)}
}

func (e era) ceiling(g op.Generation, end, start op.Offset) search.Clock {
	return search.Clock{e.pack(uint64(g), end), e.pack(uint64(g), start), e.session(anySession), e.settled(anyGeneration)}
}

func (e era) session(s op.Session) int64    { return e.pack(uint64(s>>32), op.Offset(uint32(s))) }
func (e era) settled(g op.Generation) int64 { return e.pack(0, op.Offset(g)) }

// first is the lowest clock of an era, and through the highest of a generation.
func (e era) first() search.Clock                  { return e.floor(0, 0, 0) }
func (e era) through(g op.Generation) search.Clock { return e.ceiling(g, anyOffset, anyOffset) }

// eraOf returns the era in which an incarnation serves clients.
func (m *historyModel) eraOf(i op.Incarnation) (era, bool) {
	if len(m.successions) == 0 || i == m.born {
		return 0, true
	}
	n := slices.IndexFunc(m.successions, func(s succession) bool { return s.Reply.Position.Incarnation == i })
	return era(2*n + 2), n >= 0
}

// observation is what a reply shows of the state in which its operation took effect.
type observation struct {
	incarnation                        op.Incarnation // 0 if not shown
	generation                         op.Generation  // anyGeneration if not shown
	startMin, startMax, endMin, endMax op.Offset
}

func (m *historyModel) observe(o *Operation, a *op.Reply) observation {
	r, at := o.Request, a.Position.Offset
	v := observation{incarnation: r.Incarnation, generation: anyGeneration, startMax: anyOffset, endMax: anyOffset}
	if r.Kind == op.Purge || a.Code == op.StaleIncarnation {
		v.incarnation = 0
	}
	switch {
	case o.Partial, r.Kind == op.Purge && a.Code == op.Mismatch:
		return v
	case hasBounds(a.Code):
		v.startMin, v.startMax, v.endMin, v.endMax = a.Start, a.Start, a.End, a.End
	case a.Code != op.OK && a.Code != op.Gone:
		return v
	case r.Kind == op.StoreBookmark:
		if v.endMin = r.At.Offset + 1; !r.Bare {
			v.generation = r.At.Generation
		}
		return v
	case r.Kind == op.Purge && m.sem.Numbering == Restart:
		v.incarnation = a.Position.Incarnation
		return v
	case r.Kind == op.Append, r.Kind == op.Purge, r.Kind == op.DeleteRecords && r.At.Offset == -1:
		v.endMin, v.endMax = at, at
	case r.Kind == op.DeleteRecords:
		if v.endMin, v.startMax = at, at; r.At.Offset < at {
			v.startMin = at
		}
	case r.Kind == op.Poll:
		v.startMax, v.endMin = at, at+op.Offset(a.Count)
		if a.Count < r.Max || r.Strategy == op.Last {
			v.endMax = v.endMin
		}
		if r.Strategy == op.First || r.Strategy == op.Last && a.Count < r.Max {
			v.startMin = at
		}
	case !a.Found || r.Kind != op.GetBookmark && r.Kind != op.ListOffsets:
		return v
	case r.Kind == op.GetBookmark:
		v.endMin = at + 1
	case r.Which == op.EarliestOffset:
		v.startMin, v.startMax, v.endMin = at, at, at
	case r.Which == op.LatestOffset:
		v.endMin, v.endMax = at, at
	default:
		v.startMax, v.endMin = at, at+1
	}
	if a.Position.Incarnation != 0 {
		v.incarnation, v.generation = a.Position.Incarnation, a.Position.Generation
	}
	return v
}

// bounds returns the clocks between which an operation can get its reply.
func (m *historyModel) bounds(i int32, a *op.Reply) (lo, hi search.Clock) {
	o := &m.ops[i]
	r, v := o.Request, m.observe(o, a)
	e, known := m.eraOf(v.incarnation)
	if m.sem.Numbering == Continue {
		v.generation = 0
	}
	switch {
	case !known || m.evidence.repeated(r):
		return lo, search.Unbounded
	case r.Kind == op.Register && a.Code == op.OK:
		hi = e.through(anyGeneration)
		hi[sessionClock] = e.session(a.Session - 1)
		return e.first(), hi
	case m.hasIntent(r) && a.Code == op.OK && m.beginsGeneration(i):
		lo, hi = e.first(), e.through(r.Intent-1)
		if x := r.Expected; x != nil {
			lo, hi = e.floor(x.Generation, x.Offset, 0), e.ceiling(x.Generation, x.Offset, anyOffset)
		}
		hi[settledClock] = e.settled(r.Intent - 1)
		return lo, hi
	case m.hasIntent(r) && a.Code == op.Mismatch:
		return e.first(), e.through(r.Intent - 1)
	case v.generation == anyGeneration:
		return e.first(), e.through(anyGeneration)
	}
	return e.floor(v.generation, v.endMin, v.startMin), e.ceiling(v.generation, v.endMax, v.startMax)
}

// beginsGeneration reports whether a reply shows the generation of a purge, and only this
// step can have begun it.
func (m *historyModel) beginsGeneration(i int32) bool {
	o := &m.ops[i]
	_, seen := m.evidence.firstSeen[o.Request.Intent]
	if !seen || !m.evidence.soleIntent(o.Request.Intent) || m.settledApart(o) {
		return false
	}
	return !slices.ContainsFunc(m.successions, func(s succession) bool { return s.mayRepeat(o) })
}

// requestBounds returns the clocks between which a request can change the state.
func (m *historyModel) requestBounds(r *op.Request) (lo, hi search.Clock) {
	e, known := m.eraOf(r.Incarnation)
	last := e
	switch {
	case !known || r.Kind == op.Purge && len(m.successions) > 0:
		return lo, search.Unbounded
	case int(e/2) < len(m.successions):
		last++
	}
	names := r.Kind == op.StoreBookmark || r.Kind == op.DeleteRecords || r.Kind == op.Poll && r.Strategy == op.AtOffset
	switch {
	case m.hasIntent(r):
		return e.first(), last.through(r.Intent - 1)
	case !names || r.Bare || m.table.repeats[r.Session]:
		return e.first(), last.through(anyGeneration)
	case last > e && r.At.Generation < m.successions[e/2].Reply.Agreed.Generation:
		last = e // no recovery returns to that generation
	}
	lo, hi = e.floor(r.At.Generation, r.At.Offset, 0), last.through(r.At.Generation)
	if r.Kind != op.StoreBookmark && r.At.Offset >= 0 {
		hi = last.ceiling(r.At.Generation, anyOffset, r.At.Offset)
	}
	return lo, hi
}
