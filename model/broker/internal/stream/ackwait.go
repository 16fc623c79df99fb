package broker

import (
	"slices"

	"purgelab/model/operation"
)

// If the history states no ack wait, an unacknowledged message may be redelivered at any time, or
// never. Otherwise it must be redelivered no earlier than the end of its ack wait, and no later than
// the next settled period. Neither rule depends on the linearization, so they need no search.

// consumerRequests are the requests of one consumer that bear on its redeliveries.
type consumerRequests struct {
	key  string
	acks map[*message]int64   // by message: the call time of its first ack
	naks map[*message][]int64 // by message: the call times of its naks, in order
	// acksAll is the first call of a cumulative ack.
	acksAll int64
	// blindUntil gives the last instant at which a poll may have received unrecorded messages.
	blindUntil highWater
	// cleared holds the periods in which a purge may move the consumer past unacknowledged messages.
	cleared activity
	// drained are the polls of settled periods that found no further message.
	drained []int32
}

func (m *streamModel) checkAckWait() {
	for _, key := range m.names[1:] {
		c := m.requestsOf(key)
		for _, got := range m.all {
			polls := slices.DeleteFunc(slices.Clone(got.readers), func(i int32) bool { return m.Ops[i].Ask.Key != key || !consumes(&m.Ops[i]) })
			if len(polls) > 0 {
				slices.SortStableFunc(polls, m.byCall)
				m.checkEarlyRedelivery(c, got, polls)
				m.checkMissingRedelivery(c, got, polls)
			}
		}
	}
}

func (m *streamModel) requestsOf(key string) *consumerRequests {
	c := &consumerRequests{key: key, acks: map[*message]int64{}, naks: map[*message][]int64{}, acksAll: operation.Never}
	c.blindUntil = highWater(m.activityOf(func(o *operation.Op) bool { return o.Ask.Key == key && isBlind(o) }))
	c.cleared = m.activityOf(func(o *operation.Op) bool {
		return m.Cursors && o.F == operation.Purge && (o.Ask.Key == "" || o.Ask.Key == key)
	})
	for _, i := range m.effectiveByCall(func(o *operation.Op) bool { return o.Ask.Key == key && !refused(o) }) {
		o := &m.Ops[i]
		switch {
		case o.F == operation.StoreBookmark:
			c.acksAll = min(c.acksAll, o.Call)
			continue
		case o.F == operation.Return:
			for _, named := range m.of[i] {
				c.naks[named] = append(c.naks[named], o.Call)
			}
			continue
		case o.F == operation.Poll && consumes(o) && granted(o) && o.Settled() && !isBlind(o) && m.exhausts(o):
			c.drained = append(c.drained, i)
		}
		for _, named := range m.of[i] {
			if _, seen := c.acks[named]; !seen && (o.F != operation.Poll || o.Ask.AutoCommit) {
				c.acks[named] = o.Call
			}
		}
	}
	return c
}

// calledBy reports whether a request about message m, such as an ack, had been sent by the given
// time. The map argument gives, for each message, the call time of the earliest such request.
func calledBy(first map[*message]int64, m *message, instant int64) bool {
	call, ok := first[m]
	return ok && call <= instant
}

// checkEarlyRedelivery reports a message that was redelivered before its ack wait had passed,
// without a nak. Each nak explains one redelivery. polls are the consumer's polls that got the message, in call order.
func (m *streamModel) checkEarlyRedelivery(c *consumerRequests, got *message, polls []int32) {
	naks := c.naks[got]
	for n := 1; n < len(polls) && !m.Redelivery; n++ { // with Redelivery, a crash may erase a delivery
		both := operation.Op{Call: m.Ops[polls[n-1]].Call, Return: max(m.Ops[polls[n-1]].Return, m.Ops[polls[n]].Return)}
		switch {
		case both.Return >= m.Limits.AckDeadline(both.Call) || m.repositions[c.key].overlaps(&both):
		case len(naks) > 0 && naks[0] <= both.Return:
			naks = naks[1:]
		default:
			m.report(Redelivered, polls[n], by(got.append, polls[0], polls[n-1]), "%s got %s again without a further nak, and before its ack wait had passed", operation.Printable(c.key), got)
		}
	}
}

// checkMissingRedelivery reports an unacknowledged message that was not redelivered after its ack
// wait, although a later read shows that it was still stored.
func (m *streamModel) checkMissingRedelivery(c *consumerRequests, got *message, polls []int32) {
	for _, i := range m.calledAfter(c.drained, m.Ops[polls[0]].Return) {
		o := &m.Ops[i]
		if o.Return >= got.needed || calledBy(c.acks, got, o.Return) || c.acksAll <= o.Return {
			return
		}
		last, delivered := polls[0], min(c.blindUntil.at(o.Return), o.Return)
		for _, j := range polls {
			if m.Ops[j].Call <= o.Return {
				last, delivered = j, max(delivered, m.Ops[j].Return)
			}
		}
		since := operation.Op{Call: m.Ops[last].Call, Return: o.Return}
		if m.Limits.AckDeadline(max(delivered, 1)) < o.Under().Settled && !m.repositions[c.key].overlaps(&since) && !c.cleared.overlaps(&since) {
			wrong, reader := i, m.readerAfter(got, o.Return)
			if m.mayBeRemovedBy(got, o.Return) {
				wrong = reader
			}
			m.report(NotRedelivered, wrong, by(got.append, last, i, reader),
				"%s did not get %s again after its ack wait, although it was unacknowledged and is read afterwards", operation.Printable(c.key), got)
			return
		}
	}
}
