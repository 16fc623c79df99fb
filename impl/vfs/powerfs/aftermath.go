package powerfs

import "slices"

// maxTrials bounds the disks that Minimize tries.
const maxTrials = 40

// Aftermath is a disk after a power loss, and what it has lost.
type Aftermath struct {
	Disk *Snapshot
	Loss *Loss
	// Candidate is set by Snapshot.PowerLosses, for PowerLossAgain.
	Candidate int

	*derivation // a pointer keeps Aftermath comparable
}

// derivation is the disk before a power loss, and the outcome that was applied to it.
type derivation struct {
	before  *Snapshot
	outcome outcome
}

// Aftermath returns the result of a power loss that leaves the given state.
func (s *Snapshot) Aftermath(state State) (Aftermath, error) {
	o, err := s.named(state)
	if err != nil {
		return Aftermath{}, err
	}
	return s.aftermath(o), nil
}

func (s *Snapshot) aftermath(o outcome) Aftermath {
	return Aftermath{Disk: s.after(o), Loss: s.describe(o), derivation: &derivation{s, o}}
}

// after returns the disk that an outcome leaves.
func (s *Snapshot) after(o outcome) *Snapshot {
	after := *s
	after.disk = s.disk.Snapshot(nil)
	after.lostPower = true
	o.apply(after.disk)
	return &after
}

// Minimize returns a power loss that drops less, and of which fails is still true. It restores all changes, then those
// of each file or directory, and then each single one, with at most 40 calls of fails. If ext4 can leave a, it can
// leave the result.
func (a Aftermath) Minimize(fails func(Aftermath) bool) Aftermath {
	groups := []func(*change) bool{everyChange}
	var singles []func(*change) bool
	seen := map[uint64]bool{}
	for i := range a.outcome {
		c := &a.outcome[i]
		if c.kept() {
			continue
		}
		singles = append(singles, c.is)
		if !seen[c.inode()] {
			seen[c.inode()] = true
			groups = append(groups, c.sameFile)
		}
	}
	failed := map[uint64]bool{a.Disk.Digest(): true}
	for _, restored := range slices.Concat(groups, singles) {
		smaller := a.restore(restored)
		digest := smaller.Disk.Digest()
		if _, tried := failed[digest]; !tried {
			if len(failed) > maxTrials {
				break
			}
			failed[digest] = fails(smaller)
		}
		if failed[digest] {
			a = smaller
		}
	}
	return a
}

// restore returns the power loss that also keeps the selected changes, and all that they need.
func (a Aftermath) restore(selected func(*change) bool) Aftermath {
	o := a.outcome.keeping(selected)
	o.keepDependencies()
	if !a.Loss.OnlyPOSIX {
		o.completeOnExt4(a.before.journal.certain)
	}
	for i := range o {
		o[i].restored = o[i].restored || o[i].kept() && !a.outcome[i].kept()
	}
	return a.before.aftermath(o)
}
