package sim

import (
	"strings"

	"purgelab/impl/host"
)

// ReplaceDisk powers a machine off and replaces its data disk with an unformatted one. The system
// disk, with the metadata replica and the markers of deleted partitions, is kept. The fault is
// allowed only on a minority of the machines in a run. It reports whether it was allowed.
func (f *Faults) ReplaceDisk(id int, down int64) bool {
	m := &f.machines[id]
	if !m.up || f.o.Replicas == 1 || !f.mayCorrupt(m, int(m.of)) {
		return false
	}
	f.loseDisk(m, down)
	return true
}

// ofPartitions reports whether a top-level file or directory belongs to the data disk, which holds
// the partitions, and not to the system disk.
func ofPartitions(name string) bool { return strings.HasSuffix(name, "/") && name != metaDir+"/" }

// emptyDisk deletes files and directories from the root of a stopped machine's disk. The choose
// function selects them by name. Call syncRoot afterwards to make the deletions durable.
func (f *Faults) emptyDisk(m *machine, choose func(name string) bool) {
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

func (f *Faults) syncRoot(m *machine) {
	if err := m.Disk.FS().SyncDir("sim.replace.dirsync", "."); err != nil {
		panic(err)
	}
}
