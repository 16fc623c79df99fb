package log

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// bookmark is the last offset that a consumer has read, or absent.
type bookmark struct {
	offsets.Span
	// peak is the highest offset from which the consumer has resumed; see blindPoll.
	peak int64
	by   int32 // the operation that set it
	// pending holds the values that transactions have stored since, the newest first.
	pending *pendingBookmark
}

// absent is the bookmark value of a consumer that has no stored offset. It is lower than every real
// value. A bookmark is the last offset read, so -1 is a real value: the consumer resumes at offset 0.
const absent = -2

// The possible states of a consumer's stored offset when a poll resumes from it. The linearizability
// checker tries each, because the history may not show which one holds.
const (
	inRange = iota
	noBookmark
	belowStart
	aboveEnd
	bookmarkCases
)

// lastRead converts the consumer offset in the request or the reply of o to the last offset read. Some brokers
// record the next offset to read instead.
func (m *Model) lastRead(o *operation.Op, recorded int64) int64 {
	if m.NextOffsetCommits || o.Ask.NextOffset {
		return recorded - 1
	}
	return recorded
}

// describeBookmark formats b, the possible values of a consumer's stored offset, for a violation
// report. It prints the last offset read or the next offset to read, whichever the broker itself
// stores.
func (m *Model) describeBookmark(b offsets.Span) string {
	if b.Hi == absent {
		return "no bookmark"
	}
	shift := int64(0)
	if m.NextOffsetCommits || m.Any(func(o *operation.Op) bool { return o.Ask.NextOffset }) {
		shift = 1
	}
	if b.Lo < 0 && b.Hi == offsets.Infinite {
		return "a bookmark"
	}
	return fmt.Sprintf("a bookmark of %s", offsets.Span{Lo: b.Lo + shift, Hi: b.Hi + shift})
}

// bookmarkIn checks a reply against the consumer's stored offset in the model. The argument is the
// range of stored offsets that would explain the reply. bookmarkIn narrows the model's possible
// values to that range, and returns false if none is left.
func (x *logStep) bookmarkIn(shown offsets.Span) bool {
	// Of several values that fit, the oldest leaves the most for later reads.
	if x.closedPending() == nil && x.mark.Narrow(shown) || x.takePending(shown) {
		if x.Wire().Stable { // every transaction that has stored the bookmark has ended
			x.mark.pending = nil
		}
		return true
	}
	if x.Violation == nil || x.rejectIfTransactional(shown) {
		return false
	}
	class, cited := broker.FreshSkipped, machine.By(x.mark.by)
	switch {
	case shown.Hi < x.mark.Lo && x.F == operation.Poll:
		return x.Reject(broker.BookmarkRewound, cited, "%s has %s, and its poll went back to offset %d",
			operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.Span), shown.Hi+1)
	case shown.Hi < x.mark.Lo, x.mark.Hi == absent && x.mark.by != machine.NoOp && x.mark.by != x.model.Creation && x.F != operation.Poll:
		class = broker.BookmarkRewound
	case x.mark.by != machine.NoOp && x.mark.by == x.model.Creation && x.F != operation.Poll:
		class = broker.OldBookmark
	case x.mark.by == machine.NoOp && x.purgeBy != machine.NoOp && (x.F != operation.Poll || x.earlierCommit() != machine.NoOp):
		class, cited = broker.OldBookmark, machine.By(x.purgeOfBookmark(), x.earlierCommit())
	case x.F == operation.Poll:
		if i := machine.Seek(x.entries, max(x.mark.Hi+1, x.start.Hi)); i < len(x.entries) {
			e := x.entries[i]
			verb := "skipped"
			if len(x.Answer.Records) == 0 && x.Answer.Position == nil {
				verb = "did not return"
			}
			return x.Reject(class, machine.By(x.mark.by, e.AppendedBy, x.startBy), "%s has %s, and its poll %s %s at offset %d",
				operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.Span), verb, e.Message, e.Offset)
		}
	}
	return x.Reject(class, cited, "the reply shows %s for %s, which has %s",
		x.model.describeBookmark(shown), operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.Span))
}

// earlierCommit finds, for a violation report, the latest operation that may have stored the
// consumer's offset before the most recent purge.
func (x *logStep) earlierCommit() int32 {
	found, ops := int32(machine.NoOp), x.model.Ops
	for i := range int32(len(ops)) {
		o := &ops[i]
		commits := o.F == operation.StoreBookmark && request.Granted(o) || o.Ask.AutoCommit && len(o.Answer.Records) > 0
		if commits && o.Ask.Key == x.Ask.Key && o.Call < min(x.Call, ops[x.purgeBy].Return) && (found == machine.NoOp || o.Call > ops[found].Call) {
			found = i
		}
	}
	return found
}

