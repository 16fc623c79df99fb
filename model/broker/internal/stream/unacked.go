package stream

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// A state remembers an unacknowledged message only if it is delivered again, which keeps the search small.
// A consumer's gauges and its window depend on all of them, so this file bounds their number from the history.

// ackState bounds what a consumer has got and not acknowledged.
type ackState struct {
	unacked, redelivered, floor offsets.Span
	// blocking bounds the deliveries that may still fill the window.
	blocking int64
	// cause is a poll that delivered a message which may be unacknowledged, or NoOp.
	cause int32
}

// tracksAcks reports whether a reply or a limit depends on the number of unacknowledged messages.
func (m *Model) tracksAcks() bool {
	return m.Limits.Unacked > 0 || m.Any(func(o *operation.Op) bool { return o.Ask.Key != "" && len(o.Answer.Gauges) > 0 })
}

// ackState returns the bounds for the step's consumer. A removed message needs no acknowledgement; see
// also addOrphans.
func (x *streamStep) ackState() ackState {
	m, key := x.model, x.Ask.Key
	s := ackState{floor: offsets.AtLeast(0), cause: machine.NoOp}
	if m.Redelivery || m.AlwaysAdvances { // a crash may have restored any earlier state
		s.unacked, s.redelivered, s.blocking = offsets.AtLeast(0), offsets.AtLeast(0), offsets.Infinite
		return s
	}
	c := m.disturbancesOf(key, x.Op)
	for _, e := range x.selectLive(0, x.cursor.next, x.Ask.Subject, len(x.live)) {
		sure, possible, poll := x.deliveriesOf(e.Message, c)
		sent := func(i int32) bool { return m.Ops[i].Call <= x.Return }
		acks := m.acks[delivery{key, e.Message}]
		switch {
		case possible == 0:
		case x.isAcked(e.Message, c):
			if s.unacked.Hi == 0 && c.movedUntil == 0 {
				s.floor.Lo = e.Offset
			}
		default:
			s.cause = poll
			s.unacked.Hi++
			s.redelivered.Hi += min(possible-1, 1)
			if sure > 0 && !c.unnamedAcks && !x.mayExpire(e) && !slices.ContainsFunc(acks, sent) {
				s.unacked.Lo++
				s.redelivered.Lo += min(sure-1, 1)
				s.floor.Hi = min(s.floor.Hi, e.Offset-1)
			}
		}
	}
	s.blocking = s.unacked.Hi
	x.addOrphans(&s, c)
	// The history does not show the deliveries before its beginning, nor when each replica expires a message.
	if x.oldEnd > m.firstPosition() || m.Limits.Aged != nil || m.Retention {
		s.unacked.Hi, s.redelivered.Hi, s.blocking, s.floor.Lo = offsets.Infinite, offsets.Infinite, offsets.Infinite, 0
	}
	return s
}

// isAcked reports whether the broker has confirmed the consumer's acknowledgement of a message.
func (x *streamStep) isAcked(acked *machine.Message, c disturbances) bool {
	return slices.ContainsFunc(x.model.acks[delivery{x.Ask.Key, acked}], func(i int32) bool {
		o := &x.model.Ops[i]
		return request.Granted(o) && o.Return < x.Call && o.Call > c.movedUntil && !x.model.mayBeStale(i)
	})
}

// addOrphans adds the unacknowledged messages that were removed around a fault. A consumer that has no leader
// misses the removal, and drops such a message only when it is to be redelivered (getNextMsg).
func (x *streamStep) addOrphans(s *ackState, c disturbances) {
	m := x.model
	for _, removed := range m.Messages {
		if _, live := x.find(removed); live || removed.At >= x.end || x.isAcked(removed, c) {
			continue
		}
		_, possible, latest := x.deliveriesOf(removed, c)
		faulted := slices.ContainsFunc(removed.Readers, func(i int32) bool { return m.Ops[i].Ask.Key == x.Ask.Key && m.Ops[i].Under().Fault <= x.Return })
		if possible == 0 || !faulted && !c.blind {
			continue
		}
		s.unacked.Hi, s.redelivered.Hi, s.floor.Lo = s.unacked.Hi+1, s.redelivered.Hi+1, 0
		if c.blind || m.Limits.AckDeadline == nil || m.Limits.AckDeadline(m.Ops[latest].Return) >= min(x.Under().Settled, x.Call) {
			s.blocking++
		}
	}
}

