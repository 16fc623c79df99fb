package sim

import (
	"math/rand/v2"
	"slices"
)

// A wrong state often heals before a crash or a seal could reveal it. Trials therefore look at the state itself: they cut the
// power of copies of the disk, as in probe.go, and seal such copies, as in trialseal.go. The run itself is not affected.

// trialPowerLosses is the number of random outcomes of a power loss from which the first round of trials recovers.
const trialPowerLosses = 4

// MakeTrials makes every trial on the replicas of a machine now. For d microseconds, it makes two of them after each step
// in which such a replica shows a feature that is new to the run. r chooses those, and what the power losses keep. It
// needs Options.Features.
func (c *Cluster) MakeTrials(id int, d int64, r *rand.Rand) {
	m, k := &c.machines[id], c.inspector
	k.prober.rand = r
	for h := range m.members {
		m.members[h].trialsUntil = c.now + d
		k.makeTrials(m, h, trialPowerLosses, k.sealTrials(m))
	}
}

// makeDueTrials makes the trials that follow a new feature.
func (k *inspector) makeDueTrials(m *machine, h int) {
	seals := k.sealTrials(m)
	i := k.prober.rand.IntN(len(seals))
	k.makeTrials(m, h, 1, seals[i:i+1])
}

func (k *inspector) makeTrials(m *machine, h, powerLosses int, seals [][]trialStep) {
	s := &m.members[h]
	s.trialsDue = false
	if s.Replica == nil || m.foreign != nil {
		return
	}
	v := s.Replica.View()
	if v.Sealed {
		return // checkSeal checks its report
	}
	if k.mayProbe(m) {
		for range powerLosses {
			k.probe(m, h, m.copyDisk())
		}
	}
	if k.o.Design.Agrees() {
		for _, steps := range seals {
			k.trySeal(m, h, &v, steps...)
		}
	}
}

// sealTrials returns the failures after which a copy of a machine's disk may be sealed, at any step.
func (k *inspector) sealTrials(m *machine) [][]trialStep {
	trials := [][]trialStep{nil, {powerLoss}}
	if k.o.Replicas == 1 || m.store != nil { // a restart would use the real store
		return trials
	}
	return slices.Concat(trials, secondFailures)
}
