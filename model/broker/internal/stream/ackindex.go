package stream

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/broker/internal/request"
	"purgelab/model/operation"
)

// ackIndex finds the messages that one consumer may not have acknowledged at some time, without a visit to all others.
type ackIndex struct {
	// moves are its seeks and deletions.
	moves []move
	// blindFrom and unnamedFrom are the first calls that set disturbances.blind and disturbances.unnamedAcks, or Never.
	blindFrom, unnamedFrom int64
	// taken and released hold, each sorted, the ends of the periods of Model.heldPeriod.
	taken, released []int64
	root            *ackNode
}

type move struct {
	*operation.Op
	// latest is the last instant at which it may take effect.
	latest int64
}

// period is the smallest one that holds some instants.
type period struct{ from, to int64 }

var (
	noPeriod = period{operation.Never, 0}
	// neverAcked stands for a missing ack, which is neither early enough nor late enough for any step.
	neverAcked = period{0, operation.Never}
)

func (p period) union(q period) period { return period{min(p.from, q.from), max(p.to, q.to)} }

// ackNode summarizes Model.byPosition[from:to]. Only a node of more than leafMessages has halves.
type ackNode struct {
	from, to int
	halves   []*ackNode
	ackSummary
}

const leafMessages = 16

// ackSummary holds the times of a consumer's requests about some messages.
type ackSummary struct {
	// polls covers all deliveries. firstAcks covers the first confirmed ack of each delivered message, and lastAcks the last.
	polls, firstAcks, lastAcks period
	// undelivered is set if no recorded poll has got one of the messages.
	undelivered bool
}

var noRequests = ackSummary{polls: noPeriod, firstAcks: noPeriod, lastAcks: noPeriod}

func (s ackSummary) union(t ackSummary) ackSummary {
	return ackSummary{s.polls.union(t.polls), s.firstAcks.union(t.firstAcks), s.lastAcks.union(t.lastAcks), s.undelivered || t.undelivered}
}

// isClear reports whether each of the messages is certainly acknowledged or undelivered during o.
func (s ackSummary) isClear(o *operation.Op, c disturbances) bool {
	confirmed := func(acks period) bool { return acks.from > c.movedUntil && acks.to < o.Call }
	acked := confirmed(s.firstAcks) || confirmed(s.lastAcks)
	if c.blind {
		return acked && !s.undelivered
	}
	return acked || s.polls.from > o.Return || s.polls.to < c.movedAfter
}

func (m *Model) indexAcks() {
	m.byPosition = slices.SortedStableFunc(slices.Values(m.Messages), func(a, b *machine.Message) int { return cmp.Compare(a.At, b.At) })
	m.ackIndexes = map[string]*ackIndex{}
	for _, key := range m.Names {
		index := &ackIndex{blindFrom: operation.Never, unnamedFrom: operation.Never, root: m.newAckNode(key, 0, len(m.byPosition))}
		for _, got := range m.Messages {
			if held := m.heldPeriod(key, got); held.from < held.to {
				index.taken, index.released = append(index.taken, held.from), append(index.released, held.to)
			}
		}
		slices.Sort(index.taken)
		slices.Sort(index.released)
		m.ackIndexes[key] = index
	}
	for i := range int32(len(m.Ops)) {
		o := &m.Ops[i]
		switch index := m.ackIndexes[o.Ask.Key]; {
		case o.Outcome == operation.NoEffect || request.Refused(o):
		case o.F == operation.SeekConsumer || o.F == operation.DeleteConsumer:
			index.moves = append(index.moves, move{o, m.Latest(i)})
		case o.F == operation.StoreBookmark, o.F == operation.Settle && m.mayBeStale(i):
			index.unnamedFrom = min(index.unnamedFrom, o.Call)
		case request.IsBlind(o):
			index.blindFrom = min(index.blindFrom, o.Call)
			if o.Ask.AutoCommit {
				index.unnamedFrom = min(index.unnamedFrom, o.Call)
			}
		}
	}
}

