package broker

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

func (x *logStep) listOffsets() bool {
	at := offsetOf(x.Answer.Position)
	switch {
	case x.Ask.Which == op.OffsetForTimestamp && notFound(x.Op):
		return x.firstAtTime(x.end)
	case notFound(x.Op):
		return x.reject(WrongRefusal, by(), "the reply holds no %s offset", x.Ask.Which)
	case at == unknown:
		return true
	case x.Ask.Which == op.LatestOffset:
		return x.endIs(at)
	case x.Ask.Which == op.EarliestOffset:
		return x.startIn(exactly(at))
	case !x.reaches(at + 1):
		return x.endIs(at + 1)
	}
	// If the history records only one timestamp, it may be the query's and not the record's.
	if i, shown := seek(x.entries, at), x.model.stamp(x.Answer.Timestamp); x.model.askedTime(x.Op) != unknown && i < len(x.entries) {
		if e := x.entries[i]; e.offset == at && !x.hasTimestamp(e, shown) {
			return false
		}
	}
	return x.startIn(atMost(at)) && x.firstAtTime(at)
}

// hasTimestamp checks that the timestamp shown in a reply equals that of the stored message e, if
// both are known.
func (x *logStep) hasTimestamp(e entry, shown int64) bool {
	return shown == unknown || e.stamp == unknown || shown == e.stamp ||
		x.reject(WrongTimestamp, by(e.append, e.stampedBy), "%s has the timestamps %d and %d", e.message, e.stamp, shown)
}

// gone checks a poll that committed its consumer offset, but whose records were removed before the
// reply was sent. It reports whether the reply's offset and record count match the log, and if so
// applies the commit.
func (x *logStep) gone() bool {
	from, n := x.Answer.Position.Offset, int64(*x.Answer.Count)
	switch short := n < int64(limit(x.Op)); {
	case n > int64(limit(x.Op)):
		return x.reject(Oversized, by(), "the poll asked for %d records and got %d", limit(x.Op), n)
	case from+n > x.end || short && x.model.exhausts(x.Op) && from+n < x.end:
		return x.endIs(from + n)
	case !x.startIn(atMost(from)) || !x.beginsIn(exactly(from)):
		return false
	}
	x.commit(exactly(from + n - 1))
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
	e, last := x.entries[first], x.entries[after-1].offset
	if !x.startFits(atMost(e.offset)) {
		return x.belowStart(e.message, e.offset)
	}
	if !x.beginsIn(span{x.lowestEquivalent(e.offset), e.offset}) {
		return false
	}
	// The end comes last, because a concurrent append may be the only reason why it does not fit.
	if x.model.exhausts(x.Op) && x.remaining(last+1) > 0 {
		return x.missing(last + 1)
	}
	if x.Ask.AutoCommit && !x.model.SplitAutoCommit {
		x.commit(exactly(last))
	}
	return true
}

// remaining counts the messages at or above an offset.
func (x *logStep) remaining(offset int64) int64 {
	if x.model.hasGaps() {
		return int64(len(x.entries) - seek(x.entries, offset))
	}
	return x.end - offset
}

// lowestEquivalent returns the first offset of the gap that directly precedes the given offset, or
// that offset itself if there is no gap. Reads from both offsets return the same messages.
func (x *logStep) lowestEquivalent(offset int64) int64 {
	if !x.model.hasGaps() {
		return offset
	}
	if i := seek(x.entries, offset); i > 0 {
		return x.entries[i-1].offset + 1
	}
	return 0
}

// locate returns the index in the log's entries of the poll's k-th record, or -1.
func (x *logStep) locate(k int) int {
	m, at := x.model.of[x.index][k], x.model.recordOffset(x.Op, k)
	if at == unknown && !m.shared {
		at = m.at
	}
	if at != unknown {
		if i := seek(x.entries, at); i < len(x.entries) && x.entries[i].offset == at && x.entries[i].payload == m.payload {
			return i
		}
		return -1
	}
	for i, e := range slices.Backward(x.entries) {
		if e.message == m {
			return i
		}
	}
	return -1
}

// locateRecords checks that a poll's records are adjacent in the log, and returns the index of the
// first one's entry.
func (x *logStep) locateRecords() (first int, ok bool) {
	for k, m := range x.model.of[x.index] {
		if !x.inIncarnation(x.Answer.Records[k].At) || !x.inGeneration(x.Answer.Records[k].At) {
			return 0, false
		}
		i, at := first+k, x.model.recordOffset(x.Op, k)
		if k == 0 || i >= len(x.entries) || x.entries[i].payload != m.payload || at != unknown && at != x.entries[i].offset {
			i = x.locate(k)
		}
		switch {
		case i < 0:
			return 0, x.notStored(m, at)
		case !x.hasTimestamp(x.entries[i], x.model.stamp(x.Answer.Records[k].Timestamp)):
			return 0, false
		case k == 0:
			first = i
		case i < first+k:
			previous := x.entries[first+k-1].message
			return 0, x.reject(WrongOrder, by(m.append, previous.append), "the poll returned %s after %s", m, previous)
		case i > first+k:
			return 0, x.missing(x.entries[first+k].offset)
		case !x.model.hasGaps() && x.entries[i].offset != x.entries[i-1].offset+1:
			return 0, x.reject(Gap, by(), "the poll returned offset %d after offset %d", x.entries[i].offset, x.entries[i-1].offset)
		}
	}
	return first, true
}

