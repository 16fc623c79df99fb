package sim

import (
	"errors"

	"purgelab/impl/host"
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
	// Ending is called when incarnation i is sealed. lose is the data that may be lost.
	Ending(at int64, p op.Partition, i op.Incarnation, lose op.Losses)
	// Forcing is called if an operator decides after Ending to force the successor, which may then lose fsynced writes.
	Forcing(p op.Partition)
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
func (o *Options) mayLoseWrites() bool { return o.Policy != (replica.Policy{}) }

// mayIncarnate reports whether, in this run, a partition can restart as a new incarnation.
func (o *Options) mayIncarnate() bool { return o.mayLoseWrites() || o.Repairs > 0 }

// began runs when the first replica of partition h reports a new incarnation. It counts the
// acknowledged ops that were lost, and notifies the workload script.
func (c *Cluster) began(h int, e *observe.Event) {
	l := &c.shards.lines[h]
	c.Effects.Incarnations++
	forced := l.forced > 0 && l.forced >= l.running
	l.running = op.Incarnation(e.Count)
	if !forced {
		c.inspector.checkWaited(h, e)
	}
	kept := l.acked[:0]
	for _, ack := range l.acked {
		if ack.op <= e.Op {
			kept = append(kept, ack)
		} else if !forced {
			c.inspector.checkLoss(h, e, ack)
		}
	}
	c.Effects.LostAcked += len(l.acked) - len(kept)
	l.acked = kept
	c.Clients.lowerAsked(h, e.Op)
	if s, ok := c.script.(Incarnations); ok {
		s.Began(c.now, op.Partition(h), host.IncarnationReply(e))
	}
}

// opened finishes a replica's startup: it shows the replica to the run's checker, and removes the
// files of earlier incarnations. It does neither while the replica is still copying the previous
// incarnation's log. It is therefore called after a boot, and again whenever that copy advances.
func (c *Cluster) opened(m *machine, h int) {
	s := &m.members[h]
	if hasBase := s.Inspect(); !hasBase {
		c.Faults.rotBase(m, h)
		return
	}
	c.Links.deliverLateAfterBoot(m.ID, h)
	if c.o.Watch != nil {
		c.o.Watch.Booted(c.now/Millisecond, m.ID, op.Partition(h), s.Replica)
	}
	for at := c.shards.list[h].partition; s.Incarnation > c.shards.lines[h].First && m.tombs[at] < s.Incarnation-1; {
		if err := c.retire(m, shard{at, m.tombs[at] + 1}); err != nil {
			if errors.Is(err, vfs.ErrCrashed) {
				c.stopped(m, metaSlotNumber, err)
			}
			return // the next boot tries again
		}
	}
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
		m.current[c.shards.list[h].partition] = noShard
		c.followPlane(m)
	})
}

// replaceMember restarts machine m's running replica of partition h as a new member, at an operator's request.
func (c *Cluster) replaceMember(m *machine, h int) {
	s := &m.members[h]
	s.Stop()
	c.trace.of[m.ID][h].Observe(observe.Event{Action: observe.ProcessCrash})
	s.damaged = errRebuild
	m.current[c.shards.list[h].partition] = noShard
	c.followPlane(m)
}
