package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// bookmark is the last offset that a consumer has read, or absent.
type bookmark struct {
	span
	// peak is the highest offset from which the consumer has resumed; see blindPoll.
	peak int64
	by   int32 // the operation that set it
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
func (m *logModel) lastRead(o *operation.Op, recorded int64) int64 {
	if m.NextOffsetCommits || o.Ask.NextOffset {
		return recorded - 1
	}
	return recorded
}

// describeBookmark formats b, the possible values of a consumer's stored offset, for a violation
// report. It prints the last offset read or the next offset to read, whichever the broker itself
// stores.
func (m *logModel) describeBookmark(b span) string {
	if b.hi == absent {
		return "no bookmark"
	}
	shift := int64(0)
	if m.NextOffsetCommits || m.any(func(o *operation.Op) bool { return o.Ask.NextOffset }) {
		shift = 1
	}
	if b.lo < 0 && b.hi == infinite {
		return "a bookmark"
	}
	return fmt.Sprintf("a bookmark of %s", span{b.lo + shift, b.hi + shift})
}

// bookmarkIn checks a reply against the consumer's stored offset in the model. The argument is the
// range of stored offsets that would explain the reply. bookmarkIn narrows the model's possible
// values to that range, and returns false if none is left.
func (x *logStep) bookmarkIn(shown span) bool {
	if x.mark.narrow(shown) {
		return true
	}
	if x.violation == nil {
		return false
	}
	class, cited := FreshSkipped, by(x.mark.by)
	switch {
	case shown.hi < x.mark.lo && x.F == operation.Poll:
		return x.reject(BookmarkRewound, cited, "%s has %s, and its poll went back to offset %d",
			operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.span), shown.hi+1)
	case shown.hi < x.mark.lo, x.mark.hi == absent && x.mark.by != noOp && x.mark.by != x.model.creation && x.F != operation.Poll:
		class = BookmarkRewound
	case x.mark.by != noOp && x.mark.by == x.model.creation && x.F != operation.Poll:
		class = OldBookmark
	case x.mark.by == noOp && x.purgeBy != noOp && (x.F != operation.Poll || x.earlierCommit() != noOp):
		class, cited = OldBookmark, by(x.purgeOfBookmark(), x.earlierCommit())
	case x.F == operation.Poll:
		if i := seek(x.entries, max(x.mark.hi+1, x.start.hi)); i < len(x.entries) {
			e := x.entries[i]
			verb := "skipped"
			if len(x.Answer.Records) == 0 && x.Answer.Position == nil {
				verb = "did not return"
			}
			return x.reject(class, by(x.mark.by, e.append, x.startBy), "%s has %s, and its poll %s %s at offset %d",
				operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.span), verb, e.message, e.offset)
		}
	}
	return x.reject(class, cited, "the reply shows %s for %s, which has %s",
		x.model.describeBookmark(shown), operation.Printable(x.Ask.Key), x.model.describeBookmark(x.mark.span))
}

// earlierCommit finds, for a violation report, the latest operation that may have stored the
// consumer's offset before the most recent purge.
func (x *logStep) earlierCommit() int32 {
	found, ops := int32(noOp), x.model.Ops
	for i := range int32(len(ops)) {
		o := &ops[i]
		commits := o.F == operation.StoreBookmark && granted(o) || o.Ask.AutoCommit && len(o.Answer.Records) > 0
		if commits && o.Ask.Key == x.Ask.Key && o.Call < min(x.Call, ops[x.purgeBy].Return) && (found == noOp || o.Call > ops[found].Call) {
			found = i
		}
	}
	return found
}

func (x *logStep) setBookmark(to span) {
	x.mark.span, x.mark.by = to, x.index
	if x.model.tracksPeak[x.key] {
		x.mark.peak = max(x.mark.peak, to.hi+1)
	}
}

// commit applies a poll's auto-commit, which never lowers the consumer's stored offset.
func (x *logStep) commit(last span) {
	if last.raise(x.mark.span); last != x.mark.span {
		x.setBookmark(last)
	}
}

// lateCommit applies a poll's auto-commit to the model, for brokers that commit some time after the
// read. If a purge has removed the poll's last message in between, nothing is committed.
func (x *logStep) lateCommit() bool {
	if i := x.locate(len(x.Answer.Records) - 1); i >= 0 {
		x.commit(exactly(x.entries[i].offset))
	}
	return true
}

