package scenario

import (
	"math/rand/v2"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/history"
	"purgelab/linearizability/invariant"
	"purgelab/model/op"
)

const (
	tickMillis    = 10
	restTicks     = 15 // in which everybody hears of what was committed
	patienceTicks = 600
	drainLimit    = 2000 // more work than that at one instant has no end
)

// world is one partition of a cluster, with its replicas and what is asked of it.
// Nothing in it is drawn.
type world struct {
	*cluster
	id    op.Partition // in files
	nodes []*node      // by id, from 1
	queue []replica.Message
	turn  int // who worked last

	intents   []replica.Intent
	clients   []*client
	calls     []*call      // not answered
	shard     op.Partition // in histories: another one when it is created again, and when its op numbers begin anew
	deleted   bool
	committed op.Number
	incarnations
}

// cluster is what the partitions have in common.
type cluster struct {
	s       *Scenario
	design  replica.Design
	policy  replica.Policy
	defects defect.Set
	plane   *host.Plane // nil: no replica loses its memory

	all       []*world
	cut       [][]bool // from, to
	now       int64
	boots     uint64
	token     uint64
	processes int
	shards    op.Partition // given out

	rec      history.Recorder
	trace    []observe.Event
	place    int // of the last answer in the history
	watch    *invariant.Checker
	restless bool // some work had no end

	fired map[int]bool // by line: the fault armed there hit a disk call
}

// machine is shared by the replicas of all partitions on it.
type machine struct {
	host.Machine
	rules []armedRule
	armed host.Failure // happens when the disk's trigger fires
	up    bool
	downs int
}

// node is the replica of a partition on a machine.
type node struct {
	*machine
	member *replica.Replica // nil: down
	work   bool
	ended  error // why the replica stopped by itself

	// Of which incarnation it is, from whose op numbers to those of the line it is
	// that many.
	incarnation     op.Incarnation
	shift           op.Number
	sealed, copying bool
	stood           *meta.Standing // as the plane was told
	members         int            // how many members it has been, after the first one
}

// newWorld gives the first partition of a new cluster.
func newWorld(s *Scenario, way Way, defects defect.Set) *world {
	d := way.Design
	c := &cluster{s: s, design: d, policy: way.Policy, defects: defects, fired: map[int]bool{}}
	c.watch = way.checker(s.Replicas, s.Partitions+len(s.Steps), len(s.clients)+1, !s.damages && !s.replaces)
	if s.forgetful(way) {
		var err error
		c.plane, err = host.NewPlane(s.Replicas, s.Partitions, host.HeartbeatTicks, defects, func(id int) *rand.Rand { return longestTimer(uint64(id)) })
		must(err)
	}
	c.cut = make([][]bool, s.Replicas+1)
	for i := range c.cut {
		c.cut[i] = make([]bool, s.Replicas+1)
	}
	machines := make([]*machine, s.Replicas+1)
	for id := 1; id <= s.Replicas; id++ {
		machines[id] = &machine{Machine: host.NewMachine(id, faultfs.NewSet())}
	}
	for p := range s.Partitions {
		w := &world{cluster: c, id: op.Partition(p), nodes: make([]*node, s.Replicas+1)}
		w.shard = w.newShard()
		w.latest, w.began = 1, 1
		c.all = append(c.all, w)
		for i := range len(s.clients) + 1 {
			w.clients = append(w.clients, &client{index: i, process: c.processes})
			c.processes++
		}
		for id := 1; id <= s.Replicas; id++ {
			w.nodes[id] = &node{machine: machines[id]}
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

// recreate deletes the partition and creates it again under its name.
func (w *world) recreate() {
	w.shard = w.newShard()
	w.latest++
	w.deleted = false
	w.queue, w.intents, w.committed = nil, nil, 0
	for _, c := range w.clients {
		c.session = 0
	}
	for _, n := range w.nodes[1:] {
		n.member, n.work = nil, false
		n.Disk.Arm(nil)
		if n.up {
			w.boot(n)
		}
	}
}

// remove deletes the partition.
func (w *world) remove() {
	w.deleted = true
	w.queue = nil
	for _, n := range w.nodes[1:] {
		n.member, n.work = nil, false
	}
}

// longestTimer makes every election timeout the longest one.
func longestTimer(boot uint64) *rand.Rand { return host.FixedTimer(0xfff, boot) }

func (w *world) boot(n *node) {
	w.boots++
	n.up, n.Off = true, false
	was := n.incarnation
	n.incarnation = w.present(n)
	n.member, n.stood, n.sealed = nil, nil, false
	if n.incarnation != was {
		must(n.Format("scenario", w.id, n.incarnation))
	}
	c := n.Config(w.id, n.incarnation, replica.Config{
		Members: host.Members(w.s.Replicas), Design: w.design, Variants: w.s.Variants, Policy: w.policy, Defects: w.defects,
		Sessions: 64, CheckpointOps: w.s.Checkpoint, SegmentBytes: w.s.Segment, JournalBytes: w.s.Journal, Compact: replica.Compaction{Ops: w.s.Compact},
		Rand: longestTimer(w.boots), Sink: sink{w, n.ID, w.shard},
	})
	must(host.MakeDir(n.Disk.FS(), "scenario", c.Dir)) // a replaced disk has none
	if w.plane != nil {
		c.Base = host.Base(w.decided(n))
	}
	r, err := replica.Open(c)
	if err != nil {
		w.stopped(n, err)
		return
	}
	n.member, n.work, n.ended = r, true, nil
	if w.ran(n); n.member != nil && len(w.intents) > 0 {
		w.step(n, replica.Input{Intents: w.intents})
	}
}

// present is the incarnation that a machine is to run, as far as it knows.
func (w *world) present(n *node) op.Incarnation {
	if w.plane == nil {
		return w.latest
	}
	return w.decided(n).Incarnation
}

// sink is what a replica tells to those who watch.
type sink struct {
	w     *world
	id    int
	shard op.Partition
}

func (s sink) Observe(e observe.Event) {
	e.Time, e.Replica, e.Partition = s.w.now, s.id, s.shard
	switch e.Action {
	case "Commit":
		s.w.committed = max(s.w.committed, e.Op)
	case "NewIncarnation":
		s.w.beginning(&e)
	case "Rejoin":
		s.w.nodes[s.id].members++
	}
	s.w.trace = append(s.w.trace, e)
	s.w.watch.Observe(e)
}

// step gives one input to a replica and spreads what comes out.
func (w *world) step(n *node, in replica.Input) {
	if n.member == nil {
		return
	}
	in.Now = w.now
	out, err := n.member.Step(in)
	if err != nil {
		w.stopped(n, err)
		return
	}
	for _, m := range out.Messages {
		if index, ok := host.Acknowledges(m.Raft); ok {
			w.watch.Acknowledged(n.ID, w.shard, index+n.shift)
		}
		w.queue = append(w.queue, m)
	}
	n.work = out.Work
	if n.copying {
		w.ran(n)
	}
	if w.s.Replicas == 1 && n.member != nil {
		w.watch.Acknowledged(1, w.shard, n.member.View().Committed)
	}
	for i := range out.Answers {
		w.answered(n, &out.Answers[i])
	}
	if n.member != nil {
		w.watch.Stepped(w.now, n.ID, w.shard, n.member)
	}
}
