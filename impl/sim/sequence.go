package sim

import (
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Under a replicated policy, reset-record does not keep its journal across a power loss. When
// all machines are off at once, op numbers restart in the same directories and incarnation,
// and only the purge records survive. Clients and histories treat what follows as a new shard.
// Messages in flight are lost.
//
// Such a run must not power off only some machines, because the design does not handle that.

// Sequences is an optional interface of a workload or a checker. SequenceLost tells it that a power
// loss of all machines has erased a partition's Raft log, so that log indexes start over. The
// simulator then tracks the partition under a new ID, and passes both the old and the new one. recorded has
// the generation of the last purge on each readable disk. The checker is told before the workload.
type Sequences interface {
	SequenceLost(at int64, from, to op.Partition, recorded ...op.Generation)
}

// volatile reports whether the run's design and durability policy lose the Raft log when all
// machines lose power, so that op numbers restart.
func (o *Options) volatile() bool { return host.Volatile(o.Design, o.Policy) }

// powerOff cuts the power of a machine whose process has already crashed. It returns false, and does
// nothing, if the process is running or the power is already off.
func (c *Cluster) powerOff(m *machine) bool {
	if m.up || m.Off {
		return false
	}
	m.Crash(host.RandomPowerLoss(c.powerRand))
	return true
}

// checkAllOff erases every partition's Raft log if all machines are without power. Log indexes then
// start over. It does nothing if the simulated design keeps that log across a power loss.
func (c *Cluster) checkAllOff() {
	if !c.o.volatile() {
		return
	}
	for id := 1; id <= c.o.Replicas; id++ {
		if !c.machines[id].Off {
			return
		}
	}
	for _, h := range c.shards.known() {
		c.beginSequence(h)
	}
}

func (c *Cluster) beginSequence(h int) {
	to := c.o.creatable() + c.shards.sequences
	if to >= len(c.shards.list) {
		panic(fmt.Sprintf("sim: more cluster-wide power losses than Options.Losses allows (%d)", c.o.Losses))
	}
	c.shards.sequences++
	c.Effects.Sequences++
	c.shards.list[to] = c.shards.list[h]
	c.shards.after[h] = to
	var recorded []op.Generation
	for id := 1; id <= c.o.Replicas; id++ {
		m := &c.machines[id]
		c.trace.of[id][h].Observe(observe.Event{Action: observe.BeginSequence})
		m.members[h].exists = false
		at := c.shards.list[h]
		n, err := m.PurgedTo(at.partition, at.incarnation)
		if err == nil { // otherwise the replica will refuse to boot
			recorded = append(recorded, n)
		}
	}
	c.trace.noteIntent(1, to, c.trace.intended[h]) // the plane's intents survive
	for _, who := range []any{c.o.Watch, c.script} {
		if s, ok := who.(Sequences); ok {
			s.SequenceLost(c.now/Millisecond, op.Partition(h), op.Partition(to), recorded...)
		}
	}
	if s, ok := c.script.(Mover); ok {
		s.Moved(op.Partition(h), op.Partition(to), c.shards.list[h].incarnation)
	}
	c.Clients.GiveUp(h)
}
