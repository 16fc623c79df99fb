package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// A wrong state often heals before a crash or a seal could reveal it. Trials therefore look at the state itself: they cut the
// power of copies of the disk, as in probe.go, and seal such copies, as in trialseal.go. The run itself is not affected.
//
// MakeTrials tries the present state of one machine several times. For a while, it then tries these states once:
//
//   - that of the same replica after each step in which it shows a feature that is new to the run;
//   - that of any replica before a disk call. The nth call with a label has the chance 1/(n+1), so the calls of a rare
//     step are tried, and those of every write are not. A failed call starts the counts of its part, such as "journal", again.

// MakeTrials makes firstTrials trials of the present state, and at most maxCallTrials at disk calls.
const firstTrials, maxCallTrials = 3, 32

// Half of the trial recoveries follow up to maxTears restarts with torn writes.
const maxTears = 3

// StorageParts has the first word of the labels of a replica's disk calls, one for each kind of file or step.
var StorageParts = []string{"journal", "segment", "bookmark", "checkpoint", "purge", "transfer", "replica"}

// callTrials chooses the disk calls at which trials are made.
type callTrials struct {
	until int64
	left  int
	calls map[vfs.Label]int // since the start of the run; nil if it has no trials
	taken *image            // in the current step, or nil
}

// image is a copy of a disk, with the ledgers that its replica had at that moment.
type image struct {
	disk     *crashfs.Disk
	ledgers  []ledger
	amidStep bool
}

// MakeTrials makes trials on the replicas of a machine now, and further ones for d microseconds. r chooses what happens
// in them. It needs Options.Features and Options.ProbesFrom.
func (c *Cluster) MakeTrials(id int, d int64, r *rand.Rand) {
	m, k := &c.machines[id], c.inspector
	k.prober.rand, k.trials.until, k.trials.left = r, c.now+d, maxCallTrials
	for h := range m.members {
		m.members[h].trialsUntil = c.now + d
		for range firstTrials {
			k.tryState(m, h)
		}
	}
}

// tryState makes a trial of the state of a replica between two steps.
func (k *inspector) tryState(m *machine, h int) {
	m.members[h].trialsDue = false
	k.tryCopy(m, h, image{disk: m.copyDisk(), ledgers: m.members[h].evidence.ledgers})
}

// countCall is called before each disk call in a step of machine m's replica of partition h.
func (k *inspector) countCall(m *machine, h int, label vfs.Label) {
	t := &k.trials
	t.calls[label]++
	if k.now < t.until && t.left > 0 && k.prober.rand.IntN(1+t.calls[label]) == 0 {
		t.taken = &image{disk: m.copyDisk(), ledgers: slices.Clone(m.members[h].evidence.ledgers), amidStep: true}
	}
}

// tryCall makes a trial of the copy that countCall has taken in the last step, if any. Like probeCall, it must run
// before the replica's messages are sent.
func (k *inspector) tryCall(m *machine, h int, stepErr error) {
	taken := k.trials.taken
	k.trials.taken = nil
	if taken != nil && stepErr == nil {
		k.trials.left--
		k.tryCopy(m, h, *taken)
	}
}

// forgetCalls starts the counts of the labels again that begin with the same word as that of a failed call.
func (t *callTrials) forgetCalls(failed vfs.Label) {
	part, _, _ := strings.Cut(string(failed), ".")
	maps.DeleteFunc(t.calls, func(label vfs.Label, _ int) bool { return strings.HasPrefix(string(label), part+".") })
}

// tryCopy recovers a replica from one copy of a disk, and seals another after random failures.
func (k *inspector) tryCopy(m *machine, h int, x image) {
	s := &m.members[h]
	if s.Replica == nil || m.foreign != nil || s.Replica.View().Sealed { // checkSeal checks the report of a sealed one
		return
	}
	r := k.prober.rand
	if k.mayProbe(m) {
		k.probeAfterTears(m, h, x.disk.Clone(), r.IntN(2)*maxTears)
	}
	mayRestart := m.store == nil // a restart would use the real store
	if !k.o.Design.Agrees() || x.amidStep && !mayRestart {
		return
	}
	d := k.newTrialDisk(m, h, x.disk)
	d.ledgers = slices.Clone(x.ledgers)
	beginnings := [][]trialStep{nil, {powerLoss}, {tornPowerLoss}}
	if mayRestart && !x.amidStep && s.evidence.voter && !d.alone {
		beginnings = append(beginnings, []trialStep{wrongRead, restart})
	}
	steps := beginnings[r.IntN(len(beginnings))]
	if mayRestart {
		steps = append(steps, drawRestarts(r, x.amidStep)...)
	}
	k.sealCopy(m, h, d, steps)
}

// drawRestarts returns up to four events: restarts that may fail, power losses, and damage to files. Only a replica that
// has started can be sealed, so a last restart follows any work that was interrupted.
func drawRestarts(r *rand.Rand, interrupted bool) (steps []trialStep) {
	interruptions := []trialStep{crashInRestart, errorInRestart, errorInRestart, tornPowerLoss}
	for range r.IntN(5) {
		switch n := r.IntN(8); {
		case n < len(interruptions):
			steps, interrupted = append(steps, interruptions[n]), true
		case n == len(interruptions):
			steps = append(steps, corruptMember)
		case n == len(interruptions)+1:
			steps, interrupted = append(steps, corruptDurable), interrupted || r.IntN(2) == 0
		default:
			steps, interrupted = append(steps, restart, corruptAnyFile), r.IntN(2) == 0
		}
	}
	if interrupted {
		steps = append(steps, restart)
	}
	return steps
}
