package sim

import (
	"math/rand/v2"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Network holds the properties of every link. Probabilities are per message.
type Network struct {
	Loss      float64 `json:"loss"`
	Duplicate float64 `json:"duplicate"`
	// Slow is the probability that a message takes up to SlowDelay longer, so that many
	// others overtake it.
	Slow float64 `json:"slow"`
	// Delays in microseconds.
	MinDelay  int64 `json:"minDelay,omitempty"`  // default 100
	MaxDelay  int64 `json:"maxDelay,omitempty"`  // default 1500
	SlowDelay int64 `json:"slowDelay,omitempty"` // default 60000
}

func (n *Network) defaults() {
	if n.MinDelay == 0 {
		n.MinDelay = 100
	}
	if n.MaxDelay == 0 {
		n.MaxDelay = 1500
	}
	if n.SlowDelay == 0 {
		n.SlowDelay = 60 * Millisecond
	}
}

// network decides whether each message is delivered, and when. Its endpoints are the replicas
// 1..n, and 0 for all clients.
type network struct {
	Network
	ends    int
	cut     []int    // per ordered link: the number of active faults that cut it
	dropped []uint64 // per ordered link: messages dropped while it was cut
	rand    []*rand.Rand
}

func (n *network) init(o Network, replicas int, seed uint64) {
	n.Network, n.ends = o, replicas+1
	n.cut = make([]int, n.ends*n.ends)
	n.dropped = make([]uint64, n.ends*n.ends)
	n.rand = make([]*rand.Rand, n.ends*n.ends)
	for i := range n.rand {
		n.rand[i] = Split(seed, "link-"+string(rune('0'+i/n.ends))+"-"+string(rune('0'+i%n.ends)))
	}
}

// lostInTransit is the delay of a message that never arrives.
const lostInTransit = -1

// route returns the delays of a message and of its duplicate. Either may be lostInTransit.
func (n *network) route(from, to int, mayDuplicate bool, fx *Effects) (first, second int64) {
	l := from*n.ends + to
	r := n.rand[l]
	second = lostInTransit
	switch {
	case n.cut[l] > 0:
		n.dropped[l]++
		fx.Partitioned++
		first = lostInTransit
	case n.Loss > 0 && r.Float64() < n.Loss:
		fx.Lost++
		first = lostInTransit
	default:
		first = n.delay(r, fx)
	}
	if mayDuplicate && n.Duplicate > 0 && n.cut[l] == 0 && r.Float64() < n.Duplicate {
		fx.Duplicated++
		second = n.delay(r, fx)
	}
	return first, second
}

func (n *network) delay(r *rand.Rand, fx *Effects) int64 {
	if n.Slow > 0 && r.Float64() < n.Slow {
		fx.Slowed++
		return n.MaxDelay + r.Int64N(n.SlowDelay)
	}
	return n.MinDelay + r.Int64N(n.MaxDelay-n.MinDelay+1)
}

// A packet is a message in flight between replicas.
type packet struct {
	m     replica.Message
	shard int
}

// send schedules the delivery of a message. Messages are immutable, so duplicates share
// memory.
func (c *Cluster) send(h int, m replica.Message) {
	if c.o.Watch != nil {
		if index, ok := host.Acknowledges(m.Raft); ok {
			c.o.Watch.Acknowledged(m.From, op.Partition(h), index+c.machines[m.From].members[h].Shift)
		} else if m.Raft.GetType() == raftpb.MsgVoteResp && !m.Raft.GetReject() {
			c.o.Watch.Voted(m.From, m.Partition, m.Raft.GetTerm())
		}
	}
	p := packet{m, h}
	if m.Transfer != nil {
		if m.Transfer.Chunk != nil && c.o.Watch != nil {
			c.o.Watch.Served(c.now/Millisecond, m.From, op.Partition(h), m.Transfer.Chunk.Data)
		}
		p = c.injectTransferFaults(p)
	}
	first, second := c.net.route(m.From, m.To, true, &c.Effects)
	if first != lostInTransit {
		c.schedule(first, event{kind: evMessage, slot: c.messages.put(p)})
	} else {
		c.keepLostEntries(p)
	}
	if second != lostInTransit {
		c.schedule(second, event{kind: evMessage, slot: c.messages.put(p)})
	}
}

func (c *Cluster) deliver(slot int32) {
	p := c.messages.take(slot)
	if !c.machines[p.m.To].up {
		c.Effects.ToDead++
		return
	}
	c.inMessage = p.m
	if h := c.machines[p.m.To].current[p.m.Partition]; h != noShard && !c.superseded(p.shard) && (c.floors == nil || c.admitEntries(h, &c.inMessage)) {
		c.step(p.m.To, h, replica.Input{Message: &c.inMessage})
	}
}

// SetNetwork changes the properties of all links from now on.
func (c *Cluster) SetNetwork(n Network) {
	n.defaults()
	c.net.Network = n
}

// Network returns the current properties of the links.
func (c *Cluster) Network() Network { return c.net.Network }

// Cut blocks messages from one endpoint to another; 0 stands for the clients. A link stays
// blocked until every Cut is undone.
func (c *Cluster) Cut(from, to int) { c.net.cut[from*c.net.ends+to]++ }

// Mend undoes one Cut.
func (c *Cluster) Mend(from, to int) {
	if l := from*c.net.ends + to; c.net.cut[l] > 0 {
		c.net.cut[l]--
	}
}

// Dropped returns the number of messages that were dropped on a link because it was cut.
func (c *Cluster) Dropped(from, to int) uint64 { return c.net.dropped[from*c.net.ends+to] }
