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
	// oldest is a position below which every delivered message is acknowledged.
	oldest int64
	// cause is a poll that delivered a message which may be unacknowledged, or NoOp.
	cause int32
}

// tracksAcks reports whether a reply or a limit depends on the number of unacknowledged messages.
func (m *Model) tracksAcks() bool {
	return m.Limits.Unacked > 0 || m.Any(func(o *operation.Op) bool { return o.Ask.Key != "" && len(o.Answer.Gauges) > 0 })
}

// ackState returns the bounds for the step's consumer, or stops once so many deliveries may fill the window. A removed
// message needs no acknowledgement; see also addOrphan.
func (x *streamStep) ackState(enough int64) ackState {
	m := x.model
	s := ackState{floor: offsets.AtLeast(0), cause: machine.NoOp}
	if m.Redelivery || m.AlwaysAdvances { // a crash may have restored any earlier state
		s.unacked, s.redelivered, s.blocking = offsets.AtLeast(0), offsets.AtLeast(0), offsets.Infinite
		return s
	}
	c := m.ackIndexes[x.Ask.Key].disturbancesOf(x.Op)
	s.oldest = x.cursor.next
	newest := int64(offsets.Unknown)
	for got := range x.mayBeUnacked(c) {
		sure, possible, poll := x.deliveriesOf(got, c)
		switch at, live := x.find(got); {
		case possible == 0 || x.isAcked(got, c):
		case !live:
			x.addOrphan(&s, got, poll, c)
		case got.AppendedBy != machine.NoOp && at < x.cursor.next && broker.Matches(x.Ask.Subject, got.Subject):
			x.addUnacked(&s, machine.Entry{Offset: at, Message: got}, offsets.Span{Lo: sure, Hi: possible}, c)
			if at > newest {
				newest, s.cause = at, poll
			}
		}
		if s.blocking >= enough {
			break
		}
	}
	// The history does not show the deliveries before its beginning, nor when each replica expires a message.
	if x.oldEnd > m.firstPosition() || m.Limits.Aged != nil || m.Retention {
		s.unacked.Hi, s.redelivered.Hi, s.blocking, s.oldest = offsets.Infinite, offsets.Infinite, offsets.Infinite, 0
	}
	return s
}

// addUnacked adds a stored message without a confirmed acknowledgement.
func (x *streamStep) addUnacked(s *ackState, e machine.Entry, deliveries offsets.Span, c disturbances) {
	s.unacked.Hi++
	s.blocking++
	s.redelivered.Hi += min(deliveries.Hi-1, 1)
	s.oldest = min(s.oldest, e.Offset)
	sent := func(i int32) bool { return x.model.Ops[i].Call <= x.Return }
	if deliveries.Lo > 0 && !c.unnamedAcks && !x.mayExpire(e) && !slices.ContainsFunc(x.model.acks[delivery{x.Ask.Key, e.Message}], sent) {
		s.unacked.Lo++
		s.redelivered.Lo += min(deliveries.Lo-1, 1)
		s.floor.Hi = min(s.floor.Hi, e.Offset-1)
	}
}

// lowestFloor returns the position of the newest stored message below ackState.oldest that the consumer has got, or 0.
func (x *streamStep) lowestFloor(oldest int64) int64 {
	c := x.model.ackIndexes[x.Ask.Key].disturbancesOf(x.Op)
	for i := x.live.countBelow(oldest) - 1; i >= 0 && c.movedUntil == 0; i-- {
		e := x.live.at(i)
		if _, possible, _ := x.deliveriesOf(e.Message, c); possible > 0 && broker.Matches(x.Ask.Subject, e.Subject) {
			return e.Offset
		}
	}
	return 0
}

// isAcked reports whether the broker has confirmed the consumer's acknowledgement of a message.
func (x *streamStep) isAcked(acked *machine.Message, c disturbances) bool {
	return slices.ContainsFunc(x.model.acks[delivery{x.Ask.Key, acked}], func(i int32) bool {
		o := &x.model.Ops[i]
		return request.Granted(o) && o.Return < x.Call && o.Call > c.movedUntil && !x.model.mayBeStale(i)
	})
}

// addOrphan adds an unacknowledged message if it was removed around a fault. A consumer that has no leader
// misses the removal, and drops such a message only when it is to be redelivered (getNextMsg).
func (x *streamStep) addOrphan(s *ackState, removed *machine.Message, latestPoll int32, c disturbances) {
	m := x.model
	faulted := slices.ContainsFunc(removed.Readers, func(i int32) bool { return m.Ops[i].Ask.Key == x.Ask.Key && m.Ops[i].Under().Fault <= x.Return })
	if removed.At >= x.end || !faulted && !c.blind {
		return
	}
	s.unacked.Hi, s.redelivered.Hi, s.oldest = s.unacked.Hi+1, s.redelivered.Hi+1, 0
	if c.blind || m.Limits.AckDeadline == nil || m.Limits.AckDeadline(m.Ops[latestPoll].Return) >= min(x.Under().Settled, x.Call) {
		s.blocking++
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
	s := x.ackState(offsets.Infinite)
	s.floor.Lo = x.lowestFloor(s.oldest)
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
	return x.model.Limits.Unacked > 0 && x.ackState(x.model.Limits.Unacked).blocking >= x.model.Limits.Unacked
}

// windowHasRoom checks that the consumer may get the new message m.
func (x *streamStep) windowHasRoom(m *machine.Message) bool {
	if x.model.Limits.Unacked == 0 || x.mostHeldBesides(m) < x.model.Limits.Unacked {
		return true
	}
	s := x.ackState(offsets.Infinite)
	return s.unacked.Lo < x.model.Limits.Unacked || x.Reject(broker.WindowExceeded, machine.By(m.AppendedBy, s.cause),
		"%s got %s while its unacknowledged messages were at the limit of %d", operation.Printable(x.Ask.Key), m, x.model.Limits.Unacked)
}
