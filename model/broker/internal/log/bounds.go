package broker

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// neededEnd infers from the request and reply of operation i what the log's end offset can have been
// when it took effect. For example, an append at offset 5 requires the end offset to be exactly 5.
func (m *logModel) neededEnd(i int32) span {
	o := &m.Ops[i]
	at, asked := offsetOf(o.Answer.Position), offsetOf(o.Ask.At)
	pinned := exactly
	if m.stale(o) {
		pinned = atLeast
	}
	switch {
	case o.F == operation.Append && m.base(i) != unknown:
		return exactly(m.base(i))
	case hasBounds(o) && o.Answer.End != nil && o.F != operation.Purge:
		return pinned(*o.Answer.End)
	case m.ranged(o) && int(*o.Answer.Count) < limit(o) && m.exhausts(o):
		return exactly(at + int64(*o.Answer.Count))
	case m.ranged(o):
		return atLeast(at + int64(*o.Answer.Count))
	case !granted(o) || isBlind(o) || notFound(o):
	case o.F == operation.Count && checksCount(o):
		return atLeast(int64(*o.Answer.Count))
	case o.F == operation.Poll && len(m.of[i]) > 0:
		last := m.recordOffset(o, len(m.of[i])-1)
		if newest := o.Ask.Strategy == op.Last && m.concrete && !m.ShortPolls && !m.stale(o); last != unknown && (m.exhausts(o) || newest) && !m.Holes {
			return exactly(last + 1)
		}
		return atLeast(max(last+1, 0))
	case o.F == operation.Poll && !m.AwaitsReplication && !m.UnboundedPolls && !m.stale(o):
		if o.Ask.Strategy == op.AtOffset {
			at = asked
		}
		if m.concrete && m.exhausts(o) {
			return exactly(at)
		}
		return atLeast(max(at, 0))
	case o.F == operation.ListOffsets && at != unknown && o.Ask.Which == op.LatestOffset:
		return pinned(at)
	case o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp:
		return atLeast(max(at+1, 0))
	case o.F == operation.ListOffsets:
		return atLeast(max(at, 0))
	case m.deletes(o) && deletesAll(o) && at != unknown && !m.SampledCuts:
		return exactly(at)
	case m.late(o), o.F == operation.Purge && m.Restarts:
	case m.deletes(o):
		return atLeast(max(asked, at, 0))
	case (o.F == operation.StoreBookmark || o.F == operation.GetBookmark) && !m.UncheckedCommits:
		if o.F == operation.StoreBookmark {
			at = asked
		}
		return atLeast(m.lastRead(o, max(at, -1)) + 1)
	}
	return atLeast(0)
}

// neededStart returns the range in which the log's start must lie when an operation takes effect.
func (m *logModel) neededStart(i int32) span {
	o := &m.Ops[i]
	at, isStart := offsetOf(o.Answer.Position), false
	switch {
	case hasBounds(o) && o.Answer.Start != nil && o.F != operation.Purge:
		at, isStart = *o.Answer.Start, true
	case !granted(o) && !m.ranged(o) || m.stale(o) || notFound(o):
		at = unknown
	case o.F == operation.Poll && len(m.of[i]) > 0:
		at, isStart = m.recordOffset(o, 0), o.Ask.Strategy == op.First || o.Ask.Strategy == op.Last && m.exhausts(o)
	case o.F == operation.Poll && m.concrete:
		isStart = o.Ask.Strategy == op.First
	case o.F == operation.ListOffsets:
		isStart = o.Ask.Which == op.EarliestOffset
	case m.deletes(o) && !m.LowWatermarks:
		isStart = !deletesAll(o) && o.Ask.At.Offset < at
	default:
		at = unknown
	}
	switch {
	case at == unknown:
		return atLeast(0)
	case isStart:
		return exactly(at)
	}
	return span{0, at}
}

