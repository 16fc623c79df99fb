package sim

// amidTopic reports whether a machine has applied a topic purge to some of its partitions
// but not to all.
func (c *Cluster) amidTopic(m *machine) bool {
	for _, purge := range c.topics {
		done, open := false, false
		for _, r := range purge {
			h := m.current[r.Partition]
			if r.Generation == 0 || h == noShard || c.shards.list[h].incarnation != r.Incarnation || m.members[h].Replica == nil {
				continue
			}
			if m.members[h].Replica.View().Facts.Settled >= r.Generation {
				done = true
			} else {
				open = true
			}
		}
		if done && open {
			return true
		}
	}
	return false
}

// CrashAmidTopic crashes a machine in the middle of a purge of a whole topic, when it has purged
// some partitions but not all. It calls the hit callback at the crash. The argument down is the
// downtime, and within is the time after which the fault expires unused.
func (f *Faults) CrashAmidTopic(id int, power bool, down, within int64, hit func()) {
	m := &f.machines[id]
	if !m.up {
		return
	}
	epoch := m.epoch
	m.amid = func() {
		hit()
		f.power.Crash([]int{id}, power, down)
	}
	f.After(within, func() {
		if m.epoch == epoch {
			m.amid = nil
		}
	})
}