func (x *logStep) setBookmark(to offsets.Span) {
	x.mark.Span, x.mark.by, x.mark.pending = to, x.Index, nil
	if x.model.tracksPeak[x.Key] {
		x.mark.peak = max(x.mark.peak, to.Hi+1)
	}
}

// commit applies a poll's auto-commit, which never lowers the consumer's stored offset.
func (x *logStep) commit(last offsets.Span) {
	last.Raise(x.mark.Span)
	if last != x.mark.Span {
		x.setBookmark(last)
	}
}

// lateCommit applies a poll's auto-commit to the model, for brokers that commit some time after the
// read. If a purge has removed the poll's last message in between, nothing is committed.
func (x *logStep) lateCommit() bool {
	if i := x.locate(len(x.Answer.Records) - 1); i >= 0 {
		x.commit(offsets.Exactly(x.entries[i].Offset))
	}
	return true
}

// lowering returns the periods in which some request may lower a consumer's bookmark.
func (m *Model) lowering(key string) machine.Activity {
	a, known := m.lowerings[key]
	if !known {
		a = m.ActivityOf(func(o *operation.Op) bool {
			return o.Ask.Key == key && (o.F == operation.StoreBookmark || o.F == operation.DeleteBookmark)
		})
		m.lowerings[key] = a
	}
	return a
}

// queuedUntil returns the latest time at which an asynchronous write triggered by operation o, such
// as an auto-commit, can take effect. The broker applies writes in FIFO order. The deadline is
// therefore the first acknowledgement of a write that was sent after o returned, or else the end of
// the history.
func (m *Model) queuedUntil(o *operation.Op) int64 {
	if m.writes == nil {
		var end int64
		for i := range m.Ops {
			w := &m.Ops[i]
			if !request.Answered(w) {
				continue
			}
			end = max(end, w.Return)
			if request.Granted(w) && (w.F == operation.Append || w.F == operation.StoreBookmark || w.F == operation.DeleteBookmark) {
				m.writes = append(m.writes, offsets.Span{Lo: w.Call, Hi: w.Return})
			}
		}
		m.writes = append(m.writes, offsets.Span{Lo: offsets.Infinite, Hi: end})
		slices.SortFunc(m.writes, func(a, b offsets.Span) int { return cmp.Compare(a.Lo, b.Lo) })
		for i := len(m.writes) - 2; i >= 0; i-- {
			m.writes[i].Hi = min(m.writes[i].Hi, m.writes[i+1].Hi)
		}
	}
	return m.writes[sort.Search(len(m.writes)-1, func(i int) bool { return m.writes[i].Lo > o.Return })].Hi
}

func (x *logStep) storeBookmark() bool {
	at := x.model.lastRead(x.Op, x.Ask.At.Offset)
	switch {
	case x.model.UncheckedCommits:
	case x.Ask.At.Offset < 0:
		return x.Reject(broker.WrongAcceptance, machine.By(), "bookmark %s was stored, but no offset is negative", x.Ask.At)
	case !x.reaches(at + 1):
		return x.Reject(broker.WrongAcceptance, machine.By(x.endBy), "bookmark %s was stored, but the log ends at %d", x.Ask.At, x.end)
	}
	if x.Transaction != nil {
		x.addPending(max(at, absent))
	} else {
		x.setBookmark(offsets.Exactly(max(at, absent)))
	}
	return true
}

func (x *logStep) getBookmark() bool {
	switch {
	case request.NotFound(x.Op):
		return x.bookmarkIn(offsets.Exactly(absent))
	case x.Answer.Position == nil:
		return x.bookmarkIn(offsets.AtLeast(absent + 1))
	}
	at := x.model.lastRead(x.Op, x.Answer.Position.Offset)
	commitsIt := func(o *operation.Op) bool {
		return o.F == operation.StoreBookmark && o.Ask.Key == x.Ask.Key && x.model.lastRead(o, o.Ask.At.Offset) == at
	}
	if at < absent && x.model.Any(commitsIt) { // Kafka returns a negative commit as it got it, and its clients take that for none
		at = absent
	}
	return x.bookmarkIn(offsets.Exactly(at))
}

