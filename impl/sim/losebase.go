package sim

import (
	"purgelab/impl/meta"
)

// baseLoss is a pending fault that strikes while a partition recovers from data loss. It wipes the
// machine whose log the other replicas are about to copy; see LoseBase.
type baseLoss struct {
	down int64
	hit  func()
}

// LoseBase injects a second data loss while a partition recovers from a first. In that recovery, a
// new incarnation continues from one machine's log, which the other replicas copy. The fault wipes
// that machine's data disk before any copy is complete, and then calls the hit callback.
//
// The fault fires at most once. It waits until all machines know of the new incarnation.
// The returned function cancels it.
func (f *Faults) LoseBase(down int64, hit func()) (stop func()) {
	l := &baseLoss{down, hit}
	f.baseLoss = l
	return func() {
		if f.baseLoss == l {
			f.baseLoss = nil
		}
	}
}

// loseBase wipes the disk of the machine whose log a recovering partition is about to copy, if that
// fault is pending (see LoseBase) and can strike now. It is called after each boot.
func (f *Faults) loseBase() {
	if f.baseLoss == nil || f.baseHolder() == nil {
		return
	}
	f.After(0, func() {
		if l := f.baseLoss; l != nil {
			if m := f.baseHolder(); m != nil {
				f.baseLoss = nil
				f.loseDisk(m, l.down)
				l.hit()
			}
		}
	})
}

// baseHolder returns a machine whose disk the LoseBase fault can wipe now, or nil. That machine
// must hold the only copy of the log from which a partition is recovering after data loss.
func (f *Faults) baseHolder() *machine {
	plane := f.Plane()
	if plane == nil || f.o.Replicas == 1 {
		return nil
	}
	for _, h := range f.Live() {
		p := f.shards.planned(plane, f.shards.list[h].partition)
		if p.Incarnation == p.First || p.Sealed || p.Source.Machine == 0 {
			continue
		}
		m := &f.machines[p.Source.Machine]
		if m.up && !m.left && f.mayLoseDisk(m) && f.onlyHolder(m, h, p) {
			return m
		}
	}
	return nil
}

// onlyHolder reports whether only machine m has the log from which a partition continues after data
// loss: all machines run the new incarnation, and all others are still copying that log. h is the
// simulator's index of the partition, and p is its metadata.
func (f *Faults) onlyHolder(m *machine, h int, p *meta.Partition) bool {
	for id := 1; id <= f.o.Replicas; id++ {
		s := &f.machines[id].members[h]
		if s.Replica == nil || s.Incarnation != p.Incarnation || id != m.ID && !s.Replica.View().Copying {
			return false
		}
	}
	return true
}

// mayLoseDisk reports whether a fault may wipe machine m's disk, which no other fault has corrupted.
func (f *Faults) mayLoseDisk(m *machine) bool { return !m.mayBeCorrupt() && f.mayCorrupt(m, int(m.of)) }

// loseDisk powers a machine off and empties its data disk.
func (f *Faults) loseDisk(m *machine, down int64) {
	f.power.down(m, true)
	f.emptyDisk(m, ofPartitions)
	f.syncRoot(m)
	f.noteCorruption(m, 0)
	for h := range m.members {
		m.members[h].evidence.loseData()
	}
	f.Effects.Replaced++
	f.schedule(down, event{kind: evRestart, who: uint16(m.ID), epoch: m.epoch})
}
