package sim

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// Few runs end an incarnation while a replica is in the middle of a recovery. With Options.RareProbes, a trial seal asks
// a copy of the disk for the report that the replica would then make, and evidence.go checks it. Trials follow a
// restart, a checkpoint, a snapshot install and each stage of a rejoin. The run itself is not affected.

// sealPoint is a kind of situation for a trial seal. A run tries only the first of each kind.
type sealPoint struct {
	after                                         observe.Action
	voter, copying, inherited, damaged, discarded bool
}

// trialDisk is a copy of a replica's disk, with what the simulator knows about it.
type trialDisk struct {
	*crashfs.Disk
	evidence
	scars  []uint64
	config replica.Config
	home   string // the path of the data directory that was active
	open   func(replica.Config) (Member, error)
}

// trialStep is something that happens to the copy of a disk before it is sealed.
type trialStep struct {
	name string
	do   func(*trialDisk) error
}

var (
	restart       = trialStep{"a restart", (*trialDisk).restart}
	powerLoss     = trialStep{"a power loss", (*trialDisk).losePower}
	corruptMember = trialStep{"corruption of the member record", (*trialDisk).corruptMember}
	wrongRead     = trialStep{"a stop on a wrong read", (*trialDisk).stopOnWrongRead}
	rebuild       = trialStep{"an operator's rebuild", (*trialDisk).rebuild}
	cutJournal    = trialStep{"the loss of the newest journal file", (*trialDisk).cutJournal}

	// A machine that has lost data must not forget that in a second failure.
	secondFailures = [][]trialStep{{powerLoss, restart}, {corruptMember, restart}}
	// After a checkpoint, the disk shows which ops the journal must have. A replica must notice and remember that it has
	// lost them, and must not discard a log that has them all.
	firstFailures = [][]trialStep{
		{cutJournal, restart}, {cutJournal, restart, rebuild, restart}, {cutJournal, restart, corruptMember, restart},
		{wrongRead, restart}, {wrongRead, restart, cutJournal},
	}
)

func (d *trialDisk) restart() error {
	d.noteDoubts(d.config.ID, d.Disk, d.scars, d.config.Damaged != nil)
	d.config.FS = d.FS()
	_, err := d.open(d.config)
	return err
}

func (d *trialDisk) losePower() error {
	d.PowerLossAs(nil)
	d.config.BootID++
	d.evidence.losePower()
	return nil
}

func (d *trialDisk) corruptMember() error {
	file := d.config.Dir + "/member"
	if inode, ok := d.Inode(file); ok && d.Rot(file, 0, 1) == nil {
		d.scars = append(slices.Clip(d.scars), inode)
	}
	return nil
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

// describeTrial returns the words for some steps and the seal that follows them.
func describeTrial(steps []trialStep) string {
	var names []string
	for _, step := range steps {
		names = append(names, step.name)
	}
	if names == nil {
		return "a seal"
	}
	return strings.Join(names, ", ") + " and a seal"
}

// trySeals makes the trial seals that are due for machine m's replica of partition h.
func (k *inspector) trySeals(m *machine, h int) {
	x, v := &m.members[h].evidence, m.members[h].Replica.View()
	after := x.due
	x.due = ""
	if after != observe.Checkpoint { // a checkpoint does not show that the replica has recovered from anything
		x.follow(&v)
	}
	x.discarded = x.discarded && (v.Discarded || v.Skips || v.Sealed || v.Copying || v.Joining)
	if !x.discarded {
		x.removal, x.lacksRemoval = 0, false
	}
	damaged := x.lost || x.misled || len(m.scars) > 0
	point := sealPoint{after: after, voter: x.voter, copying: v.Copying, inherited: len(x.ledgers) > 1, damaged: damaged, discarded: x.discarded}
	if !k.o.RareProbes || k.now == 0 || k.now < k.o.ProbesFrom || v.Sealed || k.sealsTried[point] {
		return
	}
	k.sealsTried[point] = true
	report := k.trySeal(m, h, &v)
	log := report.Evidence
	if err := x.checkRemovalReported(report, &v); err != nil && after == observe.Checkpoint {
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: shortLogCounts.after(describeTrial(nil))})
	}
	if after == observe.CommitInstall || after == observe.Joined { // the log has moved to another directory
		if found := k.trySeal(m, h, &v, corruptMember).Evidence; log.Above(found) {
			err := fmt.Errorf("it does not offer its readable log, which ends at index %d of term %d, to the next incarnation", log.Last, log.Term)
			k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: logNotReported.after(describeTrial([]trialStep{corruptMember}))})
		}
	}
	if after == observe.Checkpoint && x.discarded {
		k.trySeal(m, h, &v, powerLoss)
	}
	var trials [][]trialStep
	switch {
	case k.o.Replicas == 1 || m.store != nil: // a restart would use the real store
	case damaged && !x.voter:
		trials = secondFailures
	case after == observe.Checkpoint && x.voter && !damaged:
		trials = firstFailures
	}
	for _, steps := range trials {
		k.trySeal(m, h, &v, steps...)
	}
}

// trySeal makes one trial seal of a replica whose view is v, and returns the report that it has checked.
func (k *inspector) trySeal(m *machine, h int, v *replica.View, steps ...trialStep) (report replica.Standing) {
	s := &m.members[h]
	d := trialDisk{Disk: m.copyDisk(), evidence: s.evidence, scars: m.scars, config: *s.config, home: path.Join(s.config.Dir, v.Home), open: k.hosts.Open}
	d.ledgers = slices.Clone(d.ledgers)
	k.trialSteps += int64(1 + len(steps))
	d.config.Rand, d.config.Sink, d.config.Executed, d.config.Damaged = Split(k.o.Seed, "trial-seal"), nil, nil, nil
	var err error
	for _, step := range steps {
		err = errors.Join(err, step.do(&d))
	}
	if err == nil {
		d.config.FS = d.FS()
		report, err = replica.LastWord(d.config)
	}
	failed := logNotReported
	if err == nil {
		failed, err = d.check(m.ID, report, d.Disk, d.scars, true)
	}
	if err != nil && !m.explains(op.Partition(h), err) {
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: failed.after(describeTrial(steps))})
	}
	return report
}