func (x *logStep) deleteBookmark() bool {
	if !x.model.UncheckedCommits && !x.bookmarkIn(offsets.AtLeast(absent+1)) {
		return false
	}
	x.setBookmark(offsets.Exactly(absent))
	return true
}

// bookmarkOutOfRange reports whether the consumer's stored offset can be outside the log. x.variant
// selects the side to test: below the start or beyond the end. The model tracks a range of possible
// values for each offset, and this call narrows the ranges to those that fit.
func (x *logStep) bookmarkOutOfRange() bool {
	if x.Variant == aboveEnd {
		return x.mark.Narrow(offsets.AtLeast(x.end))
	}
	return x.Variant == belowStart && x.mark.Narrow(offsets.Span{Lo: absent + 1, Hi: max(x.start.Hi, x.unsure) - 2}) && x.startFits(offsets.AtLeast(x.mark.Lo+2))
}

// resumesIn reports whether a consumer's poll can start at one of the offsets in the given span. A
// poll starts after the consumer's stored offset. If that is missing or out of range, the reset
// policy applies, as with Kafka's auto.offset.reset.
func (x *logStep) resumesIn(from offsets.Span) bool {
	switch {
	case x.Variant == inRange:
		return x.bookmarkIn(offsets.Span{Lo: from.Lo - 1, Hi: from.Hi - 1}) && x.startIn(offsets.AtMost(x.mark.Hi+1))
	case x.Variant == noBookmark:
		// A Kafka consumer without a commit also follows its reset policy.
		atEnd := x.model.UncheckedCommits && x.Ask.Reset == op.Latest && len(x.Answer.Records) == 0
		return x.mark.Narrow(offsets.Exactly(absent)) && (atEnd || x.startFits(from))
	case !x.bookmarkOutOfRange():
		return false
	case x.Ask.Reset == op.Latest:
		return len(x.Answer.Records) == 0 && from.Hi >= x.end
	}
	return x.Ask.Reset == op.Earliest && x.startFits(from)
}

// blindPoll applies an auto-commit poll to the model when the history does not say which records it
// returned, as after a timeout. The linearizability checker tries both possibilities. With x.variant
// 0, the poll got a reply and read nothing. With x.variant 1, it read messages and committed the last
// one's offset.
func (x *logStep) blindPoll() bool {
	if x.Variant != 1 {
		return x.Variant == 0 && request.Answered(x.Op)
	}
	from, wanted := offsets.Span{Lo: x.start.Lo, Hi: max(x.start.Hi, x.unsure)}, int64(request.Limit(x.Op))
	switch x.Ask.Strategy {
	case op.Next:
		if x.Ask.Reset != op.Earliest && x.mark.Lo > absent && x.mark.Hi+1 < x.start.Lo {
			return false
		}
		from.Raise(offsets.Span{Lo: x.mark.Lo + 1, Hi: x.mark.Hi + 1})
		if x.model.SplitAutoCommit {
			// The read may precede the commit by any time, and so begin at an earlier bookmark.
			from.Hi = max(from.Hi, x.mark.peak)
		}
	case op.AtOffset:
		from = offsets.Exactly(x.Ask.At.Offset)
		if !x.names(x.Ask.At) || !x.startFits(offsets.AtMost(from.Lo)) {
			return false
		}
	case op.Last:
		from.Raise(offsets.Exactly(x.lowestEquivalent(x.end) - wanted))
	case op.AtTimestamp:
		from.Raise(x.offsetAtTime())
	}
	if x.remaining(from.Lo) <= 0 {
		return false
	}
	last := offsets.Span{Lo: x.lastOf(from.Lo, wanted), Hi: x.lastOf(from.Hi, wanted)}
	switch {
	case x.model.Compacts() || x.Ask.ReadCommitted:
		last = offsets.Span{Lo: from.Lo, Hi: x.end - 1}
	case x.model.SplitAutoCommit:
		last.Lo = absent // the commit may not have been applied yet
	case x.model.ShortPolls || x.Ask.Max == nil:
		last.Lo = from.Lo
	}
	x.commit(last)
	return true
}

// lastOf returns the offset of the last message that a read of at most n messages returns, if it
// starts at offset from.
func (x *logStep) lastOf(from, n int64) int64 {
	if !x.model.Holes {
		return min(from+n, x.end) - 1
	}
	return x.entries[min(machine.Seek(x.entries, from)+max(int(n), 1), len(x.entries))-1].Offset
}
