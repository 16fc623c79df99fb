package scenario

import (
	"math/rand/v2"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/succession"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
)

const (
	tickMillis    = 10
	restTicks     = 15 // enough for every replica to learn of a commit
	patienceTicks = 600
	drainLimit    = 2000 // more steps than this at one instant are a livelock
)

// cluster is the state that the partitions of a scenario share.
type cluster struct {
	*host.Cluster[*replica.Replica] // its Plane is nil unless replicas can lose writes

	s       *Scenario
	design  replica.Design
	policy  replica.Policy
	defects defect.Set

	all       []*partition
	now       int64
	boots     uint64
	token     uint64
	processes int
	shards    op.Partition // partition numbers used in the history so far

	rec      history.Recorder
	trace    []observe.Event
	place    int // index of the last reply in the history
	watch    *invariant.Checker
	livelock bool

	fired map[int]bool // by line: the fault armed there hit a disk call
}

// A partition holds the replicas and clients of one partition.
type partition struct {
	*cluster
	*host.Group[*replica.Replica]
	nodes []*node // by ID, from 1

	intents []replica.Intent
	clients []*client
	calls   []*call // not yet answered
	// shard is the partition's number in the history. It changes when the partition is
	// recreated or its op numbers restart.
	shard     op.Partition
	deleted   bool
	committed op.Number

	host.Lineage
	latest     op.Incarnation
	succession succession.Recorder
	forced     bool // an operator has forced an incarnation
}

// machine is the state that the replicas on one machine share.
type machine struct {
	rules []armedRule
	armed host.Failure // happens when the disk's trigger fires
	up    bool
	downs int
	// uninformed is set while no purge intent reaches the machine.
	uninformed bool
	// calls counts the disk calls since the step "trials", and is 0 before it.
	calls int
}

// node is the replica of a partition on a machine.
type node struct {
	*host.Node[*replica.Replica]
	*machine
	ended   error // why the replica stopped by itself
	rejoins int
	tried   int // the value of calls at the last trial recovery
}

// newCluster boots a cluster and returns its first partition.
func newCluster(s *Scenario, way Way, defects defect.Set) *partition {
	c := &cluster{
		Cluster: host.NewCluster(s.Replicas, "scenario", replica.Open),
		s:       s, design: way.Design, policy: way.Policy, defects: defects, fired: map[int]bool{},
	}
	c.watch = way.checker(s.Replicas, s.Partitions+len(s.Steps), len(s.clients)+1, !s.damages && !s.replaces)
	c.watch.Variants(s.Variants)
	if s.mayLoseWrites(way) {
		var err error
		c.Plane, err = host.NewPlane(s.Replicas, s.Partitions, host.HeartbeatTicks, defects, func(id int) *rand.Rand { return longestTimer(uint64(id)) })
		must(err)
	}
	for _, m := range c.Machines[1:] {
		m.Faults = faultfs.NewSet()
	}
	machines := make([]machine, s.Replicas+1)
	for p := range s.Partitions {
		w := &partition{cluster: c, nodes: make([]*node, s.Replicas+1), shard: c.newShard(), latest: 1}
		w.Group = c.AddGroup(op.Partition(p), host.Driver{
			Config: w.config,
			Step:   func(id int, in replica.Input) error { w.step(w.nodes[id], in); return nil },
		})
		w.Begun = 1
		c.all = append(c.all, w)
		for i := range len(s.clients) + 1 {
			w.clients = append(w.clients, &client{index: i, process: c.processes})
			c.processes++
		}
		for id := 1; id <= s.Replicas; id++ {
			w.nodes[id] = &node{Node: w.Nodes[id], machine: &machines[id]}
			w.boot(w.nodes[id])
		}
	}
	return c.all[0]
}

func (c *cluster) newShard() op.Partition {
	c.shards++
	return c.shards - 1
}

