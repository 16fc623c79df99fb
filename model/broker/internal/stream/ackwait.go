package stream

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// If the history states no ack wait, an unacknowledged message may be redelivered at any time, or
// never. Otherwise it must be redelivered no earlier than the end of its ack wait, and no later than
// the next settled period. Neither rule depends on the linearization, so they need no search.

// consumerRequests are the requests of one consumer that bear on its redeliveries.
type consumerRequests struct {
	key  string
	acks map[*machine.Message]int64   // by message: the call time of its first ack
	naks map[*machine.Message][]int64 // by message: the call times of its naks, in order
	// acksAll is the first call of a cumulative ack.
	acksAll int64
	// blindUntil gives the last instant at which a poll may have received unrecorded messages.
	blindUntil offsets.HighWater
	// cleared holds the periods in which a purge may move the consumer past unacknowledged messages.
	cleared machine.Activity
	// drained are the polls of settled periods that found no further message.
	drained []int32
}

func (m *Model) checkAckWait() {
	for _, key := range m.Names[1:] {
		c := m.requestsOf(key)
		for _, got := range m.Messages {
			polls := slices.DeleteFunc(slices.Clone(got.Readers), func(i int32) bool { return m.Ops[i].Ask.Key != key || !request.Consumes(&m.Ops[i]) })
			if len(polls) > 0 {
				slices.SortStableFunc(polls, m.ByCall)
				m.checkEarlyRedelivery(c, got, polls)
				m.checkMissingRedelivery(c, got, polls)
			}
		}
	}
}

func (m *Model) requestsOf(key string) *consumerRequests {
	c := &consumerRequests{key: key, acks: map[*machine.Message]int64{}, naks: map[*machine.Message][]int64{}, acksAll: operation.Never}
	c.blindUntil = offsets.HighWater(m.ActivityOf(func(o *operation.Op) bool { return o.Ask.Key == key && request.IsBlind(o) }))
	c.cleared = m.ActivityOf(func(o *operation.Op) bool {
		return m.Cursors && o.F == operation.Purge && (o.Ask.Key == "" || o.Ask.Key == key)
	})
	for _, i := range m.EffectiveByCall(func(o *operation.Op) bool { return o.Ask.Key == key && !request.Refused(o) }) {
		o := &m.Ops[i]
		switch {
		case o.F == operation.StoreBookmark:
			c.acksAll = min(c.acksAll, o.Call)
			continue
		case o.F == operation.Return:
			for _, named := range m.MessagesOf[i] {
				c.naks[named] = append(c.naks[named], o.Call)
			}
			continue
		case o.F == operation.Poll && request.Consumes(o) && request.Granted(o) && o.Settled() && !request.IsBlind(o) && m.Exhausts(o):
			c.drained = append(c.drained, i)
		}
		for _, named := range m.MessagesOf[i] {
			if _, seen := c.acks[named]; !seen && (o.F != operation.Poll || o.Ask.AutoCommit) {
				c.acks[named] = o.Call
			}
		}
	}
	return c
}

// calledBy reports whether a request about message m, such as an ack, had been sent by the given
// time. The map argument gives, for each message, the call time of the earliest such request.
func calledBy(first map[*machine.Message]int64, m *machine.Message, instant int64) bool {
	call, ok := first[m]
	return ok && call <= instant
}

// checkEarlyRedelivery reports a message that was redelivered before its ack wait had passed,
// without a nak. Each nak explains one redelivery. polls are the consumer's polls that got the message, in call order.
func (m *Model) checkEarlyRedelivery(c *consumerRequests, got *machine.Message, polls []int32) {
	naks := c.naks[got]
	for n := 1; n < len(polls) && !m.Redelivery; n++ { // with Redelivery, a crash may erase a delivery
		both := operation.Op{Call: m.Ops[polls[n-1]].Call, Return: max(m.Ops[polls[n-1]].Return, m.Ops[polls[n]].Return)}
		switch {
		case both.Return >= m.Limits.AckWaitPassed(both.Call) || m.repositions[c.key].Overlaps(&both):
		case len(naks) > 0 && naks[0] <= both.Return:
			naks = naks[1:]
		default:
			m.Report(broker.Redelivered, polls[n], machine.By(got.AppendedBy, polls[0], polls[n-1]), "%s got %s again without a further nak, and before its ack wait had passed", operation.Printable(c.key), got)
		}
	}
}

// checkMissingRedelivery reports an unacknowledged message that was not redelivered after its ack
// wait, although a later read shows that it was still stored.
func (m *Model) checkMissingRedelivery(c *consumerRequests, got *machine.Message, polls []int32) {
	for _, i := range m.CalledAfter(c.drained, m.Ops[polls[0]].Return) {
		o := &m.Ops[i]
		if o.Return >= got.Needed || calledBy(c.acks, got, o.Return) || c.acksAll <= o.Return {
			return
		}
		last, delivered := polls[0], min(c.blindUntil.At(o.Return), o.Return)
		for _, j := range polls {
			if m.Ops[j].Call <= o.Return {
				last, delivered = j, max(delivered, m.Ops[j].Return)
			}
		}
		since := operation.Op{Call: m.Ops[last].Call, Return: o.Return}
		if m.Limits.AckDeadline(max(delivered, 1)) < o.Under().Settled && !m.repositions[c.key].Overlaps(&since) && !c.cleared.Overlaps(&since) {
			wrong, reader := i, m.ReaderAfter(got, o.Return)
			if m.MayBeRemovedBy(got, o.Return) {
				wrong = reader
			}
			m.Report(broker.NotRedelivered, wrong, machine.By(got.AppendedBy, last, i, reader),
				"%s did not get %s again after its ack wait, although it was unacknowledged and is read afterwards", operation.Printable(c.key), got)
			return
		}
	}
}
