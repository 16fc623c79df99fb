package server

import (
	"maps"
	"math"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// termBits is the number of low bits of a leader epoch that hold the Raft term. Terms restart when
// a partition starts a new Raft log (an incarnation), so the higher bits count the incarnations
// since the topic was created.
const termBits = 22

// Topic is a topic as this node knows it.
type Topic struct {
	Name string
	// ID is never reused: a topic that is deleted and created again has another one.
	ID          uint32
	Design      replica.Design
	Policy      replica.Policy
	CompactOnly bool
	Partitions  []Partition
}

// Partition is a partition as this node's replica knows it. The values may be stale.
type Partition struct {
	Index       int
	Leader      int   // node ID, 0 if unknown
	Epoch       int32 // grows with each leader; never falls, also across incarnations
	Replicas    []int
	Incarnation op.Incarnation
	// State is one of ReplicaStates.
	State string
	// Founding is true while the replica of a topic that was just created starts for the first time.
	Founding bool
	// Error is the reason of the state "failed".
	Error string
	// Outage is the error of the last attempt to write to the message store, while that keeps failing.
	Outage string
	// DiskFull is true if this node's disk is full, or if it leads and needs a node whose disk is.
	DiskFull bool
	// NoRoom says which retained messages do not fit on this node, and what an operator can do.
	NoRoom string
	// Removal is the progress of freeing the space of deleted messages. Its count of failures
	// restarts with the replica.
	Removal engine.Removal
	// Generation, Start and End describe the applied state of the local replica.
	Generation         op.Generation
	Start, End         op.Offset
	Applied, Committed op.Number
}

// Node is a member of the cluster. The addresses of a node that was not reached since
// this one started are empty.
type Node struct {
	ID                  int
	HTTPAddr, KafkaAddr string
	Connected           bool
	// RefusesPlaces is true if the node ran a release before 0.9.0 when it was last reached; see peer.Hello.
	RefusesPlaces bool
}

// Status is one node's view of the cluster: its readiness, the nodes, the topics and its own disk
// space.
type Status struct {
	ID int
	// Cluster is the cluster ID, or 0 until all nodes have met for the first time.
	Cluster uint64
	// Ready is true while the metadata plane has a leader and this node has caught up with it.
	Ready bool
	// CaughtUp is true once this process has heard from a majority. Until then Topics may lack
	// topics that exist.
	CaughtUp bool
	// Controller is the node that leads the metadata plane, or 0.
	Controller int
	Nodes      []Node
	Topics     []Topic
	// SnapshotsInstalled and Restarts count the state transfers that this process has
	// installed and the replicas that it has restarted after a failure.
	SnapshotsInstalled, Restarts uint64
	// TransferFailures counts the refused messages of state transfers, and the abandoned transfers.
	TransferFailures uint64
	// Space is that of the data directory's file system. Its Reserve is 0 if the size is unknown.
	Space replica.Space
	// Removal is the sum over all partitions and deleted topics.
	Removal engine.Removal
}

// Status returns this node's current view of the cluster.
func (b *Broker) Status() Status {
	plane, _ := b.plane.watch()
	ready, caughtUp := b.ready(plane), b.caughtUp.Load() // before the topics, which they vouch for
	topics := b.Topics()
	return Status{
		ID: b.cfg.ID, Cluster: b.identity.get().Cluster, Ready: ready, CaughtUp: caughtUp, Controller: plane.leader,
		Nodes: b.Nodes(), Topics: topics, SnapshotsInstalled: b.snapshots.Load(), Restarts: b.restarts.Load(),
		Space: b.reserve.Space(), Removal: b.deletions.total(topics), TransferFailures: b.transferFailures.Load(),
	}
}

// Nodes returns all nodes, sorted by ID.
func (b *Broker) Nodes() []Node {
	nodes := make([]Node, b.cfg.nodes())
	for i := range nodes {
		h, connected := b.peers.Peer(i + 1)
		if i+1 == b.cfg.ID {
			h, connected = b.hello(), true
		}
		nodes[i] = Node{ID: i + 1, HTTPAddr: h.HTTPAddr, KafkaAddr: h.KafkaAddr, Connected: connected, RefusesPlaces: h.From != 0 && !h.Places}
	}
	return nodes
}

// Topics returns all topics, sorted by name.
func (b *Broker) Topics() (topics []Topic) {
	if c := b.catalog.Load(); c != nil {
		for _, name := range slices.Sorted(maps.Keys(c.topics)) {
			topics = append(topics, b.describe(c.topics[name]))
		}
	}
	return topics
}

// Topic returns the named topic, and whether this node knows it.
func (b *Broker) Topic(name string) (Topic, bool) {
	t := b.catalog.Load().topic(name)
	if t == nil {
		return Topic{}, false
	}
	return b.describe(t), true
}

// Route holds the facts about a partition that are needed to submit a request to it, such as its
// purge design and its current incarnation.
type Route struct {
	Design      replica.Design
	CompactOnly bool
	Incarnation op.Incarnation
}

// Route looks up one partition of the named topic. Unlike Topic, it takes the same time however many
// partitions the topic has.
func (b *Broker) Route(name string, index int) (Route, bool) {
	p := b.catalog.Load().partition(name, index)
	if p == nil {
		return Route{}, false
	}
	return Route{p.topic.design, p.topic.compactOnly, p.numbering().incarnation(p.currentTarget().Incarnation)}, true
}

// EndOf returns the offset up to which a partition's log is still that of incarnation i. That is 0 for an
// incarnation of a deleted topic, and the highest offset for one that has not ended. Any node can answer. It
// returns false if the answer needs the local replica, and that has not caught up with the last incarnation.
func (b *Broker) EndOf(name string, index int, i op.Incarnation) (op.Offset, bool) {
	p := b.catalog.Load().partition(name, index)
	if p == nil {
		return 0, false
	}
	switch t, n := p.currentTarget(), p.running(); {
	case i >= t.Incarnation:
		return math.MaxInt64, true
	case i < t.First:
		return 0, true
	case n == nil || n.State().View.Incarnation != t.Incarnation:
		return 0, false
	default:
		return n.EndOf(i)
	}
}

func (b *Broker) describe(t *topic) Topic {
	out := Topic{
		Name: t.name, ID: uint32(t.id), Design: t.design, Policy: t.policy, CompactOnly: t.compactOnly,
		Partitions: make([]Partition, len(t.partitions)),
	}
	replicas := host.Members(b.cfg.nodes())
	for i, p := range t.partitions {
		out.Partitions[i] = p.status()
		out.Partitions[i].Replicas = replicas
	}
	return out
}

// status describes the partition as the local replica knows it, without the list of all replicas.
func (p *partition) status() Partition {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, v := p.node.Load(), p.last.View
	if n != nil {
		v = n.State().View
	}
	s := Partition{
		Index: p.index, Incarnation: p.target.Incarnation, State: Starting,
		Generation: v.Facts.Generation, Start: v.Facts.Start, End: v.Facts.End, Applied: v.Facts.Applied, Committed: v.Committed,
	}
	if first := p.target.First; first > 0 && v.Incarnation >= first {
		p.epoch = max(p.epoch, int32(min(p.target.Preceding(v.Incarnation), 1<<(31-termBits)-1))<<termBits|int32(min(v.Term, 1<<termBits-1)))
	}
	s.Epoch = p.epoch
	if n != nil && v.Incarnation == s.Incarnation {
		s.Leader = v.Leader
	}
	if n != nil {
		s.DiskFull, s.Removal = v.DiskFull, v.Removal
	}
	if n != nil && v.NoRoom != nil {
		s.NoRoom = v.NoRoom.Error()
	}
	if n != nil && v.Outage != nil {
		s.Outage = v.Outage.Error()
	}
	switch {
	case p.failure != nil:
		s.State, s.Error = Failed, p.failure.Error()
	case n != nil && v.Incarnation == s.Incarnation:
		s.State = p.stateOf(&v)
	}
	s.Founding = p.founding && s.State == Starting
	s.Incarnation = numberingOf(p.topic, &p.target).incarnation(s.Incarnation)
	return s
}

// stateOf returns the state of a running replica. The caller must hold p.mu.
func (p *partition) stateOf(v *replica.View) string {
	switch {
	case v.Sealed || p.restoring.Load():
		return Sealed
	case v.Copying:
		return Copying
	case v.Joining:
		return Joining
	case v.AwaitsRoom || v.Discarded && !v.Serving:
		p.founding, p.catchUp = false, catchUp{} // it has to reach the leader again
		return CatchingUp
	case v.Serving && (p.founding || p.catchUp.reached(v)):
		return Serving
	case v.Serving:
		return CatchingUp
	}
	return Starting
}
