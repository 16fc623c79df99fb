package sim

import (
	"fmt"
	"strings"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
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

var (
	// A machine that has lost data must not forget that in a second failure.
	secondFailures = [][]trialStep{{powerLoss, restart}, {corruptMember, restart}}
	// After a checkpoint, the disk shows which ops the journal must have. A replica must notice and remember that it has
	// lost them, and must not discard a log that has them all.
	firstFailures = [][]trialStep{
		{cutJournal, restart}, {cutJournal, restart, rebuild, restart}, {cutJournal, restart, corruptMember, restart},
		{wrongRead, restart}, {wrongRead, restart, cutJournal},
	}
)

// describeTrial returns the words for some steps and the seal that follows them.
func describeTrial(steps []trialStep) string {
	var names []string
	for _, step := range steps {
		names = append(names, step.name)
	}
	return listEvents(append(names, "a seal"))
}

// listEvents joins the names of one or more events, as in "a power loss, a restart and a seal".
func listEvents(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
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
		x.removal, x.lacksRemoval = removal{}, false
	}
	damaged := x.lost || x.misled || len(m.scars) > 0
	point := sealPoint{after: after, voter: x.voter, copying: v.Copying, inherited: len(x.ledgers) > 1, damaged: damaged, discarded: x.discarded}
	if !k.o.RareProbes || k.now == 0 || k.now < k.o.ProbesFrom || v.Sealed || k.sealsTried[point] {
		return
	}
	k.sealsTried[point] = true
	report := k.trySeal(m, h)
	log := report.Evidence
	if err := x.checkRemovalReported(report, &v); err != nil && after == observe.Checkpoint {
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: shortLogCounts.after(describeTrial(nil))})
	}
	if after == observe.CommitInstall || after == observe.Joined { // the log has moved to another directory
		if found := k.trySeal(m, h, corruptMember).Evidence; log.Above(found) {
			err := fmt.Errorf("it does not offer its readable log, which ends at index %d of term %d, to the next incarnation", log.Last, log.Term)
			k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: logNotReported.after(describeTrial([]trialStep{corruptMember}))})
		}
	}
	if after == observe.Checkpoint && x.discarded {
		k.trySeal(m, h, powerLoss)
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
		k.trySeal(m, h, steps...)
	}
}

// trySeal makes one trial seal of a replica, and returns the report that it has checked.
func (k *inspector) trySeal(m *machine, h int, steps ...trialStep) replica.Standing {
	return k.sealCopy(m, h, k.newTrialDisk(m, h, m.copyDisk()), steps)
}

// sealCopy takes a copy of a replica's disk through some steps, seals it, and returns the report that it has checked.
func (k *inspector) sealCopy(m *machine, h int, d *trialDisk, steps []trialStep) (report replica.Standing) {
	k.trialSteps += int64(1 + len(steps))
	var err error
	for i := 0; i < len(steps) && err == nil; i++ {
		err = steps[i].do(d)
	}
	if err == nil {
		d.config.FS = d.FS()
		report, err = replica.LastWord(d.config)
	}
	failed := logNotReported
	if err == nil {
		failed, err = d.check(m.ID, report, d.Disk, d.scars, true)
	}
	if err != nil && !m.explains(op.Partition(h), err) && !d.explains(err) {
		k.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: failed.after(describeTrial(steps))})
	}
	return report
}
