package sim

import (
	"errors"
	"slices"

	"purgelab/impl/meta"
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

func (c *Cluster) initStorage(m *machine) {
	if c.o.DiskFaults {
		m.Faults = faultfs.NewSet()
		m.Faults.LossySyncs = c.o.LossySyncs
		m.Faults.Hit = func(e *faultfs.Error) { c.brokeCall(m, e) }
	}
}

// BreakDisk applies a fault rule to a machine's disk until mend or MendDisk is called. It
// calls hit, if not nil, for each affected call. Options.DiskFaults must be set.
func (c *Cluster) BreakDisk(id int, r faultfs.Rule, hit func()) (mend func()) {
	m := &c.machines[id]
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
func (c *Cluster) brokeCall(m *machine, e *faultfs.Error) {
	n := &c.Effects.DiskFaults
	switch a := e.Rule.Action; {
	case a == faultfs.Misdirect:
		n = &c.Effects.Misdirected
	case a == faultfs.DropWrite:
		n = &c.Effects.LostWrites
	case a == faultfs.StaleRead:
		n = &c.Effects.StaleReads
	case a == faultfs.BitFlip && e.Op == "read":
		n = &c.Effects.FlippedReads
	case a == faultfs.BitFlip:
		n = &c.Effects.FlippedWrites
	}
	*n++
	switch {
	case n == &c.Effects.DiskFaults:
	case e.Op == "read":
		m.misread(e.Path)
	default:
		m.scar(e.Path)
	}
	m.lastFault = lastFault{c.now, "a disk fault", e}
	if c.o.RareProbes && n == &c.Effects.DiskFaults && e.Label != "" {
		c.checkRetries(m, e)
	}
	if c.resets != nil {
		c.resets.FaultHit(m.ID, e.Label)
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
func (c *Cluster) MendDisk(id int) {
	if s := c.machines[id].Faults; s != nil {
		s.Clear()
		c.machines[id].armed = nil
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

// Missing reports whether machine id's replica of partition p is out of service, because it shut
// down on detecting injected corruption.
func (c *Cluster) Missing(id, p int) bool {
	m := &c.machines[id]
	return m.gone && m.of == op.Partition(p)
}

// Sound reports whether no fault has corrupted a disk or put a foreign one in its place.
func (c *Cluster) Sound() bool {
	return !slices.ContainsFunc(c.machines, func(m machine) bool { return m.rotten || m.foreign != nil })
}

// Unreadable reports whether a running replica has corrupt messages that no request has
// read yet.
func (c *Cluster) Unreadable(id, p int) bool {
	m := &c.machines[id]
	x := m.members[p].Replica
	if x == nil || !m.rotten || m.of != op.Partition(p) {
		return false
	}
	f := x.View().Facts
	_, err := x.Records(f.Start, int(f.End-f.Start))
	return errors.Is(err, corrupt.ErrCorrupt)
}

// Lost reports whether so many replicas of partition p have stopped on injected corruption that no
// quorum remains.
func (c *Cluster) Lost(p int) bool {
	missing := 0
	for id := 1; id <= c.o.Replicas; id++ {
		if c.Missing(id, p) {
			missing++
		}
	}
	return 2*missing >= c.o.Replicas
}

// explains reports whether injected corruption accounts for a replica's error. A fault that is armed but has
// not corrupted anything accounts for none.
func (m *machine) explains(p op.Partition, err error) bool {
	return m.rotten && p == m.of && errors.Is(err, corrupt.ErrCorrupt)
}

// mayBeCorrupt reports whether reads from the disk may differ from what was written.
func (m *machine) mayBeCorrupt() bool { return m.rotten || m.doubts > 0 }

// mayCorrupt reports whether a fault may corrupt machine m's replica of partition p. Corruption is
// limited to a minority of the machines (or the only one), and to one partition on each.
func (c *Cluster) mayCorrupt(m *machine, p int) bool {
	others := 0
	for i := range c.machines {
		if c.machines[i].mayBeCorrupt() && i != m.ID {
			others++
		}
	}
	if op.Partition(p) != meta.OwnPartition && c.settling(p) {
		return false
	}
	return m.foreign == nil && (!m.mayBeCorrupt() || m.of == op.Partition(p)) && others < max(1, (c.o.Replicas-1)/2)
}
