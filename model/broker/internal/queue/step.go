package queue

import (
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// queueStep is the working context for executing one operation, or one phase of it, on the
// sequential model of a queue. It holds the operation and a copy of the model's state. Its methods
// return false if the recorded reply contradicts that state.
type queueStep struct {
	machine.Execution
	queueState
	model *Model
}

// Apply implements machine.Model.
func (m *Model) Apply(from search.State, e machine.Execution, out []search.State) []search.State {
	x := queueStep{e, *from.(*queueState), m}
	ok := true
	switch {
	case x.F == operation.Purge:
		return x.purge(out)
	case x.F == operation.Count:
		if ok = x.count(); ok {
			return append(out, from)
		}
	case x.Phase == machine.Blind:
		return x.blindDelivery(out)
	case x.F == operation.Poll && x.Phase == machine.Secondary:
		if ok = x.isEmpty(); ok && !x.backlog {
			return append(out, from)
		}
		x.backlog = false
	case x.F == operation.Poll:
		ok = x.deliver(m.MessagesOf[x.Index][x.Nth])
	case x.F == operation.Append && x.Phase == machine.Secondary:
		if !request.Answered(x.Op) {
			out = x.neverPublished(out)
		}
		x.ready.land(x.Index)
	case x.Phase == machine.Secondary:
		x.returned.land(x.Index)
	case x.F == operation.Append:
		for k := range m.MessagesOf[x.Index] {
			x.ready.send(x.classified(x.newItem(k)))
		}
	default:
		ok = x.release()
	}
	if !ok {
		return out
	}
	return x.appendTo(out)
}

func (x *queueStep) appendTo(out []search.State) []search.State {
	next := x.queueState
	return append(out, &next)
}

// neverPublished models the case that an unanswered publish never reached the broker. It drops the
// in-flight messages, and appends the resulting model state to out. It appends nothing if one of the
// messages is no longer in flight, or if a later operation uses it.
func (x queueStep) neverPublished(out []search.State) []search.State {
	for _, m := range x.model.MessagesOf[x.Index] {
		if it, inFlight := x.ready.take(m); !inFlight || x.namedLater(it) {
			return out
		}
	}
	return x.appendTo(out)
}

// newItem creates the queue element for the kth message of the current publish or nack. The element
// records the message and the time interval in which it is enqueued.
func (x *queueStep) newItem(k int) item {
	messages := x.model.MessagesOf[x.Index]
	it := item{Message: messages[k], op: x.Index, call: x.Call, done: enqueuedBy(x.Op)}
	if k > 0 {
		it.after = messages[k-1]
	}
	return it
}

// classified marks a queue element as possibly lost, where that is allowed, and returns it. Two
// conditions must hold: no later operation uses the message, and the broker may have dropped it, for
// example through retention. A marked element blocks no delivery, but a purge may still count it as
// removed.
func (x *queueStep) classified(it item) item {
	if (x.model.Retention || it.done == search.Forever) && !x.namedLater(it) {
		it.done = search.Forever
		it.anonymous = len(x.model.MessagesOf[x.Index]) <= 1 && !x.model.releasedBlindly(it.Message)
	}
	return it
}

func (x *queueStep) isEmpty() bool {
	it, found := x.returned.head()
	if !found {
		it, found = x.ready.head()
	}
	return !found || x.Reject(broker.LostAppend, machine.By(it.AppendedBy, it.op, x.purgeBy), "the poll found the queue empty, but %s was ready", it.Message)
}

// dequeue removes message m from the queue for delivery. It returns false if m is not in the queue,
// or if another message is certain to be ahead of it.
func (x *queueStep) dequeue(m *machine.Message) (item, bool) {
	it, found := x.returned.take(m)
	var ahead item
	var blocked bool
	if found {
		ahead, blocked = x.returned.ahead(it)
	} else {
		ahead, blocked = x.returned.head()
	}
	blocked = blocked && !x.model.AnyReturnOrder
	if !found {
		if it, found = x.ready.take(m); !found {
			return it, x.notQueued(m)
		}
		if !blocked {
			ahead, blocked = x.ready.ahead(it)
		}
		x.backlog = x.backlog && m.AppendedBy == machine.NoOp
	}
	if !blocked {
		return it, true
	}
	class := broker.WrongOrder
	if !x.namedLater(ahead) {
		class = broker.FreshSkipped
	}
	return it, x.Reject(class, machine.By(ahead.op, it.op, x.purgeBy), "%s was delivered while %s was ahead of it", m, ahead.Message)
}

func (x *queueStep) notQueued(m *machine.Message) bool {
	if x.Violation == nil {
		return false
	}
	latest := func(ops []int32) int32 {
		for _, i := range slices.Backward(ops) {
			if i != x.Index && x.model.Ops[i].Call <= x.Return {
				return i
			}
		}
		return machine.NoOp
	}
	return x.Reject(broker.Redelivered, machine.By(m.AppendedBy, latest(m.Readers), latest(x.model.releases[m])), "%s was delivered again, but no consumer had returned it", m)
}

func (x *queueStep) deliver(m *machine.Message) bool {
	it, ok := x.dequeue(m)
	if ok && !x.Ask.AutoCommit && slices.ContainsFunc(x.model.releases[m], x.mayRelease) {
		x.held = append(slices.Clip(x.held), item{Message: m, holder: x.Key, deliveries: it.deliveries + 1})
	}
	return ok
}

// mayRelease reports whether operation i, an ack or a nack, can refer to a message from the current poll.
// It must come from the same consumer, and must have been called or answered after the poll began.
func (x *queueStep) mayRelease(i int32) bool {
	o := &x.model.Ops[i]
	return o.Ask.Key == x.Ask.Key && (o.Call >= x.Call || request.Answered(o) && o.Return >= x.Call)
}

// anyBlindKey is a placeholder consumer ID. The queue model assigns a message to it if the message
// was delivered by a poll whose reply is missing from the history.
const anyBlindKey = search.All

// blindDelivery models a poll whose reply was lost, and appends one next state to out for each
// message that the poll may have taken. The client never saw that message and cannot ack it. The
// broker may therefore requeue it at any time, as when the channel closes.
func (x *queueStep) blindDelivery(out []search.State) []search.State {
	for _, candidate := range slices.Concat(x.worthHiding(&x.returned), x.worthHiding(&x.ready)) {
		y := *x
		it, ok := y.dequeue(candidate.Message)
		if !ok || x.Ask.AutoCommit && x.namedLater(it) {
			continue
		}
		if !x.Ask.AutoCommit {
			y.returned.send(x.classified(item{Message: it.Message, op: it.AppendedBy, done: search.Forever, holder: anyBlindKey, deliveries: it.deliveries}))
		}
		out = y.appendTo(out)
	}
	return out
}

// worthHiding lists the messages that the checker tries as the result of a poll whose reply was
// lost. It lists a message only if its delivery could explain another reply:
//   - the head of the queue;
//   - a message that appears later, and so must escape any purge;
//   - a message that blocks the rest of its publish batch;
//   - a message that is acked although the history shows no delivery of it.
func (x *queueStep) worthHiding(p *pool) []item {
	var out []item
	head, _ := p.head()
	survivor := false
	for _, items := range [][]item{p.front, p.back, p.flying} {
		for _, it := range items {
			if _, blocked := p.ahead(it); blocked && !(p == &x.returned && x.model.AnyReturnOrder) {
				continue
			}
			survives := !survivor && indexOf(p.flying, it.Message) < 0 && x.namedLater(it)
			inBatch := it.op != machine.NoOp && it.holder != anyBlindKey && len(x.model.MessagesOf[it.op]) > 1
			if it == head || survives || inBatch || x.model.releasedBlindly(it.Message) {
				out, survivor = append(out, it), survivor || survives
			}
		}
	}
	return out
}

// release applies an ack or a nack of messages. A nack without a reply leaves its message in
// flight: the broker may requeue it, or the consumer may still have it.
func (x *queueStep) release() bool {
	for k, m := range x.model.MessagesOf[x.Index] {
		var had item
		if i := indexOf(x.held, m); i >= 0 && x.held[i].holder == x.Key {
			had, x.held = x.held[i], removeAt(x.held, i)
		} else if !request.Answered(x.Op) {
			continue
		} else if had, _ = x.returned.take(m); had.holder != x.Key && (had.holder != anyBlindKey || !x.model.blindKeys[x.Ask.Key]) {
			return x.Reject(broker.WrongAcceptance, machine.By(m.AppendedBy), "%s does not hold %s", operation.Printable(x.Ask.Key), m)
		}
		if x.F == operation.Settle {
			continue
		}
		it := x.newItem(k)
		it.deliveries = had.deliveries
		if !request.Answered(x.Op) {
			it.holder = x.Key
		}
		if x.model.LimitsDelivery && it.deliveries > x.model.DeliveryLimit {
			it.done = search.Forever
		}
		x.returned.send(x.classified(it))
	}
	return true
}

// namedLater reports whether a later operation in the history delivers, acks or nacks the given
// queued message. If so, no purge can have removed it.
func (x *queueStep) namedLater(it item) bool {
	return it.deliveries < len(it.Readers) || slices.ContainsFunc(x.model.releases[it.Message], func(i int32) bool {
		o := &x.model.Ops[i]
		neverDelivered := it.op == it.AppendedBy && it.holder != anyBlindKey
		stillHeld := it.holder > 0 && o.Call > it.call
		return request.Answered(o) && i != it.op && (o.F == operation.Settle || neverDelivered || stillHeld)
	})
}

// removable lists the messages whose publish or nack is still in progress, and that a concurrent purge
// may have removed. It excludes those that a later operation uses. If the purge removed n of them, the
// checker tries only the first n, because they would be the first to block other deliveries.
func (x *queueStep) removable(p pool) []item {
	var out []item
	for _, it := range p.flying {
		if _, blocked := p.ahead(it); !blocked && !x.namedLater(it) {
			p.take(it.Message)
			out = append(out, it)
		}
	}
	return out
}

// purge appends to out each state that a purge may leave. A purge removes all enqueued messages,
// and may remove some of those that are still in flight to the queue.
func (x *queueStep) purge(out []search.State) []search.State {
	enqueued := slices.Concat(x.returned.drain(), x.ready.drain())
	before := len(out)
	if !slices.ContainsFunc(enqueued, x.namedLater) {
		ready, returned := x.removable(x.ready), x.removable(x.returned)
		for a := len(ready); a >= 0; a-- {
			for b := len(returned); b >= 0; b-- {
				if n, count := len(enqueued)+a+b, x.Answer.Count; count == nil || int(*count) == n || x.backlog && int(*count) > n {
					out = append(out, x.purged(ready[:a], returned[:b]))
				}
			}
		}
	}
	if len(out) == before && x.Violation != nil {
		x.explainPurge(enqueued)
	}
	return out
}

func (x *queueStep) purged(ready, returned []item) *queueState {
	next := x.queueState
	for _, it := range ready {
		next.ready.take(it.Message)
	}
	for _, it := range returned {
		next.returned.take(it.Message)
	}
	next.backlog, next.purgeBy = false, x.Index
	return &next
}

func (x *queueStep) explainPurge(enqueued []item) {
	for _, it := range enqueued {
		if it.deliveries >= len(it.Readers) {
			continue
		}
		purge, poll := x.Index, it.Readers[it.deliveries]
		if x.Answer.Count == nil || it.done < x.Call && x.model.Ops[poll].Call > x.Return {
			x.Index = poll
			x.Reject(broker.PurgedReturned, machine.By(it.AppendedBy, it.op, purge), "%s was ready during the purge and was delivered after it", it.Message)
			return
		}
	}
	if x.Answer.Count != nil {
		removed := slices.DeleteFunc(enqueued, x.namedLater)
		x.Reject(broker.WrongCount, machine.By(x.purgeBy), "the purge reports %d removed messages, which fits no instant of its call; at its return %d were ready and never delivered afterwards",
			*x.Answer.Count, len(removed))
	}
}

// count checks the number of messages that are ready for delivery.
func (x *queueStep) count() bool {
	least := int64(x.ready.enqueued() + x.returned.enqueued())
	valid := offsets.Span{Lo: least, Hi: least + int64(len(x.ready.flying)+len(x.returned.flying))}
	if x.model.Backlog { // a message from before the recording may be with a consumer
		ready := slices.Concat(x.ready.front, x.ready.back)
		valid.Lo -= int64(len(slices.DeleteFunc(ready, func(it item) bool { return it.AppendedBy != machine.NoOp })))
	}
	if x.backlog {
		valid.Hi = offsets.Infinite
	}
	return x.CountIn(valid, "the number of ready messages is", machine.By(x.purgeBy))
}
