package log

import (
	"cmp"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

func (x *logStep) listOffsets() bool {
	at := offsets.Of(x.Answer.Position)
	switch {
	case x.Ask.Which == op.OffsetForTimestamp && request.NotFound(x.Op):
		return x.firstAtTime(x.end)
	case request.NotFound(x.Op):
		return x.Reject(broker.WrongRefusal, machine.By(), "the reply holds no %s offset", x.Ask.Which)
	case at == offsets.Unknown:
		return true
	case x.Ask.Which == op.LatestOffset && x.Ask.ReadCommitted:
		return x.stableOffsetIs(at)
	case x.Ask.Which == op.LatestOffset:
		return x.endIs(at)
	case x.Ask.Which == op.EarliestOffset:
		return x.startIn(offsets.Exactly(at))
	case !x.reaches(at + 1):
		return x.endIs(at + 1)
	}
	// If the history records only one timestamp, it may be the query's and not the record's.
	if i, shown := machine.Seek(x.entries, at), x.model.Stamp(x.Answer.Timestamp); x.model.AskedTime(x.Op) != offsets.Unknown && i < len(x.entries) {
		if e := x.entries[i]; e.Offset == at && !x.hasTimestamp(e, shown) {
			return false
		}
	}
	return x.startIn(offsets.AtMost(at)) && x.firstAtTime(at)
}

// hasTimestamp checks that the timestamp shown in a reply equals that of the stored message e, if
// both are known.
func (x *logStep) hasTimestamp(e machine.Entry, shown int64) bool {
	return shown == offsets.Unknown || e.Stamp == offsets.Unknown || shown == e.Stamp ||
		x.Reject(broker.WrongTimestamp, machine.By(e.AppendedBy, e.StampedBy), "%s has the timestamps %d and %d", e.Message, e.Stamp, shown)
}

// gone checks a poll that committed its consumer offset, but whose records were removed before the
// reply was sent. It reports whether the reply's offset and record count match the log, and if so
// applies the commit.
func (x *logStep) gone() bool {
	from, n := x.Answer.Position.Offset, int64(*x.Answer.Count)
	switch short := n < int64(request.Limit(x.Op)); {
	case n > int64(request.Limit(x.Op)):
		return x.Reject(broker.Oversized, machine.By(), "the poll asked for %d records and got %d", request.Limit(x.Op), n)
	case from+n > x.end || short && x.model.Exhausts(x.Op) && from+n < x.end:
		return x.endIs(from + n)
	case !x.startIn(offsets.AtMost(from)) || !x.beginsIn(offsets.Exactly(from)):
		return false
	}
	x.commit(offsets.Exactly(from + n - 1))
	return true
}

// poll reports whether a poll's reply matches the log. It finds the offsets from which a read would
// return the same messages. The requested starting point, such as the log's start or the consumer's
// stored offset, must be one of them.
func (x *logStep) poll() bool {
	if x.Answer.Code == op.Gone {
		return x.gone()
	}
	if len(x.Answer.Records) == 0 {
		return x.emptyPoll()
	}
	first, ok := x.locateRecords()
	if !ok {
		return false
	}
	after := first + len(x.Answer.Records)
	e, last := x.entries[first], x.entries[after-1].Offset
	if !x.startFits(offsets.AtMost(e.Offset)) {
		return x.belowStart(e.Message, e.Offset)
	}
	if !x.beginsIn(offsets.Span{Lo: x.lowestEquivalent(e.Offset), Hi: e.Offset}) {
		return false
	}
	if !x.resumesRightly(last + 1) {
		return false
	}
	// The end comes last, because a concurrent append may be the only reason why it does not fit.
	if x.model.Exhausts(x.Op) && x.remaining(last+1) > 0 {
		return x.missing(last + 1)
	}
	if x.Ask.AutoCommit && !x.model.SplitAutoCommit {
		x.commit(offsets.Exactly(last))
	}
	return true
}

// remaining counts the messages at or above an offset.
func (x *logStep) remaining(offset int64) int64 {
	if x.model.HasGaps() {
		return int64(len(x.entries) - machine.Seek(x.entries, offset))
	}
	return x.end - offset
}

// lowestEquivalent returns the first offset of the gap that directly precedes the given offset, or
// that offset itself if there is no gap. Reads from both offsets return the same messages.
func (x *logStep) lowestEquivalent(offset int64) int64 {
	if !x.model.HasGaps() {
		return offset
	}
	if i := machine.Seek(x.entries, offset); i > 0 {
		return x.entries[i-1].Offset + 1
	}
	return 0
}

// locate returns the index in the log's entries of the poll's k-th record, or -1.
func (x *logStep) locate(k int) int {
	m, at := x.model.MessagesOf[x.Index][k], x.model.RecordOffset(x.Op, k)
	if at == offsets.Unknown && !m.Shared {
		at = m.At
	}
	if at != offsets.Unknown {
		if i := machine.Seek(x.entries, at); i < len(x.entries) && x.entries[i].Offset == at && x.entries[i].Payload == m.Payload {
			return i
		}
		return -1
	}
	for i, e := range slices.Backward(x.entries) {
		if e.Message == m {
			return i
		}
	}
	return -1
}

// locateRecords checks that a poll's records are adjacent in the log, and returns the index of the
// first one's entry.
func (x *logStep) locateRecords() (first int, ok bool) {
	for k, m := range x.model.MessagesOf[x.Index] {
		if !x.inIncarnation(x.Answer.Records[k].At) || !x.inGeneration(x.Answer.Records[k].At) {
			return 0, false
		}
		i, at := first+k, x.model.RecordOffset(x.Op, k)
		if k == 0 || i >= len(x.entries) || x.entries[i].Payload != m.Payload || at != offsets.Unknown && at != x.entries[i].Offset {
			i = x.locate(k)
		}
		switch {
		case i < 0:
			return 0, x.notStored(m, at)
		case !x.hasTimestamp(x.entries[i], x.model.Stamp(x.Answer.Records[k].Timestamp)):
			return 0, false
		case k == 0:
			first = i
		case i < first+k:
			previous := x.entries[first+k-1].Message
			return 0, x.Reject(broker.WrongOrder, machine.By(m.AppendedBy, previous.AppendedBy), "the poll returned %s after %s", m, previous)
		case i > first+k:
			return 0, x.missing(x.entries[first+k].Offset)
		case !x.model.HasGaps() && x.entries[i].Offset != x.entries[i-1].Offset+1:
			return 0, x.Reject(broker.Gap, machine.By(), "the poll returned offset %d after offset %d", x.entries[i].Offset, x.entries[i-1].Offset)
		}
	}
	return first, true
}

func (x *logStep) notStored(m *machine.Message, at int64) bool {
	if x.Violation == nil || x.rejectIfRemoved(m) {
		return false
	}
	written := &operation.Position{Generation: anyGeneration}
	if m.AppendedBy != machine.NoOp {
		written = cmp.Or(x.model.shownPosition(m.AppendedBy), written)
	}
	switch i, current := machine.Seek(x.entries, at), int64(written.Generation) == x.generation.Lo; {
	case at != offsets.Unknown && at < x.start.Lo:
		return x.belowStart(m, at)
	case i < len(x.entries) && x.entries[i].Offset == at && (m.AppendedBy == machine.NoOp || x.purgeBy == machine.NoOp || current):
		return x.Reject(broker.PositionReused, machine.By(x.entries[i].AppendedBy, m.AppendedBy), "offset %d holds %s, but the poll returned %s there", at, x.entries[i].Message, m)
	case m.AppendedBy == machine.NoOp:
		return x.Reject(broker.Invented, machine.By(x.purgeBy), "%s was read, but no operation appended it", m)
	case x.model.Compacts() && at != offsets.Unknown && at < x.end:
		return x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, x.compactedBy(m)), "%s was read after an earlier read had shown that compaction removed it", m)
	case x.purgeBy != machine.NoOp && !current && x.model.Deadline(m.AppendedBy) < x.Return:
		return x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, x.purgeBy), "%s was read after a purge had removed it", m)
	}
	return x.Reject(broker.Gap, machine.By(m.AppendedBy, x.endBy), "%s was read, but the log ends at %d and does not hold it", m, x.end)
}

