package stream

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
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

func (m *Model) addReposition(s search.Step) {
	o := &m.Ops[s.Op]
	if s.Key = m.Keys[o.Ask.Key]; o.Ask.Which == op.LatestOffset {
		s.Flags |= search.Timed
	}
	s.Class = m.ClassOf(o.F, s.Key, o.Ask.At, o.Ask.Which)
	m.Push(s, machine.Part{})
}

// reposition creates, deletes or seeks a consumer. The first two are idempotent.
func (x *streamStep) reposition() bool {
	to := cursor{next: max(offsets.Of(x.Ask.At), 0), existence: present, by: x.Index, clearedBy: machine.NoOp}
	switch {
	case x.F == operation.DeleteConsumer:
		to.existence = deleted
	case x.F == operation.SeekConsumer && x.cursor.existence == deleted:
		return x.Reject(broker.WrongAcceptance, machine.By(x.cursor.by), "%s was moved after it had been deleted", operation.Printable(x.Ask.Key))
	case x.F == operation.SeekConsumer:
	case x.cursor.existence == present:
		return true
	case x.cursor.existence == presumed && x.Variant == 1:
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
	for i := int32(0); x.Violation != nil && deletion != machine.NoOp && i < int32(len(x.model.Ops)); i++ {
		o := &x.model.Ops[i]
		creates := o.F == operation.CreateConsumer && o.Ask.Key == x.Ask.Key && o.Ask.Which != op.LatestOffset && request.Answered(o) && !request.Refused(o)
		if creates && o.Return >= x.model.Ops[deletion].Call && o.Call <= x.Return {
			created := *x
			created.cursor = cursor{next: max(offsets.Of(o.Ask.At), 0), existence: present, by: i, clearedBy: machine.NoOp}
			created.deliver()
		}
	}
	return x.Reject(broker.DeletedConsumer, machine.By(deletion), "%s got %s after it had been deleted", operation.Printable(x.Ask.Key), x.model.MessagesOf[x.Index][x.Nth])
}

// mayBeStale reports whether operation i, an ack or a nak, may refer to an outdated delivery. That
// happens if the consumer's position was reset, or the consumer was re-created, after it received
// the message. The server may then apply the request to a different message, or ignore it.
func (m *Model) mayBeStale(i int32) bool {
	o, moves := &m.Ops[i], m.repositions[m.Ops[i].Ask.Key]
	if len(moves) == 0 {
		return false
	}
	since := operation.Op{Call: o.Call, Return: o.Return}
	for _, named := range m.MessagesOf[i] {
		delivered := int64(1) // the start of the history, unless a delivery is found
		for _, j := range named.Readers {
			if poll := &m.Ops[j]; poll.Ask.Key == o.Ask.Key && poll.Process == o.Process && poll.Return <= o.Call {
				delivered = max(delivered, poll.Call)
			}
		}
		since.Call = min(since.Call, delivered)
	}
	return moves.Overlaps(&since)
}
