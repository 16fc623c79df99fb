package sim

import (
	"math/rand/v2"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
)

// Network holds the properties of every link. Probabilities are per message.
type Network struct {
	// Loss is the probability that a message is lost.
	Loss float64 `json:"loss"`
	// Duplicate is the probability that a message arrives twice.
	Duplicate float64 `json:"duplicate"`
	// Slow is the probability that a message takes up to `slowDelay` longer, so that many
	// others overtake it.
	Slow float64 `json:"slow"`
	// MinDelay is the shortest delay of a message, in microseconds. The default is 100.
	MinDelay int64 `json:"minDelay,omitempty"`
	// MaxDelay is the longest delay of a message that is not slow, in microseconds. The default is 1,500.
	MaxDelay int64 `json:"maxDelay,omitempty"`
	// SlowDelay is the longest further delay of a slow message, in microseconds. The default is 60,000.
	SlowDelay int64 `json:"slowDelay,omitempty"`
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

// Links is the network. It decides whether each message is delivered, and when, and keeps it meanwhile. Its
// endpoints are the machines 1..n, and 0 for all clients. It knows nothing of their state.
type Links struct {
	*env

	network Network
	ends    int
	cut     []int    // per ordered link: the number of active faults that cut it
	dropped []uint64 // per ordered link: messages dropped while it was cut
	rand    []*rand.Rand

	transfers   transferFaults
	lostEntries map[replicaID][]packet // see lateentries.go
	sent        sentMessages           // see lateduplicates.go

	// What is in flight; an event holds its index.
	messages     slab[packet]
	requests     slab[requestPacket]
	answers      slab[answerPacket]
	metaMessages slab[meta.Message]
	asks         slab[metaRequest]
	grants       slab[metaReply]
}

// replicaID names a machine's replica of a shard.
type replicaID struct{ machine, shard int }

func newLinks(env *env) *Links {
	n := &Links{env: env, network: env.o.Network, ends: env.o.Replicas + 1, lostEntries: map[replicaID][]packet{}}
	n.cut = make([]int, n.ends*n.ends)
	n.dropped = make([]uint64, n.ends*n.ends)
	n.rand = make([]*rand.Rand, n.ends*n.ends)
	for i := range n.rand {
		n.rand[i] = env.Generator("link-" + string(rune('0'+i/n.ends)) + "-" + string(rune('0'+i%n.ends)))
	}
	n.transfers.rand = Split(env.o.Seed, "spoil")
	return n
}

// lostInTransit is the delay of a message that never arrives.
const lostInTransit = -1

// route returns the delays of a message and of its duplicate. Either may be lostInTransit.
func (n *Links) route(from, to int, mayDuplicate bool) (first, second int64) {
	l := from*n.ends + to
	r := n.rand[l]
	second = lostInTransit
	switch {
	case n.cut[l] > 0:
		n.dropped[l]++
		n.Effects.Partitioned++
		first = lostInTransit
	case n.network.Loss > 0 && r.Float64() < n.network.Loss:
		n.Effects.Lost++
		first = lostInTransit
	default:
		first = n.delay(r)
	}
	if mayDuplicate && n.network.Duplicate > 0 && n.cut[l] == 0 && r.Float64() < n.network.Duplicate {
		n.Effects.Duplicated++
		second = n.delay(r)
	}
	return first, second
}

func (n *Links) delay(r *rand.Rand) int64 {
	if n.network.Slow > 0 && r.Float64() < n.network.Slow {
		n.Effects.Slowed++
		return n.network.MaxDelay + r.Int64N(n.network.SlowDelay)
	}
	return n.network.MinDelay + r.Int64N(n.network.MaxDelay-n.network.MinDelay+1)
}

// A packet is a message in flight between replicas.
type packet struct {
	m     replica.Message
	shard int
}

// sendMessage sends a message between replicas. Messages are immutable, so duplicates share memory.
func (n *Links) sendMessage(p packet) {
	if n.o.LateDuplicates {
		n.sent.keep(&p)
	}
	if p.m.Transfer != nil {
		p = n.injectTransferFaults(p)
	}
	first, second := n.route(p.m.From, p.m.To, true)
	if first != lostInTransit {
		n.deliverAfter(first, p)
	} else {
		n.keepLostEntries(p)
	}
	if second != lostInTransit {
		n.deliverAfter(second, p)
	}
}

// deliverAfter delivers p after d microseconds, whatever the state of its link.
func (n *Links) deliverAfter(d int64, p packet) {
	n.schedule(d, event{kind: evMessage, slot: n.messages.put(p)})
}

// sendMeta sends a message between replicas of the metadata plane.
func (n *Links) sendMeta(m meta.Message) {
	first, second := n.route(m.From, m.To, true)
	for _, d := range [2]int64{first, second} {
		if d != lostInTransit {
			n.schedule(d, event{kind: evMetaMessage, slot: n.metaMessages.put(m)})
		}
	}
}

// sendRequest sends a client's request to a machine, and reports whether the network has duplicated it.
func (n *Links) sendRequest(to int, q requestPacket, mayDuplicate bool) (duplicated bool) {
	first, second := n.route(0, to, mayDuplicate)
	for _, d := range [2]int64{first, second} {
		if d != lostInTransit {
			n.schedule(d, event{kind: evRequest, who: uint16(to), slot: n.requests.put(q)})
		}
	}
	return second != lostInTransit
}

// sendAnswer sends a machine's reply to the client that owns its token.
func (n *Links) sendAnswer(from int, a answerPacket) {
	if d, _ := n.route(from, 0, false); d != lostInTransit {
		n.schedule(d, event{kind: evAnswer, who: uint16(n.o.clientOf(a.token)), slot: n.answers.put(a)})
	}
}

// sendCommand sends a command to a machine's metadata replica, and returns the number of copies that will arrive.
func (n *Links) sendCommand(to int, q metaRequest, mayDuplicate bool) (copies int) {
	first, second := n.route(0, to, mayDuplicate)
	for _, d := range [2]int64{first, second} {
		if d != lostInTransit {
			n.deliverCommandAfter(d, to, q)
			copies++
		}
	}
	return copies
}

// deliverCommandAfter delivers a command after d microseconds, whatever the state of its link.
func (n *Links) deliverCommandAfter(d int64, to int, q metaRequest) {
	n.schedule(d, event{kind: evMetaRequest, who: uint16(to), slot: n.asks.put(q)})
}

// sendMetaReply sends a reply of a machine's metadata replica to the client that owns its token.
func (n *Links) sendMetaReply(from int, r metaReply) {
	if d, _ := n.route(from, 0, false); d != lostInTransit {
		n.schedule(d, event{kind: evMetaReply, who: uint16(n.o.clientOf(r.token)), slot: n.grants.put(r)})
	}
}

// Set changes the properties of all links from now on.
func (n *Links) Set(properties Network) {
	properties.defaults()
	n.network = properties
}

// Cut blocks messages from one endpoint to another; 0 stands for the clients. A link stays
// blocked until every Cut is undone.
func (n *Links) Cut(from, to int) { n.cut[from*n.ends+to]++ }

// Mend undoes one Cut.
func (n *Links) Mend(from, to int) {
	if l := from*n.ends + to; n.cut[l] > 0 {
		n.cut[l]--
	}
}

// Dropped returns the number of messages that were dropped on a link because it was cut.
func (n *Links) Dropped(from, to int) uint64 { return n.dropped[from*n.ends+to] }

// heal ends all faults of the network.
func (n *Links) heal() {
	clear(n.cut)
	n.network.Loss, n.network.Duplicate, n.network.Slow = 0, 0, 0
	n.transfers.Spoil, n.transfers.late, n.o.LateEntries = Spoil{}, nil, false
}