func (x *logStep) emptyPoll() bool {
	from := offsets.Span{Lo: 0, Hi: x.highestReadable()}
	if x.model.Exhausts(x.Op) {
		from.Lo = x.lowestEquivalent(x.end)
	}
	at := offsets.Of(x.Answer.Position)
	switch {
	case x.Ask.Strategy == op.AtOffset:
		if at = x.Ask.At.Offset; x.model.AwaitsOffsets {
			from.Hi = offsets.Infinite
		}
	case at == offsets.Unknown || x.model.UnboundedPolls:
		return x.beginsIn(from)
	}
	switch {
	case at < 0:
		return x.Reject(broker.WrongAcceptance, machine.By(), "the poll at offset %d succeeded, but no offset is negative", at)
	case at > from.Hi || at < x.start.Lo:
		return x.Reject(broker.WrongAcceptance, machine.By(x.startBy, x.endBy), "the poll at offset %d succeeded, but the start is %s and the end is %d", at, x.start, x.end)
	case at < from.Lo:
		return x.missing(at)
	case x.model.Complete && at != offsets.Of(x.Answer.Position):
		return x.Reject(broker.MalformedReply, machine.By(), "the poll at offset %d was answered for offset %d", at, offsets.Of(x.Answer.Position))
	case !x.model.AwaitsReplication && !x.model.UnboundedPolls: // otherwise a poll beyond the end is empty too
		x.reaches(at)
	}
	return x.beginsIn(offsets.Span{Lo: x.lowestEquivalent(at), Hi: at}) && x.resumesRightly(at)
}

