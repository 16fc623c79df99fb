package stream

import (
	"math"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// cursor is a NATS consumer or a Pulsar subscription. Its lists are sorted and immutable.
type cursor struct {
	// next is the read position, or unknown before the history first uses the cursor.
	next int64
	// cleared is the position below which a purge has cleared the backlog. It matters only
	// with Redelivery.
	cleared int64
	// acked is the position below which all messages are acknowledged. It stays 0 unless a count needs it.
	acked int64
	// unacked are the delivered positions that may be redelivered, for example after an ack timeout.
	unacked []int64
	// returned are the nakked positions, which are redelivered before any new message.
	returned  []int64
	existence existence
	// by is the operation that last moved the cursor, and clearedBy its latest purge.
	by, clearedBy int32
}

func with(list []int64, at int64) []int64 {
	i, found := slices.BinarySearch(list, at)
	if found {
		return list
	}
	return slices.Insert(slices.Clip(list), i, at)
}

func without(list []int64, at int64) []int64 {
	if i, found := slices.BinarySearch(list, at); found {
		return slices.Concat(list[:i], list[i+1:])
	}
	return list
}

func notBelow(list []int64, at int64) []int64 {
	i, _ := slices.BinarySearch(list, at)
	return list[i:]
}

// change returns the consumer's cursor for modification. It marks the cursor as modified, so that
// the next model state includes it, and records the current operation for violation reports.
func (x *streamStep) change() *cursor {
	c := &x.cursor
	c.by, x.moved = x.Index, true
	if c.existence == presumed && x.model.repositions != nil {
		c.existence = present
	}
	if !x.model.LaggingConsumers {
		c.unacked, c.returned = notBelow(c.unacked, x.start()), notBelow(c.returned, x.start())
	}
	return c
}

// advance moves the consumer's cursor up to a position, and acknowledges every message below it.
func (x *streamStep) advance(to int64) {
	c := x.change()
	c.next, c.unacked, c.returned = max(c.next, to), notBelow(c.unacked, to), notBelow(c.returned, to)
	if x.model.acks != nil && x.model.Cursors {
		c.acked = max(c.acked, to)
	}
}

// nothingDue reports whether the consumer has no message waiting for delivery. It checks for nakked
// messages that await redelivery, and for new messages below the given position.
func (x *streamStep) nothingDue(before int64) bool {
	for _, at := range x.cursor.returned {
		if due := x.selectLive(at, at+1, "", 1); len(due) > 0 && x.bindingNak(due[0].Message) != machine.NoOp && !x.noneIn(at, at+1, "") {
			return false
		}
	}
	if before == offsets.Infinite && x.windowMayBeFull() {
		return true
	}
	if !x.noneIn(x.cursor.next, before, x.Ask.Subject) {
		return false
	}
	if x.model.Cursors && x.cursor.next == offsets.Unknown {
		x.advance(0) // the subscription exists from now on
	}
	return true
}

// bindingNak returns the index of a nak that requires the current poll to redeliver message m before
// any new message. It returns NoOp if there is none. NATS keeps its redelivery queue only in the
// leader's memory, so a fault after the nak cancels the requirement.
func (x *streamStep) bindingNak(m *machine.Message) int32 {
	for _, i := range slices.Backward(x.model.nakked[delivery{x.Ask.Key, m}]) {
		if nak := &x.model.Ops[i]; nak.Call < x.Return && x.Return <= nak.Under().Fault {
			return i
		}
	}
	return machine.NoOp
}

// deliver checks one record of a poll's reply against the stream model. If the consumer can receive
// that message next, deliver advances the consumer's cursor and returns true.
func (x *streamStep) deliver() bool {
	m := x.model.MessagesOf[x.Index][x.Nth]
	at, ok := x.readable(m, x.model.Lagging(x.Op))
	if !ok || at == offsets.Unknown {
		return ok
	}
	_, unacked := slices.BinarySearch(x.cursor.unacked, at)
	switch {
	case at >= x.cursor.next:
		if !x.nothingDue(at) || !x.windowHasRoom(m) {
			return false
		}
	case unacked:
	case !x.model.Redelivery || at < x.cursor.cleared:
		return x.redelivered(m, at)
	default: // Redelivery covers only messages that are still stored.
		if _, ok := x.readable(m, false); !ok {
			return false
		}
	}
	c := x.change()
	c.next, c.returned = max(c.next, at+1), without(c.returned, at)
	if x.Ask.AutoCommit || !x.comesUpAgain(m) {
		c.unacked = without(c.unacked, at)
	} else {
		c.unacked = with(c.unacked, at)
	}
	return true
}

// comesUpAgain reports whether, anywhere in the history, the consumer naks message m or receives it
// more than once. Only then does the model need to remember that m is unacknowledged.
func (x *streamStep) comesUpAgain(m *machine.Message) bool {
	if x.model.AlwaysAdvances {
		return false
	}
	polls := 0
	for _, i := range m.Readers {
		if x.model.Ops[i].Ask.Key == x.Ask.Key {
			polls++
		}
	}
	return polls > 1 || polls == 1 && x.Phase == machine.Blind || x.model.nakked[delivery{x.Ask.Key, m}] != nil
}

func (x *streamStep) redelivered(m *machine.Message, at int64) bool {
	key, purge := operation.Printable(x.Ask.Key), x.purgeThatCleared(at)
	if purge != machine.NoOp && (m.AppendedBy == machine.NoOp || x.model.Ops[m.AppendedBy].Call < x.model.Ops[purge].Return) {
		return x.Reject(broker.PurgedReturned, machine.By(m.AppendedBy, purge), "%s got %s after its backlog had been cleared", key, m)
	}
	return x.Reject(broker.Redelivered, machine.By(m.AppendedBy, x.Delivery(x.model.History, m), x.latestAck(m), x.cursor.by), "%s got %s, which it had already acknowledged or passed", key, m)
}

// latestAck returns the index of the consumer's latest confirmed ack of message m before the current poll,
// or NoOp. Only violation reports use the result.
func (x *streamStep) latestAck(m *machine.Message) int32 {
	for i := x.Index - 1; x.Violation != nil && i >= 0; i-- {
		if o := &x.model.Ops[i]; o.F == operation.Settle && o.Ask.Key == x.Ask.Key && request.Granted(o) && o.Return < x.Call && slices.Contains(x.model.MessagesOf[i], m) {
			return i
		}
	}
	return machine.NoOp
}

// blindPoll models a poll whose reply is missing from the history. The checker tries every possible
// number of delivered messages, and x.variant is the current guess. The client did not see those
// messages, so they stay unacknowledged.
func (x *streamStep) blindPoll() {
	n := request.Limit(x.Op)
	if x.Ask.Strategy != op.Next {
		n = math.MaxInt
	}
	due := x.selectLive(x.cursor.next, offsets.Infinite, x.Ask.Subject, n)
	x.variants = len(due) + 1
	if x.Variant > 0 || len(x.cursor.returned) > 0 {
		c := x.change()
		c.returned, c.unacked = nil, slices.Clip(c.unacked)
		for _, e := range due[:x.Variant] {
			if c.next = e.Offset + 1; x.comesUpAgain(e.Message) {
				c.unacked = append(c.unacked, e.Offset)
			}
		}
	}
}

// acknowledge applies an ack or a nak of individual messages to the consumer's cursor.
func (x *streamStep) acknowledge() {
	if x.model.mayBeStale(x.Index) {
		x.variants = 2
		if x.Variant == 1 {
			return
		}
	}
	for _, m := range x.model.MessagesOf[x.Index] {
		at, _ := x.find(m)
		if _, unacked := slices.BinarySearch(x.cursor.unacked, at); !unacked {
			continue
		}
		switch {
		case x.F == operation.Settle:
			c := x.change()
			c.unacked, c.returned = without(c.unacked, at), without(c.returned, at)
		case x.model.nakked[delivery{x.Ask.Key, m}] != nil:
			c := x.change()
			c.returned = with(c.returned, at)
		}
	}
}

// acknowledgeThrough applies a cumulative ack to the consumer's cursor. If the history records no
// message positions, the checker tries each stored message as the last one acknowledged; x.variant
// is the current guess.
func (x *streamStep) acknowledgeThrough() {
	if len(x.model.ByPosition) > 0 {
		x.advance(min(offsets.Of(x.Ask.At)+1, x.end))
		return
	}
	x.variants = x.live.len() + 1
	if x.Variant > 0 {
		x.advance(x.live.at(x.Variant-1).Offset + 1)
	}
}

// skipAll clears the backlog of a Pulsar subscription. Truncating a topic does this to all existing
// subscriptions. One that the history has not used yet may not exist, so for a truncation the
// checker tries both outcomes: cleared and unchanged.
func (x *streamStep) skipAll() {
	end := x.sampledEnd(x.live)
	if x.Ask.Key == "" && x.cursor.next == offsets.Unknown {
		x.variants++
		if x.Variant == x.variants-1 {
			return
		}
	}
	x.advance(end)
	x.cursor.clearedBy = x.Index
	if x.model.Redelivery {
		x.cursor.cleared = max(x.cursor.cleared, end)
	}
}

// purgeThatCleared returns the purge that moved the step's consumer past a position. It falls back to
// the consumer's latest purge.
func (x *streamStep) purgeThatCleared(at int64) int32 {
	key := x.Key
	i, _ := machine.LastStep(x.model.History, &x.Execution, func(before, after *streamState) bool {
		return before.cursors[key].next <= at && at < after.cursors[key].next
	})
	if i == machine.NoOp || x.model.Ops[i].F != operation.Purge {
		return x.cursor.clearedBy
	}
	return i
}