func (m *Model) newAckNode(key string, from, to int) *ackNode {
	n := &ackNode{from: from, to: to, ackSummary: noRequests}
	if to-from > leafMessages {
		n.halves = []*ackNode{m.newAckNode(key, from, (from+to)/2), m.newAckNode(key, (from+to)/2, to)}
		n.ackSummary = n.halves[0].union(n.halves[1].ackSummary)
		return n
	}
	for _, got := range m.byPosition[from:to] {
		n.ackSummary = n.union(m.summarize(key, got))
	}
	return n
}

func (m *Model) summarize(key string, got *machine.Message) ackSummary {
	s := noRequests
	s.polls = m.pollsOf(key, got)
	if s.polls == noPeriod {
		s.undelivered = true
		return s
	}
	s.firstAcks, s.lastAcks = neverAcked, neverAcked
	for _, i := range m.acks[delivery{key, got}] {
		if o := &m.Ops[i]; request.Granted(o) && !m.mayBeStale(i) {
			s.lastAcks = period{o.Call, o.Return}
			if s.firstAcks == neverAcked {
				s.firstAcks = s.lastAcks
			}
		}
	}
	return s
}

// pollsOf returns the period of the polls in which a consumer got a message.
func (m *Model) pollsOf(key string, got *machine.Message) period {
	polls := noPeriod
	for _, i := range got.Readers {
		if o := &m.Ops[i]; o.Ask.Key == key && request.Consumes(o) {
			polls = polls.union(period{o.Call, o.Return})
		}
	}
	return polls
}

// heldPeriod lasts from the call of a message's first delivery to a consumer until, and without, that of its first ack.
func (m *Model) heldPeriod(key string, got *machine.Message) period {
	held := period{m.pollsOf(key, got).from, operation.Never}
	for _, i := range m.acks[delivery{key, got}] {
		held.to = min(held.to, m.Ops[i].Call)
	}
	return held
}

func (index *ackIndex) disturbancesOf(before *operation.Op) disturbances {
	sent := func(call int64) bool { return call != operation.Never && call <= before.Return }
	c := disturbances{blind: sent(index.blindFrom), unnamedAcks: sent(index.unnamedFrom)}
	for _, o := range index.moves {
		if !sent(o.Call) {
			continue
		}
		c.movedUntil = max(c.movedUntil, o.latest)
		if request.Granted(o.Op) && o.Return < before.Call {
			c.movedAfter = max(c.movedAfter, o.Call)
		}
	}
	return c
}

// mostHeldBesides returns an upper bound for ackState.unacked.Lo during the delivery of a new message.
func (x *streamStep) mostHeldBesides(fresh *machine.Message) int64 {
	index := x.model.ackIndexes[x.Ask.Key]
	if index.unnamedFrom <= x.Return {
		return 0
	}
	passed := func(times []int64) int {
		return sort.Search(len(times), func(n int) bool { return times[n] > x.Return })
	}
	held := passed(index.taken) - passed(index.released)
	if p := x.model.heldPeriod(x.Ask.Key, fresh); p.from <= x.Return && x.Return < p.to {
		held--
	}
	return int64(held)
}

// mayBeUnacked yields the messages that the step's consumer may have got and not acknowledged, and a few others.
func (x *streamStep) mayBeUnacked(c disturbances) iter.Seq[*machine.Message] {
	messages := x.model.byPosition
	below := func(position int64) int {
		return sort.Search(len(messages), func(n int) bool { return messages[n].At >= max(position, 0) })
	}
	// Beyond the cursor, only a removed message counts. None is if each position there has a stored one.
	end := below(x.end)
	if int64(x.live.count(x.cursor.next, "")) == x.end-x.cursor.next {
		end = below(x.cursor.next)
	}
	return func(yield func(*machine.Message) bool) {
		for stack := []*ackNode{x.model.ackIndexes[x.Ask.Key].root}; len(stack) > 0; {
			n := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			switch {
			case n.from >= end || n.isClear(x.Op, c):
			case n.halves != nil:
				stack = append(stack, n.halves...)
			default:
				for _, m := range messages[n.from:min(n.to, end)] {
					if !yield(m) {
						return
					}
				}
			}
		}
	}
}
