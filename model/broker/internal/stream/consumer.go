package broker

import (
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// A consumer exists when the history begins, unless its first request creates it.

// existence is what the stream model knows about a consumer at one point in a history: it exists, it
// was deleted, or no request has shown either yet.
type existence int64

const (
	presumed existence = iota // no request has shown yet whether the consumer exists
	present
	deleted
)

func (m *streamModel) addReposition(s search.Step) {
	o := &m.Ops[s.Op]
	if s.Key = m.keys[o.Ask.Key]; o.Ask.Which == op.LatestOffset {
		s.Flags |= search.Timed
	}
	s.Class = m.class(o.F, s.Key, o.Ask.At, o.Ask.Which)
	m.push(s, part{})
}

// reposition creates, deletes or seeks a consumer. The first two are idempotent.
func (x *streamStep) reposition() bool {
	to := cursor{next: max(offsetOf(x.Ask.At), 0), existence: present, by: x.index, clearedBy: noOp}
	switch {
	case x.F == operation.DeleteConsumer:
		to.existence = deleted
	case x.F == operation.SeekConsumer && x.cursor.existence == deleted:
		return x.reject(WrongAcceptance, by(x.cursor.by), "%s was moved after it had been deleted", operation.Printable(x.Ask.Key))
	case x.F == operation.SeekConsumer:
	case x.cursor.existence == present:
		return true
	case x.cursor.existence == presumed && x.variant == 1:
		x.variants = 2
		x.change()
		return true
	case x.cursor.existence == presumed:
		x.variants = 2
	}
	if x.Ask.Which == op.LatestOffset {
		to.next = x.end
	}
	x.cursor, x.moved = to, true
	return true
}

// rejectDeleted rejects a delivery to a deleted consumer. If a creation raced with the deletion, the
// delivery suggests that the creation came last, so the explanation is the one of that order.
func (x *streamStep) rejectDeleted() bool {
	deletion := x.cursor.by
	for i := int32(0); x.violation != nil && deletion != noOp && i < int32(len(x.model.Ops)); i++ {
		o := &x.model.Ops[i]
		creates := o.F == operation.CreateConsumer && o.Ask.Key == x.Ask.Key && o.Ask.Which != op.LatestOffset && answered(o) && !refused(o)
		if creates && o.Return >= x.model.Ops[deletion].Call && o.Call <= x.Return {
			created := *x
			created.cursor = cursor{next: max(offsetOf(o.Ask.At), 0), existence: present, by: i, clearedBy: noOp}
			created.deliver()
		}
	}
	return x.reject(DeletedConsumer, by(deletion), "%s got %s after it had been deleted", operation.Printable(x.Ask.Key), x.model.of[x.index][x.nth])
}

// mayBeStale reports whether operation i, an ack or a nak, may refer to an outdated delivery. That
// happens if the consumer's position was reset, or the consumer was re-created, after it received
// the message. The server may then apply the request to a different message, or ignore it.
func (m *streamModel) mayBeStale(i int32) bool {
	o, moves := &m.Ops[i], m.repositions[m.Ops[i].Ask.Key]
	if len(moves) == 0 {
		return false
	}
	since := operation.Op{Call: o.Call, Return: o.Return}
	for _, named := range m.of[i] {
		delivered := int64(1) // the start of the history, unless a delivery is found
		for _, j := range named.readers {
			if poll := &m.Ops[j]; poll.Ask.Key == o.Ask.Key && poll.Process == o.Process && poll.Return <= o.Call {
				delivered = max(delivered, poll.Call)
			}
		}
		since.Call = min(since.Call, delivered)
	}
	return moves.overlaps(&since)
}