// disturbances describes the earlier requests of a consumer that make its deliveries and acks uncertain.
type disturbances struct {
	// movedUntil is the last instant at which a seek or a deletion may have taken effect, or 0. movedAfter is
	// an instant after which one has taken effect, or 0.
	movedUntil, movedAfter int64
	// blind is set if a poll may have got unrecorded messages, and unnamedAcks if a request may have
	// acknowledged messages that it does not name.
	blind, unnamedAcks bool
}

func (m *Model) disturbancesOf(key string, before *operation.Op) (c disturbances) {
	for i := range int32(len(m.Ops)) {
		switch o := &m.Ops[i]; {
		case o.Ask.Key != key || o.Call > before.Return || o.Outcome == operation.NoEffect || request.Refused(o):
		case o.F == operation.SeekConsumer || o.F == operation.DeleteConsumer:
			if c.movedUntil = max(c.movedUntil, m.Latest(i)); request.Granted(o) && o.Return < before.Call {
				c.movedAfter = max(c.movedAfter, o.Call)
			}
		case o.F == operation.StoreBookmark, o.F == operation.Settle && m.mayBeStale(i):
			c.unnamedAcks = true
		case request.IsBlind(o):
			c.blind, c.unnamedAcks = true, c.unnamedAcks || o.Ask.AutoCommit
		}
	}
	return c
}

// deliveriesOf bounds how often the step's consumer has got a message since it was last moved. It also
// returns the latest poll that delivered the message, or NoOp.
func (x *streamStep) deliveriesOf(m *machine.Message, c disturbances) (sure, possible int64, latest int32) {
	if latest = machine.NoOp; c.blind {
		possible = 2
	}
	for _, i := range m.Readers {
		poll := &x.model.Ops[i]
		if poll.Ask.Key != x.Ask.Key || !request.Consumes(poll) || poll.Call > x.Return || poll.Return < c.movedAfter {
			continue
		}
		if possible, latest = possible+1, i; (poll.Return < x.Call || i == x.Index) && poll.Call > c.movedUntil {
			sure++
		}
	}
	return sure, possible, latest
}

// consumerGauges checks the gauges in the reply to a consumer's count.
func (x *streamStep) consumerGauges() bool {
	if len(x.Answer.Gauges) == 0 {
		return true
	}
	s := x.ackState()
	causes := machine.By(s.cause, x.cursor.by, x.latestPurge())
	if at := offsets.Of(x.Answer.Position); at != offsets.Unknown {
		s.floor.Hi = min(s.floor.Hi, at)
	}
	return x.GaugeIn(operation.UnackedCount, s.unacked, broker.WrongAckState, causes) &&
		x.GaugeIn(operation.RedeliveredCount, s.redelivered, broker.WrongAckState, causes) &&
		x.GaugeIn(operation.AckFloor, s.floor, broker.WrongAckState, causes) &&
		x.GaugeIn(operation.DeliveryFloor, deliveryFloor(x.Answer.Gauges), broker.WrongAckState, causes)
}

// deliveryFloor returns the values of that gauge which agree with the rest of a reply. Each unacknowledged
// message has a delivery above the floor, and without any the floor is the latest delivery.
func deliveryFloor(gauges map[operation.Gauge]int64) offsets.Span {
	deliveries, numbered := gauges[operation.DeliveryCount]
	switch unacked, counted := gauges[operation.UnackedCount]; {
	case !numbered:
		return offsets.AtLeast(0)
	case counted && unacked == 0:
		return offsets.Exactly(deliveries)
	default:
		return offsets.Span{Lo: 0, Hi: max(deliveries-unacked, 0)}
	}
}

// windowMayBeFull reports whether the consumer may have as many unacknowledged messages as its limit allows.
func (x *streamStep) windowMayBeFull() bool {
	return x.model.Limits.Unacked > 0 && x.ackState().blocking >= x.model.Limits.Unacked
}

// windowHasRoom checks that the consumer may get the new message m.
func (x *streamStep) windowHasRoom(m *machine.Message) bool {
	if x.model.Limits.Unacked == 0 {
		return true
	}
	s := x.ackState()
	return s.unacked.Lo < x.model.Limits.Unacked || x.Reject(broker.WindowExceeded, machine.By(m.AppendedBy, s.cause),
		"%s got %s while its unacknowledged messages were at the limit of %d", operation.Printable(x.Ask.Key), m, x.model.Limits.Unacked)
}
