package sim

import (
	"errors"
	"fmt"
	"strings"

	"purgelab/impl/consensus"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// This file swaps a machine's data disk for that of another replica. The replicas must
// refuse it without changing it, and must recover when their own disk is back.

// Whose says whether a wrongly attached (foreign) disk belongs to another cluster, another
// partition or another replica.
type Whose string

const (
	OfCluster   Whose = "cluster"
	OfPartition Whose = "partition"
	OfReplica   Whose = "replica"
)

// Whoses lists the possible owners of a disk that a fault attaches to the wrong machine.
var Whoses = []Whose{OfCluster, OfPartition, OfReplica}

// ForeignDisk powers a machine off and swaps its data disk for one of another cluster, partition or
// replica. It returns a function that puts the original disk back. It does nothing and returns nil
// if the machine is down, runs no replica, or already has a fault that silently damages its data.
func (f *Faults) ForeignDisk(id int, whose Whose, down int64) (mend func()) {
	m := &f.machines[id]
	if !m.up || m.foreign != nil || m.doubts > 0 {
		return nil
	}
	var used []int
	for h := range m.members {
		if s := &m.members[h]; s.Replica != nil && m.current[f.shards.list[h].partition] == h {
			used = append(used, h)
		}
	}
	if len(used) == 0 {
		return nil
	}
	f.power.down(m, true)
	for h := range m.members {
		if x := &m.members[h].evidence; x.hasScar(m.Disk, m.scars) { // the files will come back under other inodes
			x.loseData()
		}
	}
	m.foreign = m.Disk.Clone()
	f.detachDataDisk(m)
	for _, h := range used {
		dir := f.runningShard(m, h).dir()
		d, err := f.usedBy(m, h, whose, dir)
		if err != nil {
			err = fmt.Errorf("as the only member of a new group, on a disk without faults: %w", err)
			f.report(Refusal{Replica: id, Partition: op.Partition(h), Err: err, check: loneReplicaFails})
			break
		}
		if err := copyTree(d.FS(), m.Disk.FS(), dir); err != nil {
			panic(fmt.Sprintf("sim: foreign disk: %v", err)) // no fault is armed on this disk
		}
	}
	f.syncRoot(m)
	f.Effects.Foreign++
	f.schedule(down, event{kind: evRestart, who: uint16(id), epoch: m.epoch})
	return func() { f.ownDisk(m, down) }
}

// ownDisk undoes a fault that attached the wrong disk to machine m. It powers the machine off, if
// it is running, and puts the original disk back.
func (f *Faults) ownDisk(m *machine, down int64) {
	if m.up {
		f.power.down(m, true)
		f.schedule(down, event{kind: evRestart, who: uint16(m.ID), epoch: m.epoch})
	}
	f.detachDataDisk(m)
	own := m.foreign.FS()
	names, err := own.List(".")
	for _, name := range names {
		if err == nil && ofPartitions(name) {
			err = copyTree(own, m.Disk.FS(), strings.TrimSuffix(name, "/"))
		}
	}
	if err != nil {
		panic(fmt.Sprintf("sim: own disk: %v", err)) // both disks are in memory
	}
	f.syncRoot(m)
	m.foreign = nil
}

// detachDataDisk makes way for the files of another disk. They come with that disk, so they always fit, whatever
// space another program has taken on this one.
func (f *Faults) detachDataDisk(m *machine) {
	f.emptyDisk(m, ofPartitions)
	m.enlargeDisk()
}

// usedBy builds the disk for a fault that attaches the wrong disk to machine m. The disk holds the
// files of a replica that differs from m's in its cluster, partition or replica ID; the Whose
// argument selects which. To write those files, usedBy runs that replica alone until it is leader.
func (f *Faults) usedBy(m *machine, h int, whose Whose, dir string) (*crashfs.Disk, error) {
	cfg := f.config(m, f.runningShard(m, h))
	cfg.Variants, cfg.BootID, cfg.HeartbeatTicks, cfg.ElectionTicks, cfg.Rand = replica.Variants{}, 1, 1, 2, Split(f.o.Seed, "foreign")
	switch whose {
	case OfCluster:
		cfg.Cluster++
	case OfPartition:
		cfg.Partition += op.Partition(f.o.Partitions)
	case OfReplica:
		cfg.ID++ // for the last machine, an ID outside the cluster
	}
	cfg.Members, cfg.Engine = []int{cfg.ID}, nil
	d := crashfs.New()
	cfg.FS = d.FS()
	if err := cfg.FS.Mkdir("sim.foreign.mkdir", dir); err != nil {
		return nil, err
	}
	if err := replica.Format(cfg); err != nil {
		return nil, err
	}
	r, err := replica.Open(cfg)
	if err != nil {
		return nil, err
	}
	if err := leadAlone(r); err != nil {
		return nil, err
	}
	if f.o.RareProbes && cfg.Rand.IntN(2) == 0 { // the journal alone must show whose disk it is
		err = cfg.FS.Remove("sim.foreign.remove", dir+"/member")
	}
	return d, errors.Join(err, r.Stop())
}

// loneSteps bounds the steps of leadAlone, far above what a correct replica needs.
const loneSteps = 1000

// leadAlone runs the only member of a new group until it leads and has applied an op.
func leadAlone(r Member) error {
	work := false
	for range loneSteps {
		if v := r.View(); v.Role == consensus.Leader && v.Facts.Applied > 1 {
			return nil
		}
		out, err := r.Step(replica.Input{Work: work, Tick: !work})
		if err != nil {
			return err
		}
		work = out.Work
	}
	return fmt.Errorf("it has applied no op as the leader after %d steps; it %s", loneSteps, describeWait(r))
}

// copyTree durably copies a directory tree.
func copyTree(from, to vfs.FS, dir string) error {
	names, err := from.List(dir)
	if err != nil {
		return err
	}
	if err := to.Mkdir("sim.copy.mkdir", dir); err != nil {
		return err
	}
	for _, name := range names {
		path := dir + "/" + name
		if sub, ok := strings.CutSuffix(path, "/"); ok {
			err = copyTree(from, to, sub)
		} else {
			err = copyFile(from, to, path)
		}
		if err != nil {
			return err
		}
	}
	return to.SyncDir("sim.copy.dirsync", dir)
}

func copyFile(from, to vfs.FS, path string) error {
	f, err := from.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil {
		return err
	}
	b := make([]byte, n)
	if n > 0 {
		if _, err := f.ReadAt(b, 0); err != nil {
			return err
		}
	}
	g, err := to.Create("sim.copy.create", path)
	if err != nil {
		return err
	}
	defer g.Close()
	if _, err := g.WriteAt("sim.copy.write", b, 0); err != nil {
		return err
	}
	return g.Sync("sim.copy.sync")
}

// refusedForeign reports whether err means that a replica correctly refused to start on the disk of
// another cluster, partition or replica.
func (c *Cluster) refusedForeign(m *machine, h int, err error) bool {
	var foreign *record.ForeignError
	if m.foreign == nil || h == metaSlotNumber || !errors.As(err, &foreign) {
		return false
	}
	m.members[h].Stop()
	c.Effects.ForeignRefused++
	return true
}

// tookForeign fails the run because a replica started on the disk of another cluster, partition or
// replica.
func (c *Cluster) tookForeign(m *machine, h int) {
	m.members[h].Stop()
	err := errors.New("the replica started on another replica's disk instead of rejecting it")
	c.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: foreignDiskAccepted, action: observe.Boot})
}
