package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"purgelab/impl/meta"
)

// Unsettled describes a committed purge request that an idle, caught-up leader has not completed,
// or returns "".
func (c *Cluster) Unsettled() string {
	if o := c.IdleLeader(); o != nil {
		return o.Text
	}
	return ""
}

// IdleLeader is like Unsettled, but returns the leader and its progress, or nil.
func (c *Cluster) IdleLeader() *Obstacle {
	plane := c.Plane()
	if plane == nil {
		return nil
	}
	for _, h := range c.Live() {
		id := c.Leader(h)
		if id == 0 {
			continue
		}
		v, at := c.machines[id].members[h].Replica.View(), c.shards[h]
		intended := c.planned(plane, at.partition).Highest()
		if v.Idle && v.Facts.Applied == v.Committed && v.Facts.Settled < intended {
			return c.replicaObstacle("leader-ignores-intent", id, h,
				"partition %d: leader %d is idle but has completed purge intents only up to generation %d of %d", at.partition, id, v.Facts.Settled, intended)
		}
	}
	return nil
}

// Plane returns the metadata plane's state on its leader, or nil if it has none.
func (c *Cluster) Plane() *meta.State {
	leader := c.MetaLeader()
	if leader == 0 {
		return nil
	}
	return c.machines[leader].meta.plane.State()
}

// trusted reports whether the machine may act on the state of this metadata replica. A replica that
// is rejoining may have forgotten committed decisions.
func (s *metaSlot) trusted() bool { return s.plane != nil && !s.joining }

// openedMeta runs after machine m's replica of the metadata plane has booted. It makes each partition
// replica on m tell the plane again whether it may have lost writes, and what log it holds.
func (c *Cluster) openedMeta(m *machine) {
	s := &m.meta
	for h := range m.members {
		m.members[h].ResetReport()
	}
	s.joining = s.plane.Joining()
	if s.plane.Suspect() != nil {
		c.Effects.PlaneSuspects++
	}
	c.auditStartup(m, meta.OwnPartition, s.plane.Suspect())
	if m.of == meta.OwnPartition {
		m.gone = false
	}
}

// joinedMeta reports whether the metadata replica has just become a voter again.
func (c *Cluster) joinedMeta(m *machine) bool {
	s := &m.meta
	if !s.joining || s.plane.Joining() {
		return false
	}
	s.joining = false
	c.Effects.PlaneRejoined++
	return true
}

// reopenMeta restarts a metadata replica that stopped on corruption, as a new member.
func (c *Cluster) reopenMeta(m *machine, err error) {
	epoch := m.epoch
	c.After(diskRestart, func() {
		if !m.up || m.epoch != epoch || m.meta.plane != nil {
			return
		}
		m.meta.damaged = err
		if c.bootMeta(m) && m.up {
			c.followPlane(m)
		}
	})
}

// mayLosePlane reports whether a fault may corrupt or erase machine m's replica of the metadata
// plane. A majority of the metadata replicas must keep their data.
func (c *Cluster) mayLosePlane(m *machine) bool {
	return c.o.Replicas > 1 && c.mayCorrupt(m, int(meta.OwnPartition))
}

// ReplacePlaneDisk powers a machine off and erases its metadata replica and its tombstone files for
// deleted partitions. The metadata replica must detect the loss by itself. The result is false, and
// nothing happens, if the machine is down or the loss could leave no majority of intact replicas.
func (c *Cluster) ReplacePlaneDisk(id int, down int64) bool {
	m := &c.machines[id]
	if !m.up || !c.mayLosePlane(m) {
		return false
	}
	c.down(m, true)
	c.emptyDisk(m, func(name string) bool { return name == metaDir+"/" || strings.HasSuffix(name, tombstone) })
	if err := m.Disk.FS().Mkdir("sim.replace.mkdir", metaDir); err != nil {
		panic(err) // no fault is armed on this disk
	}
	c.syncRoot(m)
	m.rotten, m.of = true, meta.OwnPartition
	c.Effects.PlaneReplaced++
	c.schedule(down, event{kind: evRestart, who: uint16(id), epoch: m.epoch})
	return true
}

// RotPlane flips a bit in the journal of a machine's metadata replica. It picks data that is
// recorded as fsynced, so that the damage cannot pass for a torn write. It returns the location, or
// "" if it changed nothing, as when too many machines are already corrupt.
func (c *Cluster) RotPlane(id int, r *rand.Rand) string {
	m := &c.machines[id]
	if !c.mayLosePlane(m) {
		return ""
	}
	cfg := c.metaConfig(m)
	d := m.Disk.Clone()
	d.PowerLossAs(nil)
	cfg.FS = d.FS()
	spans, err := meta.Proved(cfg)
	if err != nil {
		return "" // the journal is already corrupt or removed
	}
	x, ok := drawSite(spans, r)
	if !ok || m.Disk.Rot(x.file, x.at, 1<<r.IntN(8)) != nil {
		return ""
	}
	m.rotten, m.of = true, meta.OwnPartition
	c.Effects.PlaneRotten++
	return fmt.Sprintf("%s byte %d", x.file, x.at)
}