func (x *logStep) notStored(m *message, at int64) bool {
	if x.violation == nil || x.rejectIfRemoved(m) {
		return false
	}
	written := &operation.Position{Generation: anyGeneration}
	if m.append != noOp {
		written = cmp.Or(x.model.shownPosition(m.append), written)
	}
	switch i, current := seek(x.entries, at), int64(written.Generation) == x.generation.lo; {
	case at != unknown && at < x.start.lo:
		return x.belowStart(m, at)
	case i < len(x.entries) && x.entries[i].offset == at && (m.append == noOp || x.purgeBy == noOp || current):
		return x.reject(PositionReused, by(x.entries[i].append, m.append), "offset %d holds %s, but the poll returned %s there", at, x.entries[i].message, m)
	case m.append == noOp:
		return x.reject(Invented, by(x.purgeBy), "%s was read, but no operation appended it", m)
	case x.model.compacts() && at != unknown && at < x.end:
		return x.reject(PurgedReturned, by(m.append, x.compactedBy(m)), "%s was read after an earlier read had shown that compaction removed it", m)
	case x.purgeBy != noOp && !current && x.model.deadline(m.append) < x.Return:
		return x.reject(PurgedReturned, by(m.append, x.purgeBy), "%s was read after a purge had removed it", m)
	}
	return x.reject(Gap, by(m.append, x.endBy), "%s was read, but the log ends at %d and does not hold it", m, x.end)
}

func (x *logStep) emptyPoll() bool {
	from := span{0, x.highestReadable()}
	if x.model.exhausts(x.Op) {
		from.lo = x.lowestEquivalent(x.end)
	}
	at := offsetOf(x.Answer.Position)
	switch {
	case x.Ask.Strategy == op.AtOffset:
		if at = x.Ask.At.Offset; x.model.AwaitsOffsets {
			from.hi = infinite
		}
	case at == unknown || x.model.UnboundedPolls:
		return x.beginsIn(from)
	}
	switch {
	case at < 0:
		return x.reject(WrongAcceptance, by(), "the poll at offset %d succeeded, but no offset is negative", at)
	case at > from.hi || at < x.start.lo:
		return x.reject(WrongAcceptance, by(x.startBy, x.endBy), "the poll at offset %d succeeded, but the start is %s and the end is %d", at, x.start, x.end)
	case at < from.lo:
		return x.missing(at)
	case x.model.Complete && at != offsetOf(x.Answer.Position):
		return x.reject(MalformedReply, by(), "the poll at offset %d was answered for offset %d", at, offsetOf(x.Answer.Position))
	case !x.model.AwaitsReplication:
		x.reaches(at)
	}
	return x.beginsIn(span{x.lowestEquivalent(at), at})
}

// highestReadable is the highest offset at which a poll is not refused.
func (x *logStep) highestReadable() int64 {
	if x.model.Holes || x.model.UnboundedPolls {
		return infinite
	}
	return max(x.end, x.model.written.at(x.Return))
}

// beginsIn reports whether the poll can have started reading within the given range of offsets. The
// request determines the starting point: for example, an explicit offset, a timestamp or the
// consumer's stored offset.
func (x *logStep) beginsIn(from span) bool {
	switch x.Ask.Strategy {
	case op.Next:
		return x.resumesIn(from)
	case op.First:
		return x.startIn(from)
	case op.AtTimestamp:
		return len(x.Answer.Records) == 0 && !x.model.exhausts(x.Op) || x.firstAtTime(from.hi)
	case op.Last:
		return x.lastBeginsIn(from)
	}
	switch at := offsetOf(x.Ask.At); {
	case at == unknown:
		return true
	case at > from.hi:
		return x.reject(Invented, by(), "the poll at offset %d returned offset %d", at, from.hi)
	case at < from.lo && at >= x.start.lo:
		return x.missing(at)
	case at < from.lo:
		return x.reject(WrongAcceptance, by(x.startBy), "the poll at offset %d succeeded, but the start is %s", at, x.start)
	default:
		return x.startIn(atMost(at))
	}
}

// lastBeginsIn reports whether a poll for the last N messages of the log can have started reading
// within the given range of offsets.
func (x *logStep) lastBeginsIn(from span) bool {
	switch wanted := int64(limit(x.Op)); {
	case x.Ask.Max == nil && len(x.Answer.Records) > 0 || x.model.stale(x.Op):
		return true
	case x.remaining(from.hi) > wanted:
		return x.missing(from.hi + wanted)
	case x.remaining(from.lo) < wanted:
		return x.startIn(from)
	}
	return true
}

// count checks the number of messages between a log's start and its end.
func (x *logStep) count() bool {
	return x.countIn(span{max(x.end-x.start.hi, 0), x.end - x.start.lo}, "the log holds", by(x.purgeBy, x.startBy, x.endBy))
}
