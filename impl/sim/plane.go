package sim

import "purgelab/impl/meta"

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
		v, at := c.machines[id].members[h].Replica.View(), c.shards.list[h]
		intended := c.shards.planned(plane, at.partition).Highest()
		if v.Idle && v.Facts.Applied == v.Committed && v.Facts.Settled < intended {
			return c.replicaObstacle("leader-ignores-intent", id, h,
				"partition %d: leader %d is idle but has completed purge intents only up to generation %d of %d", at.partition, id, v.Facts.Settled, intended)
		}
	}
	return nil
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
	c.inspector.auditStartup(m, meta.OwnPartition, s.plane.Suspect())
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
