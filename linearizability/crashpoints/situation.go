package crashpoints

import (
	"fmt"

	"purgelab/impl/corrupt"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// situation is what happens to a cluster beside the script and the faults. Each starts one kind of
// recovery, in which the faults can then strike.
type situation struct {
	name    string
	group   bool // it needs three replicas
	damages bool // it takes a replica's data or ends an incarnation, so no fault may take more
	intact  bool // but every replica keeps its data
	policy  replica.Policy
	// resets limits it to the reset-record design, and retrySync selects that design's variant.
	resets, retrySync bool
	// begin runs before the script, and event between two of its steps. Both may be nil.
	begin, event func(*cluster)
}

var replicated = replica.Policy{Messages: replica.Replicated, Bookmarks: replica.Replicated}

var situations = []situation{
	{name: "steady"},
	{name: "shutdown", policy: replicated, damages: true, event: (*cluster).shutDown},
	{name: "crash", event: (*cluster).crashAll},
	{name: "power loss", event: func(c *cluster) { c.stopAll(host.PowerLoss(nil)) }},
	{name: "power loss and a read", event: func(c *cluster) { c.blackOut(); c.client.readAll() }},
	{name: "full disks", event: (*cluster).fillDisks},
	{name: "a follower returns", group: true, begin: (*cluster).isolateFollower, event: (*cluster).reconnect},
	{name: "a deposed leader returns", group: true, begin: (*cluster).deposeLeader, event: (*cluster).reconnect},
	{name: "a follower has room again", group: true, begin: (*cluster).fillFollower, event: func(c *cluster) { c.free() }},
	{name: "replaced disk", group: true, damages: true, event: func(c *cluster) { c.replaceDisk(c.follower()) }},
	{name: "rebuild", group: true, damages: true, event: (*cluster).rebuild},
	{name: "a stale join removes a learner", group: true, damages: true, event: (*cluster).displaceLearner},
	{name: "seal", damages: true, intact: true, event: (*cluster).seal},
	{name: "power loss without fsyncs", policy: replicated, damages: true, event: (*cluster).blackOut},
	{name: "a corrupt member record after a seal", group: true, damages: true, event: (*cluster).corruptSealed},
	{name: "the chosen log is lost", group: true, damages: true, event: (*cluster).loseBase},
	{
		name: "a follower returns in a later incarnation", group: true, damages: true,
		begin: func(c *cluster) { c.seal(); c.rest(false); c.isolateFollower() }, event: (*cluster).reconnect,
	},
	{name: "rebuild in a later incarnation", group: true, damages: true, event: func(c *cluster) { c.seal(); c.rest(false); c.rebuild() }},
	{name: "two power losses without fsyncs", policy: replicated, damages: true, event: func(c *cluster) { c.blackOut(); c.rest(false); c.blackOut() }},
}

// follower returns the last machine that does not lead the partition.
func (c *cluster) follower() *machine {
	if m := c.machines[len(c.machines)-1]; m != c.leader() {
		return m
	}
	return c.machines[0]
}

// calm ends the lasting faults and waits for rest, before an event that the group can afford only then.
func (c *cluster) calm() {
	for c.heal(); c.broken == nil; {
		if c.rest(false); !c.heal() { // a fault may strike meanwhile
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

func (c *cluster) blackOut() { c.stopAll(host.PowerLoss(nil)) }

// shutDown stops all machines cleanly, and then cuts their power.
func (c *cluster) shutDown() {
	for _, m := range c.machines {
		if !m.Up() {
			m.stop(host.PowerLoss(nil))
		} else if was := m.unclean; m.survived(m.Replica.Close()) {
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
	c.calm()
	c.follower().isolated = true
}

// deposeLeader isolates the leader with entries that no other replica has. They fill several journal
// files, and are overwritten when it returns.
func (c *cluster) deposeLeader() {
	if c.calm(); c.broken != nil {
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
	m.Disk, m.lost = crashfs.New(), true
}

// rebuild does what an operator's request of that name does.
func (c *cluster) rebuild() {
	c.calm()
	m := c.follower()
	m.stop(host.ProcessCrash())
	m.lost, m.corruption = true, fmt.Errorf("%w: an operator asked to rebuild the replica", corrupt.ErrCorrupt)
}

// displaceLearner replaces a disk. When each new member asks to join for the second time, the leader
// instead gets a delayed Join of an earlier member of that machine, and removes the new one.
func (c *cluster) displaceLearner() {
	m := c.follower()
	c.replaceDisk(m)
	var joins [2]int // of the replica, and of the metadata plane
	stale := func(group int, member *uint64) {
		if *member != 0 {
			if joins[group]++; (joins[group]-1)/(len(c.machines)-1) == 1 {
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

// corruptSealed makes a machine report its log without knowing which data directory it has used.
func (c *cluster) corruptSealed() {
	c.calm()
	m, late := c.leader(), c.follower() // no log is chosen until the late machine reports
	late.isolated = true
	c.seal()
	c.await(func() string {
		if m.Up() && m.Replica.View().Sealed {
			return ""
		}
		return "the leader is not sealed"
	})
	if c.broken == nil {
		m.stop(host.PowerLoss(nil))
		m.damaged = true
		c.fail(m.Disk.Rot(host.Dir(0, 1)+"/member", flippedByte, 1))
	}
	c.reconnect()
}

// loseBase seals the partition, and replaces the disk whose log is chosen before any other has a copy.
func (c *cluster) loseBase() {
	c.calm()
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
	if c.broken == nil {
		c.replaceDisk(c.machine(source))
	}
	c.filter = nil
}
