package log

import (
	"cmp"
	"slices"
	"sort"

	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// neededEnd infers from the request and reply of operation i what the log's end offset can have been
// when it took effect. For example, an append at offset 5 requires the end offset to be exactly 5.
func (m *Model) neededEnd(i int32) offsets.Span {
	o := &m.Ops[i]
	at, asked := offsets.Of(o.Answer.Position), offsets.Of(o.Ask.At)
	pinned := offsets.Exactly
	if m.Stale(o) || o.Ask.ReadCommitted && o.F == operation.ListOffsets {
		pinned = offsets.AtLeast
	}
	switch {
	case o.F == operation.Append && m.Base(i) != offsets.Unknown:
		return offsets.Exactly(m.Base(i))
	case request.HasBounds(o) && o.Answer.End != nil && o.F != operation.Purge:
		return pinned(*o.Answer.End)
	case m.ranged(o) && int(*o.Answer.Count) < request.Limit(o) && m.Exhausts(o):
		return offsets.Exactly(at + int64(*o.Answer.Count))
	case m.ranged(o):
		return offsets.AtLeast(at + int64(*o.Answer.Count))
	case !request.Granted(o) || request.IsBlind(o) || request.NotFound(o):
	case o.F == operation.Count && request.ChecksCount(o):
		return offsets.AtLeast(int64(*o.Answer.Count))
	case o.F == operation.Poll && len(m.MessagesOf[i]) > 0:
		last := m.RecordOffset(o, len(m.MessagesOf[i])-1)
		if newest := o.Ask.Strategy == op.Last && m.concrete && !m.ShortPolls && !m.Stale(o); last != offsets.Unknown && (m.Exhausts(o) || newest) && !m.HasGaps() && !o.Ask.ReadCommitted {
			return offsets.Exactly(last + 1)
		}
		return offsets.AtLeast(max(last+1, 0))
	case o.F == operation.Poll && !m.AwaitsReplication && !m.UnboundedPolls && !m.Stale(o):
		if o.Ask.Strategy == op.AtOffset {
			at = asked
		}
		if m.concrete && m.Exhausts(o) {
			return offsets.Exactly(at)
		}
		return offsets.AtLeast(max(at, 0))
	case o.F == operation.ListOffsets && at != offsets.Unknown && o.Ask.Which == op.LatestOffset:
		return pinned(at)
	case o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp:
		return offsets.AtLeast(max(at+1, 0))
	case o.F == operation.ListOffsets:
		return offsets.AtLeast(max(at, 0))
	case m.deletes(o) && request.DeletesAll(o) && at != offsets.Unknown && !m.SampledCuts:
		return offsets.Exactly(at)
	case m.Late(o), o.F == operation.Purge && m.Restarts:
	case m.deletes(o):
		return offsets.AtLeast(max(asked, at, 0))
	case (o.F == operation.StoreBookmark || o.F == operation.GetBookmark) && !m.UncheckedCommits:
		if o.F == operation.StoreBookmark {
			at = asked
		}
		return offsets.AtLeast(m.lastRead(o, max(at, -1)) + 1)
	}
	return offsets.AtLeast(0)
}

// neededStart returns the range in which the log's start must lie when an operation takes effect.
func (m *Model) neededStart(i int32) offsets.Span {
	o := &m.Ops[i]
	at, isStart := offsets.Of(o.Answer.Position), false
	switch {
	case request.HasBounds(o) && o.Answer.Start != nil && o.F != operation.Purge:
		at, isStart = *o.Answer.Start, true
	case !request.Granted(o) && !m.ranged(o) || m.Stale(o) || request.NotFound(o):
		at = offsets.Unknown
	case o.F == operation.Poll && len(m.MessagesOf[i]) > 0:
		at, isStart = m.RecordOffset(o, 0), o.Ask.Strategy == op.First || o.Ask.Strategy == op.Last && m.Exhausts(o)
	case o.F == operation.Poll && m.concrete:
		isStart = o.Ask.Strategy == op.First
	case o.F == operation.ListOffsets:
		isStart = o.Ask.Which == op.EarliestOffset
	case m.deletes(o) && !m.LowWatermarks:
		isStart = !request.DeletesAll(o) && o.Ask.At.Offset < at
	default:
		at = offsets.Unknown
	}
	switch {
	case at == offsets.Unknown:
		return offsets.AtLeast(0)
	case isStart:
		return offsets.Exactly(at)
	}
	return offsets.Span{Lo: 0, Hi: at}
}

// CanWait prunes the linearizability search. It takes two steps, A (optional) and B (required), and
// reports whether the order A, B can be skipped because trying B, A is enough. That holds if A is an
// append of unknown outcome whose messages no poll read, and B does not depend on the log being
// longer. B must not depend on that indirectly either, through another request of unknown outcome.
func (m *Model) CanWait(s search.State, optional, required int32) bool {
	if m.endMatters || m.Compacts() || m.limitsDependOnState() || len(m.Transactions) > 0 || !m.Steps[optional].Is(search.Forced) {
		return false
	}
	i := m.Steps[required].Op
	o, need := &m.Ops[i], m.neededEnd(i)
	switch {
	case s.(*logState).end < need.Lo || o.Ask.Expected != nil || request.IsBlind(o):
		return false
	case need.Lo == need.Hi, o.F == operation.StoreBookmark, o.F == operation.Purge && m.Restarts, o.F == operation.GetBookmark && request.NotFound(o):
		return true
	case o.F == operation.GetBookmark:
		return need.Lo > 0
	case o.F != operation.Poll || request.Refused(o) || m.MayBeShort(o):
		return false
	case len(m.MessagesOf[i]) == 0:
		return o.Ask.Strategy != op.Next && m.UnboundedPolls
	}
	return need.Lo > 0 && (o.Ask.Strategy == op.Next || !o.Ask.AutoCommit)
}

// findWritten fills m.written with upper bounds on the leader's log end offset over time. It adds one
// bound at the call time of each append, which covers all appends sent up to then. An append whose
// offset is unknown, even a failed one, is assumed to be stored after all the others.
func (m *Model) findWritten() {
	var appends []int32
	for i := range int32(len(m.Ops)) {
		if m.Ops[i].F == operation.Append {
			appends = append(appends, i)
		}
	}
	slices.SortStableFunc(appends, m.ByCall)
	placed, unplaced := m.initial[0].(*logState).end, int64(0)
	for _, i := range appends {
		if size := int64(len(m.Ops[i].Ask.Payloads)); m.Base(i) == offsets.Unknown {
			unplaced += size
		} else {
			placed = max(placed, m.Base(i)+size)
		}
		m.written = append(m.written, offsets.TimedEnd{Time: m.Ops[i].Call, End: placed + unplaced})
	}
}

func (m *Model) findConfirmed() {
	for i := range int32(len(m.Ops)) {
		end := m.neededEnd(i).Lo
		if m.Ops[i].F == operation.Append && m.Base(i) != offsets.Unknown {
			end += int64(len(m.MessagesOf[i]))
		}

		if end > 0 {
			m.confirmed = append(m.confirmed, offsets.TimedEnd{Time: m.Deadline(i), End: end})
		}
	}
	slices.SortFunc(m.confirmed, func(a, b offsets.TimedEnd) int { return cmp.Compare(a.Time, b.Time) })
	for n := 1; n < len(m.confirmed); n++ {
		m.confirmed[n].End = max(m.confirmed[n].End, m.confirmed[n-1].End)
	}
}

func (m *Model) findNamed() {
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
func (m *Model) namedAbove(end int64) []int64 {
	first, _ := slices.BinarySearch(m.named, end+1)
	last := len(m.named)
	if n := sort.Search(len(m.ByPosition), func(n int) bool { return m.ByPosition[n].At >= end }); n < len(m.ByPosition) {
		last, _ = slices.BinarySearch(m.named, m.ByPosition[n].At)
	}
	return m.named[first:max(first, last)]
}
