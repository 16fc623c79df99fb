// Package queue models a queue with deliveries and acknowledgements, as in RabbitMQ.
package queue

import (
	"fmt"
	"slices"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Model is a queue whose consumers ack each message or return (nack) it. Returned messages are
// delivered before new ones.
type Model struct {
	*machine.History
	// releases lists the settles and returns of each message.
	releases map[*machine.Message][]int32
	// blindKeys are the consumers that have a poll whose records are not in the history.
	blindKeys   map[string]bool
	blindPurges bool             // some purge has an unknown outcome
	deliveries  machine.Activity // the polls that returned a message
	// With Prefetch: the first call of each consumer, and its latest delivery step.
	subscribed   map[string]int64
	lastDelivery map[string]int32
}

// queueState is the state of the queue model between two operations.
type queueState struct {
	ready, returned pool
	held            []item // delivered, and to be settled or returned later
	// backlog says that messages from before the recording may remain.
	backlog bool
	purgeBy int32
}

func (s *queueState) Hash(search.Key) uint64 {
	h := search.Mix(search.Mix(1, s.ready.hash), s.returned.hash)
	for _, it := range s.held {
		h += it.hash()
	}
	if s.backlog {
		h++
	}
	return h
}

const itemBytes = 64

func (s *queueState) Bytes() int {
	return (len(s.held) + len(s.ready.flying) + len(s.returned.flying)) * itemBytes
}

func (s *queueState) Clock() search.Clock { return search.Clock{} }

func (s *queueState) String() string {
	return fmt.Sprintf("%d ready, %d returned, %d in flight", s.ready.enqueued(), s.returned.enqueued(), len(s.ready.flying)+len(s.returned.flying))
}

// New returns the model of a queue for a history. It may add violations that need no search.
func New(p *machine.History) *Model {
	m := &Model{
		History:      p,
		releases:     map[*machine.Message][]int32{},
		blindKeys:    map[string]bool{},
		subscribed:   map[string]int64{},
		lastDelivery: map[string]int32{},
	}
	for i := range int32(len(p.Ops)) {
		switch o := &p.Ops[i]; {
		case o.F == operation.Poll:
			m.blindKeys[o.Ask.Key] = m.blindKeys[o.Ask.Key] || request.IsBlind(o)
			if first, ok := m.subscribed[o.Ask.Key]; !ok || o.Call < first {
				m.subscribed[o.Ask.Key] = o.Call
			}
		case o.F == operation.Return && !request.Refused(o), o.F == operation.Settle && request.Granted(o):
			for _, named := range p.MessagesOf[i] {
				m.releases[named] = append(m.releases[named], i)
			}
		}
	}
	m.deliveries = p.ActivityOf(func(o *operation.Op) bool { return len(o.Answer.Records) > 0 })
	m.checkPurges()
	return m
}

// checkPurges reports a violation if a message was published before a purge and first delivered
// after it. The linearizability search would also fail on such a history, but with a misleading
// report: it would say that a newer message was delivered out of order.
func (m *Model) checkPurges() {
	purges, firstBlind := m.GrantedPurges(), int64(search.Forever)
	for i := range m.Ops {
		if o := &m.Ops[i]; request.IsBlind(o) {
			firstBlind = min(firstBlind, o.Call)
		}
	}
	for _, got := range m.Messages {
		if m.Prefetch || got.AppendedBy == machine.NoOp || len(got.Readers) == 0 {
			continue
		}
		poll := slices.MinFunc(got.Readers, m.ByCall)
		later := m.CalledAfter(purges, m.Ops[got.AppendedBy].Return)
		if len(later) > 0 && m.Ops[later[0]].Return < min(m.Ops[poll].Call, firstBlind) {
			m.Report(broker.PurgedReturned, poll, machine.By(got.AppendedBy, later[0]), "%s was ready during the purge and was delivered after it", got)
		}
	}
}

// Initial implements machine.Model.
func (m *Model) Initial() []search.State {
	s := &queueState{backlog: m.Backlog, purgeBy: machine.NoOp}
	for _, old := range m.Messages {
		if it := (item{Message: old, op: machine.NoOp, call: offsets.Unknown, done: offsets.Unknown}); old.AppendedBy == machine.NoOp && m.Backlog {
			s.ready.back, s.ready.hash = append(s.ready.back, it), s.ready.hash+it.hash()
		}
	}
	return []search.State{s}
}

// Add implements machine.Model.
func (m *Model) Add(i int32) {
	o, s := &m.Ops[i], m.NewStep(i)
	switch {
	case request.Refused(o):
	case o.F == operation.Poll:
		m.addPoll(s)
	case o.F == operation.Count:
		m.addCount(s)
	case o.F == operation.Purge:
		s.Class, m.blindPurges = m.ClassOf(o.F), m.blindPurges || !request.Answered(o)
		m.Push(s, machine.Part{})
	case o.F == operation.Settle && !request.Answered(o):
		// No step is needed: a message that its consumer holds forever is equivalent to a settled
		// one.
	case o.F == operation.Append, !request.Answered(o) && !m.deliveryOpen(i):
		s.Return, s.Flags = s.Call, search.Commutes
		m.addLanding(i, m.Push(s, machine.Part{}))
	default:
		if request.Answered(o) && !slices.ContainsFunc(m.MessagesOf[i], func(named *machine.Message) bool { return m.contested(i, named) }) {
			s.Flags = search.Commutes
		}
		m.addLanding(i, m.Push(s, machine.Part{}))
	}
}

// enqueuedBy returns the latest time at which o, a publish or a nack, can put its messages in the
// queue. That is normally the time of o's reply.
//
// For a publish, the history may give an earlier cutoff (its Fence), after which unanswered requests
// have no effect. A nack has no such cutoff: even if it is lost, the broker requeues the message
// when the channel closes.
func enqueuedBy(o *operation.Op) int64 {
	if o.F == operation.Append {
		return min(o.Return, o.Under().Fence)
	}
	return o.Return
}

// addLanding schedules the model event that puts the messages of operation i, a publish or a nack,
// in the queue. The event occurs at the latest time at which they can arrive. Until then the model
// treats them as in flight.
func (m *Model) addLanding(i, after int32) {
	if o := &m.Ops[i]; enqueuedBy(o) != search.Forever && o.F != operation.Settle {
		s := search.Step{Op: i, Call: enqueuedBy(o), Return: enqueuedBy(o), After: after, Hi: search.Unbounded}
		m.Push(s, machine.Part{Phase: machine.Secondary})
	}
}

// deliveryOpen reports whether nack i was sent during a poll: the consumer rejected a message before
// the poll that delivered it had returned.
func (m *Model) deliveryOpen(i int32) bool {
	o := &m.Ops[i]
	for _, named := range m.MessagesOf[i] {
		for _, j := range named.Readers {
			if poll := &m.Ops[j]; poll.Ask.Key == o.Ask.Key && poll.Call <= o.Call && o.Call <= poll.Return {
				return true
			}
		}
	}
	return false
}

// contested reports whether the linearization point of operation i matters. The operation delivers, acks
// or nacks the given message. The point matters if, for example, a concurrent operation uses the same
// message. If it does not, the checker saves work by applying the operation as early as possible.
func (m *Model) contested(i int32, named *machine.Message) bool {
	o, rivals := &m.Ops[i], m.releases[named]
	if m.releasedBlindly(named) {
		return true
	}
	if o.F == operation.Poll {
		if rivals = named.Readers; m.Backlog {
			return true
		}
	}
	return slices.ContainsFunc(rivals, func(j int32) bool { return j != i && m.Ops[j].Call <= o.Return && o.Call <= m.Ops[j].Return })
}

// releasedBlindly reports whether a consumer acks or nacks the given message more often than the
// history shows it receiving that message. It may then have received the message from a poll whose
// reply is missing from the history.
func (m *Model) releasedBlindly(named *machine.Message) bool {
	return slices.ContainsFunc(m.releases[named], func(i int32) bool {
		o, held := &m.Ops[i], 0
		if !request.Answered(o) || !m.blindKeys[o.Ask.Key] {
			return false
		}
		for _, j := range named.Readers {
			if poll := &m.Ops[j]; poll.Ask.Key == o.Ask.Key && poll.Return < o.Call && !poll.Ask.AutoCommit {
				held++
			}
		}
		for _, j := range m.releases[named] {
			if m.Ops[j].Ask.Key == o.Ask.Key && m.Ops[j].Call <= o.Return {
				held--
			}
		}
		return held < 0
	})
}

// CanWait reports whether the linearizability search can postpone one step until after another without
// missing a valid order. The arguments optional and required are the indexes of the two steps.
//
// The first must be a poll whose reply is missing from the history, and the second must be valid without
// it. The second must not be a purge, because a message survives a purge only if it is delivered first.
// Nor may it be a nack, whose message goes ahead of those that the poll could have taken.
func (m *Model) CanWait(s search.State, optional, required int32) bool {
	f := m.Ops[m.Steps[required].Op].F
	return m.Parts[optional].Phase == machine.Blind && !m.blindPurges && f != operation.Purge && f != operation.Return &&
		len(m.Apply(s, m.ExecutionOf(required), nil)) > 0
}

// earliestDelivery returns the earliest time at which the given poll can have received the given
// message. The message's publish must have been called by then, and every earlier poll that received
// the message must have returned.
func (m *Model) earliestDelivery(poll *operation.Op, got *machine.Message) (earliest int64) {
	if got.AppendedBy != machine.NoOp {
		earliest = m.Ops[got.AppendedBy].Call
	}
	for _, j := range got.Readers {
		if returned := m.Ops[j].Return; returned < poll.Call {
			earliest = max(earliest, returned+1)
		}
	}
	return earliest
}

// maxBlindDeliveries bounds the checker's work for a poll whose reply is missing from the history.
// Up to this batch size, the checker models each possible delivery separately. For a larger batch,
// it lets the poll deliver any number of messages.
const maxBlindDeliveries = 100

// addPoll adds the poll s to the linearizability search. Each message that the poll delivers gets
// its own linearization point.
func (m *Model) addPoll(s search.Step) {
	o := &m.Ops[s.Op]
	key := o.Ask.Key
	if m.Prefetch {
		s.Call = m.subscribed[key]
	}
	// A client takes prefetched messages in the order of their delivery.
	if last := m.lastDelivery[key]; m.Prefetch && last > 0 && m.Steps[last-1].Return < o.Call {
		s.After, s.Call = last, m.Steps[last-1].Call
	}
	if request.IsBlind(o) {
		n := request.Limit(o)
		s.Return, s.After, s.Flags = o.Under().Fence, 0, search.Optional|search.Forced
		s.Class = m.ClassOf(o.F, o.Ask.AutoCommit, n > maxBlindDeliveries)
		if n > maxBlindDeliveries {
			n, s.Flags = 1, search.Optional|search.Repeatable
		}
		for range n {
			m.Push(s, machine.Part{Phase: machine.Blind})
		}
		return
	}
	for k, got := range m.MessagesOf[s.Op] {
		s.Call = min(max(s.Call, m.earliestDelivery(o, got)), s.Return)
		if s.Flags = 0; !m.contested(s.Op, got) {
			s.Flags = search.Commutes
		}
		s.After = m.Push(s, machine.Part{Nth: int32(k)})
		m.lastDelivery[key] = s.After
	}
	if m.Exhausts(o) && !m.Prefetch { // an empty buffer says nothing about the queue
		s.Flags = search.Observes
		m.Push(s, machine.Part{Phase: machine.Secondary})
	}
}

// addCount adds a queue's count to the search. The search takes a delivery as early as it can, so it cannot
// place a count during one. With Prefetch, that may be at any time.
func (m *Model) addCount(s search.Step) {
	if o := &m.Ops[s.Op]; request.ChecksCount(o) && !m.Prefetch && !m.deliveries.Overlaps(o) {
		s.Flags = search.Observes
		m.Push(s, machine.Part{})
	}
}
