package sim

import (
	"strings"

	"purgelab/impl/host"
)

// ReplaceDisk powers a machine off and replaces its data disk with an unformatted one. The system
// disk, with the metadata replica and the markers of deleted partitions, is kept. The fault is
// allowed only while all replicas are healthy, and on a minority of machines per run, so that no
// committed op is lost. It reports whether it was allowed.
func (c *Cluster) ReplaceDisk(id int, down int64) bool {
	m := &c.machines[id]
	if !m.up || c.o.Replicas == 1 || !c.mayCorrupt(m, int(m.of)) || !c.healthy() {
		return false
	}
	c.loseDisk(m, down)
	return true
}

// healthy reports whether every replica is running as a voter.
func (c *Cluster) healthy() bool {
	for i := 1; i <= c.o.Replicas; i++ {
		x := &c.machines[i]
		if !x.up || !x.meta.trusted() {
			return false
		}
		for h := range x.members {
			if s := &x.members[h]; !s.exists || x.current[c.shards[h].partition] != h {
				continue
			} else if s.Replica == nil {
				return false
			} else if v := s.Replica.View(); v.Joining || v.Sealed || v.Copying {
				return false
			}
		}
	}
	return true
}

// ofPartitions reports whether a top-level file or directory belongs to the data disk, which holds
// the partitions, and not to the system disk.
func ofPartitions(name string) bool { return strings.HasSuffix(name, "/") && name != metaDir+"/" }

// emptyDisk deletes files and directories from the root of a stopped machine's disk. The choose
// function selects them by name. Call syncRoot afterwards to make the deletions durable.
func (c *Cluster) emptyDisk(m *machine, choose func(name string) bool) {
	fs := m.Disk.FS()
	names, err := fs.List(".")
	for _, name := range names {
		if err == nil && choose(name) {
			if dir, ok := strings.CutSuffix(name, "/"); ok {
				err = host.RemoveAll(fs, removeLabel, dir)
			} else {
				err = fs.Remove("sim.replace.remove", name)
			}
		}
	}
	if err != nil {
		panic(err) // no fault is armed on this disk
	}
}

func (c *Cluster) syncRoot(m *machine) {
	if err := m.Disk.FS().SyncDir("sim.replace.dirsync", "."); err != nil {
		panic(err)
	}
}