// canWait prunes the linearizability search. It takes two steps, A (optional) and B (required), and
// reports whether the order A, B can be skipped because trying B, A is enough. That holds if A is an
// append of unknown outcome whose messages no poll read, and B does not depend on the log being
// longer. B must not depend on that indirectly either, through another request of unknown outcome.
func (m *logModel) canWait(s search.State, optional, required int32) bool {
	if m.endMatters || m.compacts() || !m.Steps[optional].Is(search.Forced) {
		return false
	}
	i := m.Steps[required].Op
	o, need := &m.Ops[i], m.neededEnd(i)
	switch {
	case s.(*logState).end < need.lo || o.Ask.Expected != nil || isBlind(o):
		return false
	case need.lo == need.hi, o.F == operation.StoreBookmark, o.F == operation.Purge && m.Restarts, o.F == operation.GetBookmark && notFound(o):
		return true
	case o.F == operation.GetBookmark:
		return need.lo > 0
	case o.F != operation.Poll || refused(o) || m.mayBeShort(o):
		return false
	case len(m.of[i]) == 0:
		return o.Ask.Strategy != op.Next && m.UnboundedPolls
	}
	return need.lo > 0 && (o.Ask.Strategy == op.Next || !o.Ask.AutoCommit)
}

// findWritten fills m.written with upper bounds on the leader's log end offset over time. It adds one
// bound at the call time of each append, which covers all appends sent up to then. An append whose
// offset is unknown, even a failed one, is assumed to be stored after all the others.
func (m *logModel) findWritten() {
	var appends []int32
	for i := range int32(len(m.Ops)) {
		if m.Ops[i].F == operation.Append {
			appends = append(appends, i)
		}
	}
	slices.SortStableFunc(appends, m.byCall)
	placed, unplaced := m.initial[0].(*logState).end, int64(0)
	for _, i := range appends {
		if size := int64(len(m.Ops[i].Ask.Payloads)); m.base(i) == unknown {
			unplaced += size
		} else {
			placed = max(placed, m.base(i)+size)
		}
		m.written = append(m.written, timedEnd{m.Ops[i].Call, placed + unplaced})
	}
}

func (m *logModel) findConfirmed() {
	for i := range int32(len(m.Ops)) {
		end := m.neededEnd(i).lo
		if m.Ops[i].F == operation.Append && m.base(i) != unknown {
			end += int64(len(m.of[i]))
		}

		if end > 0 {
			m.confirmed = append(m.confirmed, timedEnd{m.deadline(i), end})
		}
	}
	slices.SortFunc(m.confirmed, func(a, b timedEnd) int { return cmp.Compare(a.time, b.time) })
	for n := 1; n < len(m.confirmed); n++ {
		m.confirmed[n].end = max(m.confirmed[n].end, m.confirmed[n-1].end)
	}
}

func (m *logModel) findNamed() {
	for i := range m.Ops {
		o := &m.Ops[i]
		for _, at := range []*operation.Position{o.Ask.At, o.Answer.Position} {
			switch {
			case at == nil || o.F == operation.Append || len(o.Answer.Records) > 0 && o.Answer.Records[0].At != nil:
			case o.F == operation.StoreBookmark || o.F == operation.GetBookmark:
				m.named = append(m.named, at.Offset, at.Offset+1)
			default:
				m.named = append(m.named, at.Offset)
			}
		}
	}
	slices.Sort(m.named)
	m.named = slices.Compact(m.named)
}

// namedAbove lists candidate offsets, greater than end, for an append whose offset the history does
// not show. A broker that skips offsets could have stored it at any of them. The linearizability
// checker only needs to try offsets that some operation mentions.
func (m *logModel) namedAbove(end int64) []int64 {
	first, _ := slices.BinarySearch(m.named, end+1)
	last := len(m.named)
	if n := sort.Search(len(m.placed), func(n int) bool { return m.placed[n].at >= end }); n < len(m.placed) {
		last, _ = slices.BinarySearch(m.named, m.placed[n].at)
	}
	return m.named[first:max(first, last)]
}
