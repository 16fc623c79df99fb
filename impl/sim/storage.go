package sim

import (
	"errors"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// storage is the state of a machine's injected disk faults.
type storage struct {
	armed    []armedRule
	rotten   bool     // some bytes were corrupted on the medium or in a read
	rottenAt int64    // when that last happened to a shard
	scars    []uint64 // the inodes of the files whose bytes a fault has changed; see damage.go
	retries  retries
	doubts   int          // armed rules that may corrupt bytes
	of       op.Partition // the shard that the corruption affects
	gone     bool         // that shard's replica has stopped on the corruption
	// foreign, if not nil, holds the machine's own disk while a foreign one is in its place.
	foreign *crashfs.Disk
}

// armedRule is an active disk fault rule, with the callback to run for each disk call that it
// affects.
type armedRule struct {
	rule faultfs.Rule
	hit  func()
}

func (f *Faults) initStorage(m *machine) {
	if f.o.DiskFaults {
		m.Faults = faultfs.NewSet()
		m.Faults.LossySyncs = f.o.LossySyncs
		m.Faults.Hit = func(e *faultfs.Error) { f.brokeCall(m, e) }
	}
}

// BreakDisk applies a fault rule to a machine's disk until mend or MendDisk is called. It
// calls hit, if not nil, for each affected call. Options.DiskFaults must be set.
func (f *Faults) BreakDisk(id int, r faultfs.Rule, hit func()) (mend func()) {
	m := &f.machines[id]
	m.Faults.Add(r)
	m.armed = append(m.armed, armedRule{r, hit})
	return func() {
		m.Faults.Drop(r)
		for i := range m.armed {
			if m.armed[i].rule == r {
				m.armed = slices.Delete(m.armed, i, i+1)
				return
			}
		}
	}
}

// brokeCall counts a disk call that a fault rule affected.
func (f *Faults) brokeCall(m *machine, e *faultfs.Error) {
	m.feignedNoSpace = m.feignedNoSpace || e.Rule.Action == faultfs.NoSpace
	n := &f.Effects.DiskFaults
	switch a := e.Rule.Action; {
	case a == faultfs.Misdirect:
		n = &f.Effects.Misdirected
	case a == faultfs.DropWrite:
		n = &f.Effects.LostWrites
	case a == faultfs.StaleRead:
		n = &f.Effects.StaleReads
	case a == faultfs.BitFlip && e.Op == "read":
		n = &f.Effects.FlippedReads
	case a == faultfs.BitFlip:
		n = &f.Effects.FlippedWrites
	}
	*n++
	switch {
	case n == &f.Effects.DiskFaults:
	case e.Op == "read":
		m.misread(e.Path)
	default:
		m.scar(e.Path)
	}
	m.lastFault = lastFault{f.now, "a disk fault", e}
	if f.o.RareProbes && n == &f.Effects.DiskFaults && e.Label != "" {
		f.checkRetries(m, e)
	}
	f.broke(m, e)
	if f.resets != nil {
		f.resets.FaultHit(m.ID, e.Label)
	}
	for h := range m.members {
		m.members[h].probeNext = true
	}
	for _, x := range m.armed {
		if x.rule == e.Rule && x.hit != nil {
			x.hit()
		}
	}
}

// MendDisk removes all fault rules of a machine.
func (f *Faults) MendDisk(id int) {
	if s := f.machines[id].Faults; s != nil {
		s.Clear()
		f.machines[id].armed = nil
	}
}

// diskRestart is the typical duration of a reboot after a disk error.
const diskRestart = 200 * Millisecond

// restartForDisk reboots a machine if err is an I/O error that an injected fault may have caused, and reports
// whether it did. The reboot is simulated as a power loss, to discard cached data that never reached the disk.
//
// An I/O error while a corrupt replica rejoins its group is a special case. A real server would try
// again, but the simulator reboots only in runs with an invariant checker in Options.Audit. Other
// runs leave the replica down, because a reboot would change the results of saved seeds.
func (c *Cluster) restartForDisk(m *machine, err error) bool {
	if m.Faults == nil || m.lastFault.err == nil || !vfs.Failed(err) || errors.Is(err, corrupt.ErrCorrupt) && c.o.Audit == nil {
		return false
	}
	c.Effects.DiskRestarts++
	c.down(m, true)
	c.schedule(diskRestart/4+c.diskRand.Int64N(diskRestart), event{kind: evRestart, who: uint16(m.ID), epoch: m.epoch})
	return true
}

// explains reports whether injected corruption accounts for a replica's error. A fault that is armed but has
// not corrupted anything accounts for none.
func (m *machine) explains(p op.Partition, err error) bool {
	if !m.rotten || p != m.of {
		return false
	}
	if reportsLoss(err) && !errors.Is(err, corrupt.ErrCorrupt) { // only damage to its own directories explains that
		return m.members[p].evidence.hasScar(m.Disk, m.scars)
	}
	return errors.Is(err, corrupt.ErrCorrupt)
}

// reportsLoss reports whether a replica has stopped because a file is missing, or older than the others.
func reportsLoss(err error) bool {
	return errors.As(err, new(*replica.LostError)) || errors.As(err, new(*replica.ForgottenError)) ||
		errors.As(err, new(*replica.StatelessError)) || errors.As(err, new(*consensus.ErrSuspect))
}

// mayBeCorrupt reports whether reads from the disk may differ from what was written.
func (m *machine) mayBeCorrupt() bool { return m.rotten || m.doubts > 0 }
