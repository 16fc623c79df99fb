package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"purgelab/impl/meta"
)

// This file damages the replicas of the metadata plane.

// mayLosePlane reports whether a fault may corrupt or erase machine m's replica of the metadata
// plane. A majority of the metadata replicas must keep their data.
func (f *Faults) mayLosePlane(m *machine) bool {
	return f.o.Replicas > 1 && f.mayCorrupt(m, int(meta.OwnPartition))
}

// ReplacePlaneDisk powers a machine off and erases its metadata replica and its tombstone files for
// deleted partitions. The metadata replica must detect the loss by itself. The result is false, and
// nothing happens, if the machine is down or the loss could leave no majority of intact replicas.
func (f *Faults) ReplacePlaneDisk(id int, down int64) bool {
	m := &f.machines[id]
	if !m.up || !f.mayLosePlane(m) {
		return false
	}
	f.power.down(m, true)
	f.emptyDisk(m, func(name string) bool { return name == metaDir+"/" || strings.HasSuffix(name, tombstone) })
	if err := m.Disk.FS().Mkdir("sim.replace.mkdir", metaDir); err != nil {
		panic(err) // no fault is armed on this disk
	}
	f.syncRoot(m)
	f.noteCorruption(m, meta.OwnPartition)
	f.Effects.PlaneReplaced++
	f.schedule(down, event{kind: evRestart, who: uint16(id), epoch: m.epoch})
	return true
}

// RotPlane flips a bit in the journal of a machine's metadata replica. It picks data that is
// recorded as fsynced, so that the damage cannot pass for a torn write. It returns the location, or
// "" if it changed nothing, as when too many machines are already corrupt.
func (f *Faults) RotPlane(id int, r *rand.Rand) string {
	m := &f.machines[id]
	if !f.mayLosePlane(m) {
		return ""
	}
	cfg := f.metaConfig(m)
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
	f.noteCorruption(m, meta.OwnPartition)
	f.Effects.PlaneRotten++
	return fmt.Sprintf("%s byte %d", x.file, x.at)
}
