package sim

import "slices"

// A machine that returns can hide a group that would have been stuck without it. StayDown therefore keeps a minority down
// even after the faults have ended, so that the others must make progress alone. That is required only while they are a majority of
// undamaged voters. Otherwise the machines return at once.

// StayDown crashes a machine, or cancels its restart, until Recall. It returns false if the others need that machine.
func (f *Faults) StayDown(id int) bool {
	m := &f.machines[id]
	if m.left || !f.majorityWithout(append(slices.Clone(f.absent), id)) {
		return false
	}
	f.absent = append(f.absent, id)
	m.left = true
	if m.up {
		f.power.down(m, false)
	} else {
		m.epoch++
	}
	return true
}

// Recall restarts the machines of StayDown, and returns them.
func (f *Faults) Recall() []int {
	ids := f.absent
	f.absent = nil
	f.BringBack(ids)
	return ids
}

// AnyAbsent reports whether Recall has a machine to restart.
func (f *Faults) AnyAbsent() bool { return f.absent != nil }

func (f *Faults) recallIfNeeded() {
	if f.absent != nil && !f.majorityWithout(f.absent) {
		f.Recall()
	}
}

// majorityWithout reports whether the other machines are a majority of undamaged voters, in the metadata plane and in every partition.
func (f *fleet) majorityWithout(ids []int) bool {
	voters := 0
	for id := 1; id <= f.o.Replicas; id++ {
		m := &f.machines[id]
		lacksVote := func(h int) bool { return h != noShard && !f.votes(&m.members[h], h) }
		if !slices.Contains(ids, id) && !m.mayBeCorrupt() && m.foreign == nil && !m.meta.joining && !slices.ContainsFunc(m.current, lacksVote) {
			voters++
		}
	}
	return f.isMajority(voters)
}
