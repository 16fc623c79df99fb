package crashpoints

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// situation is a scripted event that forces one kind of recovery, such as a snapshot transfer, so that
// faults can be injected into that recovery.
type situation struct {
	name       string
	needsPeers bool
	losesData  bool // it destroys a replica's data or ends an incarnation, so no fault may corrupt more
	keepsLogs  bool // it ends an incarnation, but every replica keeps its log
	policy     replica.Policy
	// resetRecordOnly limits it to the reset-record design, and retrySync selects that design's variant.
	resetRecordOnly, retrySync bool
	// begin runs before the script, and event between two of its steps. Both may be nil.
	begin, event func(*cluster)
}

var replicated = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}

var situations = []situation{
	{name: "steady"},
	{name: "shutdown", policy: replicated, losesData: true, event: (*cluster).shutDown},
	{name: "crash", event: (*cluster).crashAll},
	{name: "power loss", event: func(c *cluster) { c.stopAll(host.PowerLoss(nil)) }},
	{name: "power loss and a read", event: func(c *cluster) { c.cutPower(); c.client.readAll() }},
	{name: "full disks", event: (*cluster).fillDisks},
	{name: "a follower returns", needsPeers: true, begin: (*cluster).isolateFollower, event: (*cluster).reconnect},
	{name: "a deposed leader returns", needsPeers: true, begin: (*cluster).deposeLeader, event: (*cluster).reconnect},
	{name: "a follower has room again", needsPeers: true, begin: (*cluster).fillFollower, event: func(c *cluster) { c.freeSpace() }},
	{name: "replaced disk", needsPeers: true, losesData: true, event: func(c *cluster) { c.replaceDisk(c.follower()) }},
	{name: "rebuild", needsPeers: true, losesData: true, event: (*cluster).rebuild},
	{name: "a stale join removes a learner", needsPeers: true, losesData: true, event: (*cluster).displaceLearner},
	{name: "seal", losesData: true, keepsLogs: true, event: (*cluster).seal},
	{name: "power loss without fsyncs", policy: replicated, losesData: true, event: (*cluster).cutPower},
	{name: "a corrupt member record after a seal", needsPeers: true, losesData: true, event: (*cluster).corruptSealed},
	{name: "the chosen log is lost", needsPeers: true, losesData: true, event: (*cluster).loseBase},
	{
		name: "a follower returns in a later incarnation", needsPeers: true, losesData: true,
		begin: func(c *cluster) { c.seal(); c.awaitIdle(false); c.isolateFollower() }, event: (*cluster).reconnect,
	},
	{name: "rebuild in a later incarnation", needsPeers: true, losesData: true, event: func(c *cluster) { c.seal(); c.awaitIdle(false); c.rebuild() }},
	{name: "two power losses without fsyncs", policy: replicated, losesData: true, event: func(c *cluster) { c.cutPower(); c.awaitIdle(false); c.cutPower() }},
}

// follower returns the last machine that does not lead the partition.
func (c *cluster) follower() *machine {
	if m := c.machines[len(c.machines)-1]; m != c.leader() {
		return m
	}
	return c.machines[0]
}

// healAndAwaitIdle ends the lasting faults and waits until the cluster is idle. It precedes an event that
// the group tolerates only if all its machines are healthy.
func (c *cluster) healAndAwaitIdle() {
	for c.heal(); c.err == nil; {
		c.awaitIdle(false)
		if !c.heal() { // another fault may be injected during the wait
			return
		}
	}
}

func (c *cluster) stopAll(f host.Failure) {
	for _, m := range c.machines {
		m.stop(f)
	}
}

func (c *cluster) crashAll() { c.stopAll(host.ProcessCrash()) }

func (c *cluster) cutPower() { c.stopAll(host.PowerLoss(nil)) }

// shutDown stops all machines cleanly, and then cuts their power.
func (c *cluster) shutDown() {
	for _, m := range c.machines {
		if !m.Up() {
			m.stop(host.PowerLoss(nil))
		} else if was := m.unclean; m.keepsRunning(m.Replica.Close()) {
			m.stop(host.PowerLoss(nil))
			m.unclean = was
		}
	}
}