// must panics on an error from a step in which no fault is injected.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// recreate deletes the partition and creates it again under the same name.
func (w *partition) recreate() {
	w.shard = w.newShard()
	w.latest++
	w.deleted = false
	w.Queue, w.intents, w.committed = nil, nil, 0
	for _, c := range w.clients {
		c.session = 0
	}
	for _, n := range w.nodes[1:] {
		n.Stop()
		n.Disk.Arm(nil)
		if n.up {
			w.boot(n)
		}
	}
}

// remove deletes the partition.
func (w *partition) remove() {
	w.deleted = true
	w.Queue = nil
	for _, n := range w.nodes[1:] {
		n.Stop()
	}
}

// longestTimer returns a random source that makes every election timeout as long as possible.
func longestTimer(boot uint64) *rand.Rand { return host.FixedTimer(0xfff, boot) }

// boot opens a replica, in the latest incarnation (lifetime) of the partition that its machine
// knows of.
func (w *partition) boot(n *node) {
	w.boots++
	n.up, n.Off = true, false
	incarnation := w.latest
	if w.Plane != nil {
		incarnation = w.Planned(n.ID).Incarnation
	}
	if err := n.Boot(incarnation); err != nil {
		w.stopped(n, err)
		return
	}
	n.ended = nil
	w.started(n)
	if len(w.intents) > 0 && !n.uninformed {
		w.step(n, replica.Input{Intents: w.intents})
	}
}

// heal restores all links, and delivers the purge intents that were withheld.
func (c *cluster) heal() {
	c.Heal()
	for _, w := range c.all {
		for _, n := range w.nodes[1:] {
			if n.uninformed && len(w.intents) > 0 {
				w.step(n, replica.Input{Intents: w.intents})
			}
		}
	}
	for _, n := range c.all[0].nodes[1:] {
		n.uninformed = false
	}
}

func (w *partition) config(id int) replica.Config {
	c := w.Nodes[id].Config(replica.Config{
		Design: w.design, Variants: w.s.Variants, Policy: w.policy, Defects: w.defects,
		Sessions: 64, CheckpointOps: w.s.Checkpoint, SegmentBytes: w.s.Segment, JournalBytes: w.s.Journal, Compact: replica.Compaction{Ops: w.s.Compact},
		BookmarkSlack: w.s.Slack, Rand: longestTimer(w.boots), Sink: sink{w, id, w.shard},
	})
	if w.Plane != nil {
		c.Base = host.Base(w.Planned(id))
	}
	return c
}

// sink passes the events of one replica to the trace and the invariant checker.
type sink struct {
	w     *partition
	id    int
	shard op.Partition
}

func (s sink) Observe(e observe.Event) {
	e.Time, e.Replica, e.Partition = s.w.now, s.id, s.shard
	switch e.Action {
	case observe.Commit:
		s.w.committed = max(s.w.committed, e.Op)
	case observe.NewIncarnation:
		if s.w.Begin(&e) {
			s.w.committed = e.Op
			s.w.succession.Begin(&s.w.rec, s.w.now, s.shard, host.IncarnationReply(&e))
		}
	case observe.Rejoin:
		s.w.nodes[s.id].rejoins++
	}
	s.w.trace = append(s.w.trace, e)
	s.w.watch.Observe(e)
}

// step gives one input to a replica, if it is up, and routes its output.
func (w *partition) step(n *node, in replica.Input) {
	if n.Replica == nil {
		return
	}
	in.Now = w.now
	out, err := n.Step(in)
	if err != nil {
		w.stopped(n, err)
		return
	}
	for _, m := range out.Messages {
		if index, ok := host.Acknowledges(m.Raft); ok {
			w.watch.Acknowledged(n.ID, w.shard, index+n.Shift)
		}
		w.Queue = append(w.Queue, m)
	}
	if n.Copying {
		w.started(n)
	}
	if w.s.Replicas == 1 && n.Replica != nil {
		w.watch.Acknowledged(1, w.shard, n.Replica.View().Committed)
	}
	for i := range out.Answers {
		w.answered(n, &out.Answers[i])
	}
	if n.Replica != nil {
		w.watch.Stepped(w.now, n.ID, w.shard, n.Replica)
	}
	w.tryRecovery(n)
}
