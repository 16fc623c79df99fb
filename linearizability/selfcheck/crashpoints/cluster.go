package crashpoints

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/vfs/faultfs"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/succession"
	"purgelab/linearizability/run/invariant"
	"purgelab/model/op"
)

const (
	tickMillis = 10
	// drainLimit is the number of steps at one instant that count as a livelock.
	drainLimit = 20_000
)

// cluster runs one test case. Time advances only by ticks. Messages arrive at once and in order. An fsync
// completes only when no other work is left, so that it overlaps with as much work as possible.
type cluster struct {
	*setup
	o               *Options
	hosts           *host.Cluster[*replica.Replica]
	machines        []*machine
	network         []packet
	ticks           int
	noQuorumTicks   int // ticks for which a lasting fault has prevented a quorum
	checkpointDueAt int // the tick by which the checkpoint after the last deletion has begun
	client          client
	// filter, if not nil, sees each message, and reports whether it is delivered.
	filter func(packet) bool

	points     []*Point // the faults, in order
	injected   int      // how many of them have been injected
	calls      int
	newFault   bool // a fault was injected since the client sent its last request
	inspecting bool
	recorder

	history    history.Recorder
	succession succession.Recorder
	lineage    host.Lineage
	partition  op.Partition // the number of the partition in the history and the invariants; see restartOpNumbers
	invariants *invariant.Checker
	err        error // the first failure found by the harness itself, not by a checker
}

// packet is a message of a replica or of the metadata plane.
type packet struct {
	from, to int
	replica  *replica.Message
	plane    *meta.Message
}

func newCluster(o *Options, s *setup, points []*Point) *cluster {
	c := &cluster{setup: s, o: o, points: points, hosts: host.NewCluster(s.replicas, "mkdir", replica.Open), invariants: invariant.New(s.replicas, s.maxPartitions(), 1)}
	c.client.cluster, c.lineage.Begun = c, 1
	c.invariants.Design(s.design)
	c.invariants.Variants(o.Variants)
	c.invariants.Policy(s.situation.policy)
	group := c.hosts.AddGroup(0, host.Driver{
		Config: func(id int) replica.Config {
			m := c.machine(id)
			config := m.config(m.interceptedFS(), m.overflow)
			config.Sink, config.Damaged = m, m.corruption
			return config
		},
		Step: func(id int, in replica.Input) error { c.machine(id).step(in); return nil },
	})
	for _, node := range group.Nodes[1:] {
		m := &machine{Node: node, cluster: c}
		if m.Faults = faultfs.NewSet(); s.profile.store {
			m.store = &memstore.Store{Inject: m.interceptStore}
		}
		c.machines = append(c.machines, m)
	}
	for _, m := range c.machines {
		c.fail(host.MakeDir(m.Disk.FS(), "mkdir", metaDir))
		if m.formatted = !s.rare; m.formatted {
			c.fail(meta.Format(m.planeConfig(m.Disk.FS())))
		}
		c.fail(m.Prepare(1))
	}
	return c
}

func (c *cluster) machine(id int) *machine { return c.machines[id-1] }

func (c *cluster) now() int64 { return int64(c.ticks) * tickMillis }

// fail ends the case with err, unless that is nil.
func (c *cluster) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

func (c *cluster) failf(format string, args ...any) { c.fail(fmt.Errorf(format, args...)) }

// tick advances all clocks, and runs the machines until they have no more work.
func (c *cluster) tick() {
	c.ticks++
	for _, m := range c.machines {
		m.tick()
	}
	c.drain()
}

func (c *cluster) drain() {
	for steps := 0; c.err == nil && c.stepOnce(); steps++ {
		if steps == drainLimit {
			c.fail(host.ErrLivelock)
		}
	}
}

// stepOnce delivers a message, or else runs background work, or else completes a store call or an fsync.
// A delayed store call that is due precedes all of these. It reports whether there was anything to do.
func (c *cluster) stepOnce() bool {
	if slices.ContainsFunc(c.machines, (*machine).returnHeldCall) {
		return true
	}
	if len(c.network) > 0 {
		p := c.network[0]
		c.network = c.network[1:]
		c.deliver(p)
		return true
	}
	worked := false
	for _, m := range c.machines {
		if m.planeBusy {
			worked = true
			m.stepPlane(meta.Input{Work: true})
		}
		if limit := c.profile.workPerTick; m.Busy && (limit == 0 || m.worked < limit) {
			worked = true
			m.worked++
			m.step(replica.Input{Work: true})
		}
	}
	for _, m := range c.machines {
		switch {
		case worked:
		case len(m.calls) > 0 && m.calls[0].due <= c.ticks:
			call := m.calls[0].Call
			m.calls, worked = m.calls[1:], true
			call.Run(context.Background())
			if m.keepsRunning(nil) {
				m.step(replica.Input{Call: call})
			}
		case m.sync != nil:
			sync := m.sync
			m.sync, worked = nil, true
			if err := sync(); m.keepsRunning(nil) {
				m.step(replica.Input{Sync: &replica.SyncResult{Err: err}})
			}
		}
	}
	return worked
}

func (c *cluster) deliver(p packet) {
	from, to := c.machine(p.from), c.machine(p.to)
	switch {
	case to.cutOff():
		to.delay(p)
	case from.cutOff() || from.losesAck(p) || to.plane == nil || c.filter != nil && !c.filter(p):
	case p.plane != nil:
		to.stepPlane(meta.Input{Message: p.plane})
	case to.Up():
		to.step(replica.Input{Message: p.replica})
	}
}

// leader returns the machine that leads the partition in the latest term, or nil. It ignores isolated
// machines, which clients do not reach either.
func (c *cluster) leader() *machine {
	id := host.Leader(len(c.machines), func(id int) (v replica.View) {
		if m := c.machine(id); m.Up() && !m.cutOff() {
			v = m.Replica.View()
		}
		return v
	})
	if id == 0 {
		return nil
	}
	return c.machine(id)
}

// planeLeader is like leader, for the metadata plane.
func (c *cluster) planeLeader() (leader *machine) {
	for _, m := range c.machines {
		if m.plane == nil || m.cutOff() {
			continue
		}
		if v := m.plane.View(); v.Role == consensus.Leader && (leader == nil || v.Term > leader.plane.View().Term) {
			leader = m
		}
	}
	return leader
}

// recordEnds records in the history the incarnations that have newly ended.
func (c *cluster) recordEnds(p *meta.Partition) {
	for ended := range c.lineage.NewlyEnded(p) {
		c.succession.End(&c.history, c.now(), 0, ended, host.MayLose(c.situation.policy))
	}
}
