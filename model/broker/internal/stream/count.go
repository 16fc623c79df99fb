package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// addCount adds a count to the search. A consumer's may have only a position. Even one that is
// not settled shows that a Pulsar subscription exists.
func (m *Model) addCount(s search.Step) {
	if o := &m.Ops[s.Op]; request.Granted(o) && (o.Settled() || m.Cursors && o.Ask.Key != "") && (o.Answer.Count != nil || o.Answer.Position != nil) {
		s.Key, s.Flags = m.Keys[o.Ask.Key], search.Observes
		m.Push(s, machine.Part{})
	}
}

// count checks the number of stored messages, or a consumer's position and pending messages.
func (x *streamStep) count() bool {
	switch {
	case x.Ask.Key == "" && broker.SelectsAll(x.Ask.Subject):
		return x.counts(0, 0, "the stream holds") && x.gauges()
	case x.Ask.Key == "":
		return x.counts(0, 0, "the subject "+operation.Printable(x.Ask.Subject)+" holds")
	case x.model.Cursors:
		return x.backlog()
	}
	// With Redelivery, a consumer may have fallen back to any earlier position.
	c, lowest := &x.cursor, x.cursor.next
	if x.model.Redelivery {
		lowest = c.cleared
	}
	if c.existence == deleted {
		return true
	}
	// The count is of the messages after the position that the same reply gives.
	from, to, at := lowest, c.next, offsets.Of(x.Answer.Position)
	if at != offsets.Unknown && x.model.Redelivery {
		from, to = max(from, min(at+1, to)), max(from, min(at+1, to))
	}
	return x.isAt(at, lowest) && x.counts(from, to, operation.Printable(x.Ask.Key)+" has yet to get") && x.consumerGauges()
}

// counts checks that the reply counts the stored messages from some position between lowest and highest on.
// Messages from before the recording may add to the number, and those that may have expired need not.
func (x *streamStep) counts(lowest, highest int64, what string) bool {
	most := int64(x.live.count(lowest, x.Ask.Subject)) + max(x.oldEnd-max(x.oldStart, lowest), 0)
	least := int64(x.live.count(max(highest, x.expirable, x.aged), x.Ask.Subject))
	return x.CountIn(offsets.Span{Lo: least, Hi: most}, what, machine.By(x.latestPurge(), x.endBy, x.cursor.by))
}

// isAt checks the position of the newest message that the consumer has got or passed. The consumer will get
// no message below the position lowest again.
func (x *streamStep) isAt(at, lowest int64) bool {
	if at == offsets.Unknown {
		return true
	}
	key := operation.Printable(x.Ask.Key)
	if passed := x.selectLive(max(x.cursor.next, x.expirable, x.aged), at+1, x.Ask.Subject, 1); len(passed) > 0 {
		return x.Reject(broker.WrongCounter, machine.By(passed[0].AppendedBy, x.cursor.by, x.latestPurge()), "%s is reported at %s, but has not got %s", key, x.model.Position(at), passed[0].Message)
	}
	if got := x.selectLive(max(at+1, x.expirable, x.aged), lowest, x.Ask.Subject, 1); len(got) > 0 {
		return x.Reject(broker.WrongCounter, machine.By(got[0].AppendedBy, x.cursor.by, x.latestPurge()), "%s is reported at %s, but is past %s", key, x.model.Position(at), got[0].Message)
	}
	return true
}