// lowering returns the periods in which some request may lower a consumer's bookmark.
func (m *logModel) lowering(key string) activity {
	a, known := m.lowerings[key]
	if !known {
		a = m.activityOf(func(o *operation.Op) bool {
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
func (m *logModel) queuedUntil(o *operation.Op) int64 {
	if m.writes == nil {
		var end int64
		for i := range m.Ops {
			w := &m.Ops[i]
			if !answered(w) {
				continue
			}
			end = max(end, w.Return)
			if granted(w) && (w.F == operation.Append || w.F == operation.StoreBookmark || w.F == operation.DeleteBookmark) {
				m.writes = append(m.writes, span{w.Call, w.Return})
			}
		}
		m.writes = append(m.writes, span{infinite, end})
		slices.SortFunc(m.writes, func(a, b span) int { return cmp.Compare(a.lo, b.lo) })
		for i := len(m.writes) - 2; i >= 0; i-- {
			m.writes[i].hi = min(m.writes[i].hi, m.writes[i+1].hi)
		}
	}
	return m.writes[sort.Search(len(m.writes)-1, func(i int) bool { return m.writes[i].lo > o.Return })].hi
}

func (x *logStep) storeBookmark() bool {
	at := x.model.lastRead(x.Op, x.Ask.At.Offset)
	switch {
	case x.model.UncheckedCommits:
	case x.Ask.At.Offset < 0:
		return x.reject(WrongAcceptance, by(), "bookmark %s was stored, but no offset is negative", x.Ask.At)
	case !x.reaches(at + 1):
		return x.reject(WrongAcceptance, by(x.endBy), "bookmark %s was stored, but the log ends at %d", x.Ask.At, x.end)
	}
	x.setBookmark(exactly(max(at, absent)))
	return true
}

func (x *logStep) getBookmark() bool {
	switch {
	case notFound(x.Op):
		return x.bookmarkIn(exactly(absent))
	case x.Answer.Position == nil:
		return x.bookmarkIn(atLeast(absent + 1))
	}
	at := x.model.lastRead(x.Op, x.Answer.Position.Offset)
	commitsIt := func(o *operation.Op) bool {
		return o.F == operation.StoreBookmark && o.Ask.Key == x.Ask.Key && x.model.lastRead(o, o.Ask.At.Offset) == at
	}
	if at < absent && x.model.any(commitsIt) { // Kafka returns a negative commit as it got it, and its clients take that for none
		at = absent
	}
	return x.bookmarkIn(exactly(at))
}

func (x *logStep) deleteBookmark() bool {
	if !x.model.UncheckedCommits && !x.bookmarkIn(atLeast(absent+1)) {
		return false
	}
	x.setBookmark(exactly(absent))
	return true
}

// bookmarkOutOfRange reports whether the consumer's stored offset can be outside the log. x.variant
// selects the side to test: below the start or beyond the end. The model tracks a range of possible
// values for each offset, and this call narrows the ranges to those that fit.
func (x *logStep) bookmarkOutOfRange() bool {
	if x.variant == aboveEnd {
		return x.mark.narrow(atLeast(x.end))
	}
	return x.variant == belowStart && x.mark.narrow(span{absent + 1, max(x.start.hi, x.unsure) - 2}) && x.startFits(atLeast(x.mark.lo+2))
}

// resumesIn reports whether a consumer's poll can start at one of the offsets in the given span. A
// poll starts after the consumer's stored offset. If that is missing or out of range, the reset
// policy applies, as with Kafka's auto.offset.reset.
func (x *logStep) resumesIn(from span) bool {
	switch {
	case x.variant == inRange:
		return x.bookmarkIn(span{from.lo - 1, from.hi - 1}) && x.startIn(atMost(x.mark.hi+1))
	case x.variant == noBookmark:
		// A Kafka consumer without a commit also follows its reset policy.
		atEnd := x.model.UncheckedCommits && x.Ask.Reset == op.Latest && len(x.Answer.Records) == 0
		return x.mark.narrow(exactly(absent)) && (atEnd || x.startFits(from))
	case !x.bookmarkOutOfRange():
		return false
	case x.Ask.Reset == op.Latest:
		return len(x.Answer.Records) == 0 && from.hi >= x.end
	}
	return x.Ask.Reset == op.Earliest && x.startFits(from)
}

// blindPoll applies an auto-commit poll to the model when the history does not say which records it
// returned, as after a timeout. The linearizability checker tries both possibilities. With x.variant
// 0, the poll got a reply and read nothing. With x.variant 1, it read messages and committed the last
// one's offset.
func (x *logStep) blindPoll() bool {
	if x.variant != 1 {
		return x.variant == 0 && answered(x.Op)
	}
	from, wanted := span{x.start.lo, max(x.start.hi, x.unsure)}, int64(limit(x.Op))
	switch x.Ask.Strategy {
	case op.Next:
		if x.Ask.Reset != op.Earliest && x.mark.lo > absent && x.mark.hi+1 < x.start.lo {
			return false
		}
		from.raise(span{x.mark.lo + 1, x.mark.hi + 1})
		if x.model.SplitAutoCommit {
			// The read may precede the commit by any time, and so begin at an earlier bookmark.
			from.hi = max(from.hi, x.mark.peak)
		}
	case op.AtOffset:
		from = exactly(x.Ask.At.Offset)
		if !x.names(x.Ask.At) || !x.startFits(atMost(from.lo)) {
			return false
		}
	case op.Last:
		from.raise(exactly(x.lowestEquivalent(x.end) - wanted))
	case op.AtTimestamp:
		from.raise(x.offsetAtTime())
	}
	if x.remaining(from.lo) <= 0 {
		return false
	}
	last := span{x.lastOf(from.lo, wanted), x.lastOf(from.hi, wanted)}
	switch {
	case x.model.compacts():
		last = span{from.lo, x.end - 1}
	case x.model.SplitAutoCommit:
		last.lo = absent // the commit may not have been applied yet
	case x.model.ShortPolls || x.Ask.Max == nil:
		last.lo = from.lo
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
	return x.entries[min(seek(x.entries, from)+max(int(n), 1), len(x.entries))-1].offset
}
