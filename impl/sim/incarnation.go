package sim

import (
	"errors"
	"fmt"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// When a majority of a partition's replicas may have lost writes, the partition continues in
// a new incarnation. It remains the same shard, and clients learn the new incarnation from
// replies. A machine removes the old directory once it holds the new incarnation's base, the log
// from which that incarnation starts.

// Incarnations is an optional interface of a Script, the workload that drives the simulated
// clients. It tells the workload when one incarnation of a partition ends and the next begins.
type Incarnations interface {
	// Ending is called when an incarnation is sealed. lose is the data that may be lost.
	Ending(at int64, p op.Partition, lose op.Losses)
	// Began is called when the first replica starts the successor, with the reply to
	// op.NewIncarnation. Several calls of Ending may precede it.
	Began(at int64, p op.Partition, reply op.Reply)
}

// lineage tracks the incarnations of one partition, from its creation to its deletion.
type lineage struct {
	host.Lineage
	// sealed is the latest incarnation that the operator has asked to seal, and forced the latest
	// that the operator may end by force.
	sealed, forced op.Incarnation
	running        op.Incarnation // the latest incarnation that has begun, or 0 for the first
	acked          []acknowledgement
	commits        commits // see evidence.go
}

// acknowledgement is a replica's successful reply to a mutation, which a new incarnation may lose.
type acknowledgement struct {
	op     op.Number
	called int64 // a time before the op was proposed; 0 if the client has since moved on
}

// mayLoseWrites reports whether the run's durability policy lets replicas lose acknowledged writes.
func (c *Cluster) mayLoseWrites() bool { return c.o.Policy != (replica.Policy{}) }

// mayIncarnate reports whether, in this run, a partition can restart as a new incarnation.
func (c *Cluster) mayIncarnate() bool { return c.mayLoseWrites() || c.o.Repairs > 0 }

// runningShard returns the partition ID and the incarnation of the replica that machine m runs, or
// ran last, for the simulator's partition number h.
func (c *Cluster) runningShard(m *machine, h int) shard {
	at := c.shards[h]
	if i := m.members[h].Incarnation; i != 0 {
		at.incarnation = i
	}
	return at
}

// notifyEnded tells the client workload about each incarnation of a partition that has ended since
// the last call. h is the simulator's index of the partition, and p is its current metadata.
func (c *Cluster) notifyEnded(h int, p *meta.Partition) {
	for ended := range c.lines[h].NewlyEnded(p) {
		lose := host.MayLose(c.o.Policy)
		if ended == c.lines[h].forced {
			lose |= op.LosesSynced
		}
		if s, ok := c.script.(Incarnations); ok {
			s.Ending(c.now, op.Partition(h), lose)
		}
	}
}

// began runs when the first replica of partition h reports a new incarnation. It counts the
// acknowledged ops that were lost, and notifies the workload script.
func (c *Cluster) began(h int, e *observe.Event) {
	l := &c.lines[h]
	c.Effects.Incarnations++
	forced := l.forced > 0 && l.forced >= l.running
	l.running = op.Incarnation(e.Count)
	kept := l.acked[:0]
	for _, ack := range l.acked {
		if ack.op <= e.Op {
			kept = append(kept, ack)
		} else if !forced {
			c.checkLoss(h, e, ack)
		}
	}
	c.Effects.LostAcked += len(l.acked) - len(kept)
	l.acked = kept
	// A call that is still in progress cannot be required to see the ops that were lost.
	for i := range c.clients {
		if call := c.clients[i].call; call != nil && int(call.Request.Partition) == h {
			call.Asked = min(call.Asked, e.Op)
		}
	}
	if s, ok := c.script.(Incarnations); ok {
		s.Began(c.now, op.Partition(h), host.IncarnationReply(e))
	}
}

// checkLoss fails the run unless the injected faults explain why the new incarnation that e reports lacks an
// acknowledged op. A majority had written the op, so a majority must have lost power or a disk since then. What the
// replicas believe to have lost is no evidence.
func (c *Cluster) checkLoss(h int, e *observe.Event, ack acknowledgement) {
	affected := 0
	for id := 1; id <= c.o.Replicas; id++ {
		if m := &c.machines[id]; m.powerLostAt > ack.called || m.rotten {
			affected++
		}
	}
	if 2*affected <= c.o.Replicas {
		err := fmt.Errorf("incarnation %d lacks the acknowledged op %d, although only %d of %d machines have lost power or a disk since it was requested",
			e.Count, ack.op, affected, c.o.Replicas)
		c.report(Refusal{Replica: e.Replica, Partition: op.Partition(h), Err: err, check: lossWithoutFault, action: e.Action})
	}
}

// opened finishes a replica's startup: it shows the replica to the run's checker, and removes the
// files of earlier incarnations. It does neither while the replica is still copying the previous
// incarnation's log. It is therefore called after a boot, and again whenever that copy advances.
func (c *Cluster) opened(m *machine, h int) {
	s := &m.members[h]
	hasBase := s.Inspect()
	if s.unsettled = !hasBase || s.Replica.View().Joining; !hasBase {
		c.rotBase(m, h)
		return
	}
	c.deliverLateAfterBoot(m.ID, h)
	if c.o.Watch != nil {
		c.o.Watch.Booted(c.now/Millisecond, m.ID, op.Partition(h), s.Replica)
	}
	for at := c.shards[h].partition; s.Incarnation > c.lines[h].First && m.tombs[at] < s.Incarnation-1; {
		if err := c.retire(m, shard{at, m.tombs[at] + 1}); err != nil {
			if errors.Is(err, vfs.ErrCrashed) {
				c.stopped(m, metaSlotNumber, err)
			}
			return // the next boot tries again
		}
	}
}

// cachedIncarnation returns the incarnation of partition p that the client last saw.
func (c *Cluster) cachedIncarnation(cl *client, p op.Partition) op.Incarnation {
	if i := cl.incarnations[p]; i != 0 {
		return i
	}
	if first := c.lines[p].First; first != 0 {
		return first
	}
	return c.shards[p].incarnation
}

// setIncarnation stamps request r with the incarnation that the client last saw, if the run's
// partitions can restart as new incarnations.
func (c *Cluster) setIncarnation(cl *client, r *op.Request) {
	if c.mayIncarnate() && !c.volatile() {
		r.Incarnation = c.cachedIncarnation(cl, r.Partition)
	}
}

// learnIncarnation updates a client that a reply has told of incarnation i: the client switches to
// i and drops its session with partition p. It returns false and changes nothing if i is not an
// incarnation of p, for example because p was deleted and i belongs to its replacement.
func (c *Cluster) learnIncarnation(cl *client, p op.Partition, i op.Incarnation) bool {
	if l := &c.lines[p]; l.First == 0 || i < l.First || i > c.shards[p].incarnation {
		return false
	}
	cl.incarnations[p], cl.sessions[p], cl.sequence[p] = max(cl.incarnations[p], i), 0, 0
	return true
}

// Repeats is an optional interface of a workload, for recording duplicate requests in the history.
// Its method is called when a client resends, or the network duplicates, a request that carries an
// incarnation number. Such a request can take effect twice: a new incarnation may lose the first
// copy, and then apply a later copy at a different position.
type Repeats interface{ Again(call *Call) }

// reopen restarts a replica that stopped on corruption, so that it rejoins its Raft group as a new
// member. It does nothing if the run's configuration does not allow that.
func (c *Cluster) reopen(m *machine, h int, err error) {
	if !host.RejoinsAfterCorruption(c.o.Design, c.o.Policy, c.o.Replicas) {
		return
	}
	epoch := m.epoch
	c.After(diskRestart, func() {
		s := &m.members[h]
		if !m.up || m.epoch != epoch || s.Replica != nil {
			return
		}
		s.damaged = err
		m.current[c.shards[h].partition] = noShard
		c.followPlane(m)
	})
}

// settling reports whether partition h is recovering from possible data loss. That is so while it
// changes to a new incarnation, or while a replica that may have lost writes has yet to rejoin.
// Only one machine may then have a usable log, so faults must not damage another disk.
func (c *Cluster) settling(h int) bool {
	if !c.mayIncarnate() {
		return false
	}
	if l := &c.lines[h]; l.sealed > 0 && l.sealed >= l.Begun {
		return true
	}
	for id := 1; id <= c.o.Replicas; id++ {
		if s := &c.machines[id].members[h]; s.Replica != nil {
			if v := s.Replica.View(); v.Joining || v.Sealed || v.Copying {
				return true
			}
		} else if s.unsettled && c.o.Replicas == 1 {
			return true // the replica is down, and its disk is the only copy
		}
	}
	return false
}