func (c *cluster) fillDisks() {
	for _, m := range c.machines {
		m.diskFull = true
	}
}

// fillFollower fills the disk of a follower, and lets a heartbeat tell the leader.
func (c *cluster) fillFollower() {
	c.follower().diskFull = true
	for range heartbeatTicks + 1 {
		c.tick()
	}
}

func (c *cluster) isolateFollower() {
	c.healAndAwaitIdle()
	c.follower().isolated = true
}

// deposeLeader isolates the leader with entries that no other replica has. They fill several journal
// files, and are overwritten when it returns.
func (c *cluster) deposeLeader() {
	c.healAndAwaitIdle()
	if c.err != nil {
		return
	}
	m := c.leader()
	m.isolated = true
	for i := 0; i < 3 && m.Up(); i++ {
		m.step(replica.Input{Request: &replica.Request{Op: &op.Request{Kind: op.Append, Payloads: []op.Payload{"a message that is never committed"}}}})
		c.drain()
	}
}

func (c *cluster) reconnect() {
	for _, m := range c.machines {
		m.isolated = false
	}
}

func (c *cluster) replaceDisk(m *machine) {
	m.stop(host.PowerLoss(nil))
	m.Disk, m.wiped = crashfs.New(), true
}

// rebuild makes a follower discard its data and rejoin, as an operator's rebuild request does.
func (c *cluster) rebuild() {
	c.healAndAwaitIdle()
	m := c.follower()
	m.stop(host.ProcessCrash())
	m.wiped, m.corruption = true, fmt.Errorf("%w: an operator asked to rebuild the replica", corrupt.ErrCorrupt)
}

// displaceLearner replaces a disk, and rewrites the second Join request of the new member to look like a
// delayed Join of an earlier member on that machine. The leader then removes the new member.
func (c *cluster) displaceLearner() {
	m := c.follower()
	c.replaceDisk(m)
	var joins [2]int // of the replica, and of the metadata plane
	stale := func(group int, member *uint64) {
		if *member != 0 {
			joins[group]++
			if (joins[group]-1)/(len(c.machines)-1) == 1 {
				*member = 1<<8 | uint64(m.ID)
			}
		}
	}
	c.filter = func(p packet) bool {
		switch {
		case p.from != m.ID:
		case p.plane != nil:
			stale(1, &p.plane.Join)
		default:
			stale(0, &p.replica.Join)
		}
		return true
	}
}

func (c *cluster) seal() {
	c.client.command(meta.Request{Kind: meta.SealPartition, Incarnation: max(c.lineage.Begun, c.lineage.Ended+1)})
}

// corruptSealed corrupts the member record of a sealed replica, which must then report its log without
// knowing which data directory was active.
func (c *cluster) corruptSealed() {
	c.healAndAwaitIdle()
	m, late := c.leader(), c.follower() // no log is chosen until the late machine reports
	late.isolated = true
	c.seal()
	c.await(func() string {
		if m.Up() && m.Replica.View().Sealed {
			return ""
		}
		return "the leader is not sealed"
	})
	if c.err == nil {
		m.stop(host.PowerLoss(nil))
		m.corrupted = true
		c.fail(m.Disk.Rot(host.Dir(0, 1)+"/member", flippedByte, 1))
	}
	c.reconnect()
}

// loseBase seals the partition, and replaces the disk whose log the next incarnation is to start from,
// before any other machine has copied that log.
func (c *cluster) loseBase() {
	c.healAndAwaitIdle()
	c.filter = func(p packet) bool { return p.replica == nil || p.replica.Base == nil }
	c.seal()
	source := 0
	c.await(func() string {
		if m := c.planeLeader(); m != nil && m.planned().Incarnation > 1 {
			source = m.planned().Source.Machine
			return ""
		}
		return "no log is chosen"
	})
	if c.err == nil {
		c.replaceDisk(c.machine(source))
	}
	c.filter = nil
}
