package sim

import (
	"math/rand/v2"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// Faults injects faults into the machines and their disks. Those of the network are in Links.
type Faults struct {
	*env
	*fleet
	power  powerSwitch
	pauses *pauses
	resets ResetWatch // or nil
	// broke is called for each disk call that a fault rule affects.
	broke func(*machine, *faultfs.Error)

	baseLoss        *baseLoss // see LoseBase; nil if it is not armed
	baseRot         *baseRot  // see RotBase; nil if it is not armed
	transferCrashes int       // of Options.TransferCrashes so far
	absent          []int     // see StayDown
}

// powerSwitch takes machines down. It is all that a fault needs of the Cluster.
type powerSwitch interface {
	Crash(ids []int, power bool, down int64) int
	down(m *machine, power bool)
	stopInOrder(m *machine) bool
}

// stop crashes a running machine, and restarts it after down microseconds.
func (f *Faults) stop(m *machine, power bool, down int64) {
	f.power.down(m, power)
	f.schedule(down, event{kind: evRestart, who: uint16(m.ID), epoch: m.epoch})
}

// AimAt arms a crash at a disk call of a running machine, replacing any earlier one. The returned
// function disarms the crash.
func (f *Faults) AimAt(id int, a Aim) (drop func()) {
	m := &f.machines[id]
	if m.up {
		m.arm(&a)
	}
	return func() {
		if m.aim == &a {
			m.aim = nil
			m.Disk.Arm(nil)
		}
	}
}

// LeaveDown crashes a minority of machines permanently. It does nothing and returns false
// if a replica has already stopped on corruption.
func (f *Faults) LeaveDown(ids []int) bool {
	for id := 1; id <= f.o.Replicas; id++ {
		if f.machines[id].gone {
			return false
		}
	}
	for _, id := range ids {
		m := &f.machines[id]
		m.left = true
		f.power.down(m, false)
	}
	return true
}

// BringBack restarts machines that LeaveDown has crashed.
func (f *Faults) BringBack(ids []int) {
	for _, id := range ids {
		m := &f.machines[id]
		m.left = false
		f.schedule(0, event{kind: evRestart, who: uint16(id), epoch: m.epoch})
	}
}

// SetDiskSpeed changes the speed of all disks from now on.
func (f *Faults) SetDiskSpeed(d DiskSpeed) {
	d.defaults()
	f.o.Disk = d
}

// DiskSpeed returns the current speed of the disks.
func (f *Faults) DiskSpeed() DiskSpeed { return f.o.Disk }

// mayCorrupt reports whether a fault may corrupt machine m's replica of partition p. The fault model limits corruption to a
// minority of the machines (or the only one), and to one partition on each. It does not depend on the state of the partition.
func (f *Faults) mayCorrupt(m *machine, p int) bool {
	others := 0
	for i := range f.machines {
		if f.machines[i].mayBeCorrupt() && i != m.ID {
			others++
		}
	}
	return m.foreign == nil && (!m.mayBeCorrupt() || m.of == op.Partition(p)) && others < max(1, (f.o.Replicas-1)/2)
}

// noteCorruption records that a fault has corrupted or removed data of machine m's replica of partition p.
func (f *Faults) noteCorruption(m *machine, p op.Partition) {
	m.rotten, m.of = true, p
	if p != meta.OwnPartition && f.recovering(int(p)) {
		f.Effects.AmidRecovery++
	}
}

// followTransfer tests that interrupted snapshot transfers resume safely. It is called for each trace event. It
// crashes some receivers just before they fsync a downloaded file, and restarts them in time to resume.
func (f *Faults) followTransfer(e *observe.Event, r *rand.Rand) {
	m := &f.machines[e.Replica]
	if e.Action == observe.StageManifest && e.Count > 0 && f.transferCrashes < f.o.TransferCrashes && m.aim == nil && !f.patient && r.IntN(2) == 0 {
		f.transferCrashes++
		m.arm(&Aim{Label: "transfer.chunk.sync", Nth: 1 + r.IntN(2), Down: Millisecond})
	}
}

// heal ends all faults of the machines, and restarts those that are down, unless they are to stay so.
func (f *Faults) heal() {
	f.o.Disk.Slow, f.o.Stores.Failures, f.o.FullDisks = 0, 0, 0
	for id := 1; id <= f.o.Replicas; id++ {
		m := &f.machines[id]
		m.aim, m.recovery = nil, nil
		m.Disk.Arm(nil)
		f.MendDisk(id)
		f.pauses.end(m)
		if !m.up && !m.left {
			f.schedule(0, event{kind: evRestart, who: uint16(id), epoch: m.epoch})
		}
	}
}