// highestReadable is the highest offset at which a poll is not refused.
func (x *logStep) highestReadable() int64 {
	if x.model.Holes || x.model.UnboundedPolls {
		return offsets.Infinite
	}
	return max(x.end, x.model.written.At(x.Return))
}

// beginsIn reports whether the poll can have started reading within the given range of offsets. The
// request determines the starting point: for example, an explicit offset, a timestamp or the
// consumer's stored offset.
func (x *logStep) beginsIn(from offsets.Span) bool {
	switch x.Ask.Strategy {
	case op.Next:
		return x.resumesIn(from)
	case op.First:
		return x.startIn(from)
	case op.AtTimestamp:
		return len(x.Answer.Records) == 0 && !x.model.Exhausts(x.Op) || x.firstAtTime(from.Hi)
	case op.Last:
		return x.lastBeginsIn(from)
	}
	switch at := offsets.Of(x.Ask.At); {
	case at == offsets.Unknown:
		return true
	case at > from.Hi:
		return x.Reject(broker.Invented, machine.By(), "the poll at offset %d returned offset %d", at, from.Hi)
	case at < from.Lo && at >= x.start.Lo:
		return x.missing(at)
	case at < from.Lo:
		return x.Reject(broker.WrongAcceptance, machine.By(x.startBy), "the poll at offset %d succeeded, but the start is %s", at, x.start)
	default:
		return x.startIn(offsets.AtMost(at))
	}
}

// lastBeginsIn reports whether a poll for the last N messages of the log can have started reading
// within the given range of offsets.
func (x *logStep) lastBeginsIn(from offsets.Span) bool {
	switch wanted := int64(request.Limit(x.Op)); {
	case x.Ask.Max == nil && len(x.Answer.Records) > 0 || x.model.Stale(x.Op):
		return true
	case x.remaining(from.Hi) > wanted:
		return x.missing(from.Hi + wanted)
	case x.remaining(from.Lo) < wanted:
		return x.startIn(from)
	}
	return true
}

// count checks the number of messages between a log's start and its end.
func (x *logStep) count() bool {
	return x.CountIn(offsets.Span{Lo: max(x.end-x.start.Hi, 0), Hi: x.end - x.start.Lo}, "the log holds", machine.By(x.purgeBy, x.startBy, x.endBy))
}
