package broker

import (
	"slices"

	"purgelab/model/operation"
)

// A state remembers an unacknowledged message only if it is delivered again, which keeps the search small.
// A consumer's gauges and its window depend on all of them, so this file bounds their number from the history.

// ackState bounds what a consumer has got and not acknowledged.
type ackState struct {
	unacked, redelivered, floor span
	// blocking bounds the deliveries that may still fill the window.
	blocking int64
	// cause is a poll that delivered a message which may be unacknowledged, or noOp.
	cause int32
}

// tracksAcks reports whether a reply or a limit depends on the number of unacknowledged messages.
func (m *streamModel) tracksAcks() bool {
	return m.Limits.Unacked > 0 || m.any(func(o *operation.Op) bool { return o.Ask.Key != "" && len(o.Answer.Gauges) > 0 })
}

// ackState returns the bounds for the step's consumer. A removed message needs no acknowledgement; see
// also addOrphans.
func (x *streamStep) ackState() ackState {
	m, key := x.model, x.Ask.Key
	s := ackState{floor: atLeast(0), cause: noOp}
	if m.Redelivery || m.AlwaysAdvances { // a crash may have restored any earlier state
		s.unacked, s.redelivered, s.blocking = atLeast(0), atLeast(0), infinite
		return s
	}
	c := m.disturbancesOf(key, x.Op)
	for _, e := range x.selectLive(0, x.cursor.next, x.Ask.Subject, len(x.live)) {
		sure, possible, poll := x.deliveriesOf(e.message, c)
		sent := func(i int32) bool { return m.Ops[i].Call <= x.Return }
		acks := m.acks[delivery{key, e.message}]
		switch {
		case possible == 0:
		case x.isAcked(e.message, c):
			if s.unacked.hi == 0 && c.movedUntil == 0 {
				s.floor.lo = e.offset
			}
		default:
			s.cause = poll
			s.unacked.hi++
			s.redelivered.hi += min(possible-1, 1)
			if sure > 0 && !c.unnamedAcks && !x.mayExpire(e) && !slices.ContainsFunc(acks, sent) {
				s.unacked.lo++
				s.redelivered.lo += min(sure-1, 1)
				s.floor.hi = min(s.floor.hi, e.offset-1)
			}
		}
	}
	s.blocking = s.unacked.hi
	x.addOrphans(&s, c)
	// The history does not show the deliveries before its beginning, nor when each replica expires a message.
	if x.oldEnd > m.firstPosition() || m.Limits.Aged != nil || m.Retention {
		s.unacked.hi, s.redelivered.hi, s.blocking, s.floor.lo = infinite, infinite, infinite, 0
	}
	return s
}

// isAcked reports whether the broker has confirmed the consumer's acknowledgement of a message.
func (x *streamStep) isAcked(acked *message, c disturbances) bool {
	return slices.ContainsFunc(x.model.acks[delivery{x.Ask.Key, acked}], func(i int32) bool {
		o := &x.model.Ops[i]
		return granted(o) && o.Return < x.Call && o.Call > c.movedUntil && !x.model.mayBeStale(i)
	})
}

// addOrphans adds the unacknowledged messages that were removed around a fault. A consumer that has no leader
// misses the removal, and drops such a message only when it is to be redelivered (getNextMsg).
func (x *streamStep) addOrphans(s *ackState, c disturbances) {
	m := x.model
	for _, removed := range m.all {
		if _, live := x.find(removed); live || removed.at >= x.end || x.isAcked(removed, c) {
			continue
		}
		_, possible, latest := x.deliveriesOf(removed, c)
		faulted := slices.ContainsFunc(removed.readers, func(i int32) bool { return m.Ops[i].Ask.Key == x.Ask.Key && m.Ops[i].Under().Fault <= x.Return })
		if possible == 0 || !faulted && !c.blind {
			continue
		}
		s.unacked.hi, s.redelivered.hi, s.floor.lo = s.unacked.hi+1, s.redelivered.hi+1, 0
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

func (m *streamModel) disturbancesOf(key string, before *operation.Op) (c disturbances) {
	for i := range int32(len(m.Ops)) {
		switch o := &m.Ops[i]; {
		case o.Ask.Key != key || o.Call > before.Return || o.Outcome == operation.NoEffect || refused(o):
		case o.F == operation.SeekConsumer || o.F == operation.DeleteConsumer:
			if c.movedUntil = max(c.movedUntil, m.latest(i)); granted(o) && o.Return < before.Call {
				c.movedAfter = max(c.movedAfter, o.Call)
			}
		case o.F == operation.StoreBookmark, o.F == operation.Settle && m.mayBeStale(i):
			c.unnamedAcks = true
		case isBlind(o):
			c.blind, c.unnamedAcks = true, c.unnamedAcks || o.Ask.AutoCommit
		}
	}
	return c
}

// deliveriesOf bounds how often the step's consumer has got a message since it was last moved. It also
// returns the latest poll that delivered the message, or noOp.
func (x *streamStep) deliveriesOf(m *message, c disturbances) (sure, possible int64, latest int32) {
	if latest = noOp; c.blind {
		possible = 2
	}
	for _, i := range m.readers {
		poll := &x.model.Ops[i]
		if poll.Ask.Key != x.Ask.Key || !consumes(poll) || poll.Call > x.Return || poll.Return < c.movedAfter {
			continue
		}
		if possible, latest = possible+1, i; (poll.Return < x.Call || i == x.index) && poll.Call > c.movedUntil {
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
	causes := by(s.cause, x.cursor.by, x.latestPurge())
	if at := offsetOf(x.Answer.Position); at != unknown {
		s.floor.hi = min(s.floor.hi, at)
	}
	return x.gaugeIn(operation.UnackedCount, s.unacked, WrongAckState, causes) &&
		x.gaugeIn(operation.RedeliveredCount, s.redelivered, WrongAckState, causes) &&
		x.gaugeIn(operation.AckFloor, s.floor, WrongAckState, causes) &&
		x.gaugeIn(operation.DeliveryFloor, deliveryFloor(x.Answer.Gauges), WrongAckState, causes)
}

// deliveryFloor returns the values of that gauge which agree with the rest of a reply. Each unacknowledged
// message has a delivery above the floor, and without any the floor is the latest delivery.
func deliveryFloor(gauges map[operation.Gauge]int64) span {
	deliveries, numbered := gauges[operation.DeliveryCount]
	switch unacked, counted := gauges[operation.UnackedCount]; {
	case !numbered:
		return atLeast(0)
	case counted && unacked == 0:
		return exactly(deliveries)
	default:
		return span{0, max(deliveries-unacked, 0)}
	}
}

// windowMayBeFull reports whether the consumer may have as many unacknowledged messages as its limit allows.
func (x *streamStep) windowMayBeFull() bool {
	return x.model.Limits.Unacked > 0 && x.ackState().blocking >= x.model.Limits.Unacked
}

// windowHasRoom checks that the consumer may get the new message m.
func (x *streamStep) windowHasRoom(m *message) bool {
	if x.model.Limits.Unacked == 0 {
		return true
	}
	s := x.ackState()
	return s.unacked.lo < x.model.Limits.Unacked || x.reject(WindowExceeded, by(m.append, s.cause),
		"%s got %s while its unacknowledged messages were at the limit of %d", operation.Printable(x.Ask.Key), m, x.model.Limits.Unacked)
}
