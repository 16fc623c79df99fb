package queue

import (
	"slices"
	"sort"

	"purgelab/model/broker/internal/machine"
	"purgelab/model/search"
)

// A queue has no positions, so the order of concurrent publishes shows only when the
// messages are delivered. The model does not guess that order. A message is in flight from
// the call of its publish and enqueued from the return, and it may be delivered whenever no
// other message was enqueued before its publish was called.
//
// This accepts exactly the histories of a FIFO queue. Take the publishes in the order in which their
// messages leave the queue. Linearize each at the earliest instant after its call, after the previous
// publish, and after the last purge or empty poll that its message survived. That instant precedes
// its return: every earlier publish was called by then, and a message survives a purge or an empty
// poll only while in flight. The same holds for returned messages.

// item is a message in a queue or with a consumer.
type item struct {
	*machine.Message
	op         int32 // the operation that put the message there
	call, done int64 // the interval in which it was enqueued
	// after is the previous message of the same operation.
	after      *machine.Message
	holder     search.Key // the consumer that has it, or that may still have it
	deliveries int
	// anonymous items are interchangeable.
	anonymous bool
}

func (it item) hash() uint64 {
	if it.anonymous {
		return machine.Mix(0, 0)
	}
	return machine.Mix(it.ID, int64(it.op), int64(it.holder), int64(it.deliveries))
}

func indexOf(items []item, m *machine.Message) int {
	return slices.IndexFunc(items, func(it item) bool { return it.Message == m })
}

func removeAt(items []item, i int) []item { return slices.Concat(items[:i], items[i+1:]) }

// pool is a FIFO queue whose order is only partly known. Its lists are immutable.
type pool struct {
	flying []item // messages in flight, sorted by done
	// The enqueued items are front followed by back, sorted by done. A removal copies only front.
	front, back []item
	hash        uint64
}

func (p *pool) enqueued() int { return len(p.front) + len(p.back) }

// head is the item that was enqueued first.
func (p *pool) head() (item, bool) {
	switch {
	case len(p.front) > 0:
		return p.front[0], true
	case len(p.back) > 0:
		return p.back[0], true
	}
	return item{}, false
}

func (p *pool) send(it item) {
	i := sort.Search(len(p.flying), func(i int) bool { return p.flying[i].done > it.done })
	p.flying, p.hash = slices.Insert(slices.Clip(p.flying), i, it), p.hash+it.hash()
}

// land completes a publish or a nack: it moves the in-flight messages of operation op to the back of
// the queue. The state's hash need not change. The checker compares two states only if the same
// operations led to both, and then the same messages have arrived in both.
func (p *pool) land(op int32) {
	var flying []item
	for _, it := range p.flying {
		if it.op == op && it.done != search.Forever {
			p.back = machine.Extend(p.back, it)
		} else {
			flying = append(flying, it)
		}
	}
	p.flying = flying
}

func (p *pool) take(m *machine.Message) (it item, found bool) {
	if i := indexOf(p.flying, m); i >= 0 {
		it, p.flying = p.flying[i], removeAt(p.flying, i)
	} else if i := indexOf(p.front, m); i >= 0 {
		it, p.front = p.front[i], removeAt(p.front, i)
	} else if i := indexOf(p.back, m); i >= 0 {
		it, p.front, p.back = p.back[i], slices.Concat(p.front, p.back[:i]), p.back[i+1:]
	} else {
		return it, false
	}
	p.hash -= it.hash()
	return it, true
}

// ahead returns an item that must leave the queue before the given one, if there is any.
func (p *pool) ahead(it item) (item, bool) {
	if head, ok := p.head(); ok && head.done < it.call {
		return head, true
	}
	for _, items := range [][]item{p.flying, p.front, p.back} {
		for i := 0; it.after != nil && i < len(items) && items[i].done <= it.done; i++ {
			if items[i].Message == it.after && items[i].op == it.op {
				return items[i], true
			}
		}
	}
	return item{}, false
}

// drain removes and returns the items that are known to be enqueued. Those in flight remain.
func (p *pool) drain() []item {
	items := slices.Concat(p.front, p.back)
	for _, it := range items {
		p.hash -= it.hash()
	}
	p.front, p.back = nil, nil
	return items
}
