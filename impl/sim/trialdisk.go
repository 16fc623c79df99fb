package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
)

// This file has the failures that the copy of a disk can suffer before a trial seal.

// trialDisk is a copy of a replica's disk, with what the simulator knows about it.
type trialDisk struct {
	*crashfs.Disk
	evidence
	scars  []uint64
	config replica.Config
	home   string // the path of the data directory that was active
	open   func(replica.Config) (Member, error)
	rand   *rand.Rand
	// alone is set if the partition has no other replica, and rotten once a step has changed the bytes of a file.
	alone, rotten bool
}

// newTrialDisk prepares a trial on a copy of the disk of machine m's replica of partition h.
func (k *inspector) newTrialDisk(m *machine, h int, copied *crashfs.Disk) *trialDisk {
	s := &m.members[h]
	d := &trialDisk{Disk: copied, evidence: s.evidence, scars: m.scars, config: *s.config, open: k.hosts.Open, rand: k.prober.rand, alone: k.o.Replicas == 1}
	d.ledgers, d.home = slices.Clone(d.ledgers), path.Join(d.config.Dir, s.Replica.View().Home)
	d.config.Rand, d.config.Sink, d.config.Executed, d.config.Damaged = Split(k.o.Seed, "trial-seal"), nil, nil, nil
	return d
}

// explains reports whether the trial's own damage accounts for an error. Only a replica that has no other may stop on it.
func (d *trialDisk) explains(err error) bool {
	return d.alone && d.rotten && errors.Is(err, corrupt.ErrCorrupt)
}

// trialStep is something that happens to the copy of a disk before it is sealed.
type trialStep struct {
	name string
	do   func(*trialDisk) error
}

var (
	restart        = trialStep{"a restart", (*trialDisk).restart}
	crashInRestart = trialStep{"a crash within a restart", (*trialDisk).crashInRestart}
	errorInRestart = trialStep{"a disk error within a restart", (*trialDisk).errorInRestart}
	powerLoss      = trialStep{"a power loss", (*trialDisk).losePower}
	tornPowerLoss  = trialStep{"a power loss", (*trialDisk).losePowerAtRandom}
	corruptMember  = trialStep{"corruption of the member record", (*trialDisk).corruptMember}
	corruptAnyFile = trialStep{"corruption of a file", (*trialDisk).corruptAnyFile}
	corruptDurable = trialStep{"corruption of a durable byte", (*trialDisk).corruptDurable}
	wrongRead      = trialStep{"a stop on a wrong read", (*trialDisk).stopOnWrongRead}
	rebuild        = trialStep{"an operator's rebuild", (*trialDisk).rebuild}
	cutJournal     = trialStep{"the loss of the newest journal file", (*trialDisk).cutJournal}
)

func (d *trialDisk) restart() error { return d.restartOn(d.FS()) }

func (d *trialDisk) restartOn(fs vfs.FS) error {
	d.noteDoubts(d.config.ID, d.Disk, d.scars, d.config.Damaged != nil)
	d.config.FS = fs
	_, err := d.open(d.config)
	if err == nil {
		d.config.Damaged = nil // a replica is told of it only until it has started
	}
	return err
}

// drawCall returns the number of one of the disk calls of a restart, which makes from ten to several hundred.
func (d *trialDisk) drawCall() int { return 1 + d.rand.IntN(16<<d.rand.IntN(5)) }

func (d *trialDisk) crashInRestart() error {
	host.Trigger{Nth: d.drawCall(), After: d.rand.IntN(2) == 0}.Arm(d.Disk)
	err := d.restart()
	if d.Crashed() {
		err = nil
	}
	d.Arm(nil)
	if d.rand.IntN(2) == 0 {
		d.ProcessCrash()
		return err
	}
	return errors.Join(err, d.losePowerAtRandom())
}

// errorInRestart fails one call, and then reboots the machine, as restartForDisk does.
func (d *trialDisk) errorInRestart() error {
	rule := faultfs.New(faultfs.FailBefore)
	rule.Nth = d.drawCall()
	faults := faultfs.NewSet(rule)
	err := d.restartOn(faults.Wrap(d.FS()))
	if faults.Hits() > 0 && vfs.Failed(err) {
		err = nil
	}
	return errors.Join(err, d.losePowerAtRandom())
}

// losePower keeps nothing that was not fsynced.
func (d *trialDisk) losePower() error {
	d.PowerLossAs(nil)
	d.config.BootID++
	d.evidence.losePower()
	return nil
}

func (d *trialDisk) losePowerAtRandom() error {
	d.PowerLoss(d.rand)
	return d.losePower()
}

// corruptAnyFile must follow a restart, after which no damage can pass for a torn write.
func (d *trialDisk) corruptAnyFile() error {
	if files := drawFiles(d.Disk, d.config.Dir, d.rand); len(files) > 0 {
		x := files[d.rand.IntN(len(files))].nearEnd(d.rand)
		d.flip(x.file, x.at, 1<<d.rand.IntN(8))
	}
	return nil
}

// corruptDurable chooses among the bytes that Faults.Rot would, so it needs no restart.
func (d *trialDisk) corruptDurable() error {
	if x, ok := drawSite(provedOn(d.Disk, d.config), d.rand); ok {
		d.flip(x.file, x.at, 1<<d.rand.IntN(8))
	}
	return nil
}

func (d *trialDisk) corruptMember() error {
	d.flip(d.config.Dir+"/member", 0, 1)
	return nil
}

// flip changes some bits of a byte, if the disk has it.
func (d *trialDisk) flip(file string, at int64, mask byte) {
	if inode, ok := d.Inode(file); ok && d.Rot(file, at, mask) == nil {
		d.scars, d.rotten = append(slices.Clip(d.scars), inode), true
	}
}

func (d *trialDisk) stopOnWrongRead() error {
	d.config.Damaged = fmt.Errorf("%w: a read returned wrong bytes", corrupt.ErrCorrupt)
	who := host.Identity(d.config.ID, d.config.Partition, d.current().incarnation)
	return record.Write(d.FS(), "sim.trial.flag", path.Join(d.home, corruptionFlag), who, nil)
}

func (d *trialDisk) rebuild() error {
	d.config.Damaged = errRebuild
	return nil
}

// cutJournal removes the journal's last file. No replica can notice that it has lost ops after its checkpoint.
func (d *trialDisk) cutJournal() error {
	d.loseData()
	d.current().owed = min(d.current().owed, d.checkpoint)
	dir := path.Join(d.home, "journal")
	names, err := d.FS().List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	if err != nil || len(names) == 0 {
		return err
	}
	return d.FS().Remove("sim.trial.cut", path.Join(dir, slices.Max(names)))
}
