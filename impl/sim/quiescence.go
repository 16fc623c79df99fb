package sim

import (
	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// AtRest reports whether the cluster has converged. All machines must be up, except those that were
// crashed permanently. All replicas must serve the same committed state, with every committed purge
// request completed. If not, AtRest also returns the first reason.
func (c *Cluster) AtRest() (bool, string) {
	if o := c.Obstacle(); o != nil {
		return false, o.Text
	}
	return true, ""
}

// Obstacle returns the first reason why the cluster is not at rest, or nil.
func (c *Cluster) Obstacle() *Obstacle {
	if len(c.Refusals) > 0 {
		return c.Refusals[0].obstacle()
	}
	for id := 1; id <= c.o.Replicas; id++ {
		if m := &c.machines[id]; !m.up && !m.left {
			return obstacle("machine-down", id, 0, "machine %d is down%s", id, describeError(m.stoppedBy))
		}
	}
	if o := c.metaObstacle(); o != nil {
		return o
	}
	plane := c.Plane()
	for _, p := range c.Live() {
		if c.Lost(p) {
			continue
		}
		for id := 1; id <= c.o.Replicas; id++ {
			if m := &c.machines[id]; !m.left && m.current[c.shards.list[p].partition] != p {
				return obstacle("partition-not-placed", id, p, "machine %d does not run partition %d", id, p)
			}
		}
		leader := c.Leader(p)
		if leader == 0 {
			return obstacle("no-leader", 0, p, "partition %d has no leader%s", p, c.describeGroup(p))
		}
		lead := c.machines[leader].members[p].Replica.View()
		intended := c.shards.planned(plane, c.shards.list[p].partition).Highest()
		for id := 1; id <= c.o.Replicas; id++ {
			if c.Missing(id, p) || c.machines[id].left {
				continue
			}
			if c.machines[id].members[p].Replica == nil {
				return obstacle("replica-stopped", id, p, "replica %d of partition %d has stopped%s", id, p, describeError(c.machines[id].stoppedBy))
			}
			v := c.machines[id].members[p].Replica.View()
			f := v.Facts
			switch {
			case v.Sealed || v.Copying || v.Incarnation != 0 && v.Incarnation != c.shards.planned(plane, c.shards.list[p].partition).Incarnation:
				return c.replicaObstacle("incarnation-not-reached", id, p,
					"replica %d of partition %d has not reached incarnation %d", id, p, c.shards.planned(plane, c.shards.list[p].partition).Incarnation)
			case v.Joining:
				return c.replicaObstacle("not-rejoined", id, p,
					"replica %d of partition %d has not rejoined its group", id, p)
			case !v.Serving:
				return c.replicaObstacle("still-recovering", id, p,
					"replica %d of partition %d is still recovering: applied op %d, but its disk reflects op %d", id, p, f.Applied, f.Front)
			case f.Applied != v.Committed || v.Committed != lead.Committed || v.Committed != v.Last:
				return c.replicaObstacle("not-caught-up", id, p,
					"replica %d of partition %d has not caught up: applied op %d, committed op %d, last journaled op %d; leader %d has committed op %d", id, p, f.Applied, v.Committed, v.Last, leader, lead.Committed)
			case c.o.Design.Agrees() && (f.Generation != lead.Facts.Generation || f.Start != lead.Facts.Start || f.End != lead.Facts.End):
				return c.replicaObstacle("differs-from-leader", id, p,
					"replica %d of partition %d has generation %d, offsets %d..%d, but leader %d has generation %d, offsets %d..%d", id, p, f.Generation, f.Start, f.End, leader, lead.Facts.Generation, lead.Facts.Start, lead.Facts.End)
			case f.Settled < intended:
				return c.replicaObstacle("intent-not-settled", id, p,
					"replica %d of partition %d has completed purge intents only up to generation %d of %d", id, p, f.Settled, intended)
			}
			if s := c.machines[id].store; s != nil {
				if why := host.StoreAtRest(&s.Store, c.shards.list[p].partition, &v); why != "" {
					return c.replicaObstacle("store-not-caught-up", id, p,
						"the store of replica %d of partition %d has not caught up: %s", id, p, why)
				}
			}
		}
	}
	return nil
}

// MissingLeader returns an obstacle if partition p has no leader although its running replicas could elect one. They can
// if they are a majority of the newest membership that one of its voters has applied. The caller must have mended all links.
func (c *Cluster) MissingLeader(p int) *Obstacle {
	var running []uint64
	var newest consensus.Membership
	var applied op.Number
	for id := 1; id <= c.o.Replicas; id++ {
		r, ok := c.Member(id, p).(*replica.Replica)
		if !ok {
			continue
		}
		v, members := r.View(), r.Members()
		if v.Role == consensus.Leader || v.Sealed || v.Copying {
			return nil
		}
		running = append(running, v.Member)
		if members.Voter(v.Member) && v.Facts.Applied >= applied {
			newest, applied = members, v.Facts.Applied
		}
	}
	if !newest.HasQuorum(running) {
		return nil
	}
	return obstacle("majority-without-leader", 0, p, "partition %d has no leader, although a majority of its voters is running and connected%s", p, c.describeGroup(p))
}
