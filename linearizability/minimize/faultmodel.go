package minimize

import (
	"slices"
	"strings"

	"purgelab/impl/replica"
)

// The simulator withholds a fault from which no correct replica could recover, but a scenario injects whatever it says.
// A regression test with such a fault would go on failing after the fix.

// withinFaultModel reports whether a correct replica keeps every property under the faults of the steps.
func (t *converter) withinFaultModel() bool {
	s := &t.r.Settings
	unsynced := s.Messages == replica.Replicated.String() || s.Bookmarks == replica.Replicated.String()
	replaced := t.machinesOf("replace-disk")
	switch {
	case len(replaced) > 1, len(replaced) == s.Replicas: // no majority may be left that has the log
		return false
	case len(replaced) == 1 && unsynced: // nor may it if another machine loses what it has not fsynced
		return len(t.machinesOf("power-loss")) == 0 && !t.losesPowerAtDiskCall()
	case s.Design == replica.ResetRecord.String() && unsynced: // its op numbers restart only on all machines together
		return len(t.machinesOf("fault")) == 0 && (s.Replicas == 1 || t.powerFailsEverywhere() && !t.losesPowerAtDiskCall())
	}
	return true
}

// machinesOf returns the different machines that the steps with a verb name, sorted.
func (t *converter) machinesOf(verb string) (machines []string) {
	for _, s := range t.steps {
		if s.verb() == verb {
			machines = append(machines, strings.Fields(s.text)[1])
		}
	}
	slices.Sort(machines)
	return slices.Compact(machines)
}

// losesPowerAtDiskCall reports whether a step may cut a machine's power at a disk call. A disk error does that too.
func (t *converter) losesPowerAtDiskCall() bool {
	return slices.ContainsFunc(t.steps, func(s scenarioStep) bool {
		return s.verb() == "fault" || s.verb() == "arm" && strings.Fields(s.text)[2] == "power-loss"
	})
}

// powerFailsEverywhere reports whether each series of power-loss steps names every machine.
func (t *converter) powerFailsEverywhere() bool {
	off := map[string]bool{}
	for _, s := range append(slices.Clip(t.steps), scenarioStep{}) {
		switch {
		case s.verb() == "power-loss":
			off[s.text] = true
		case len(off) == t.r.Settings.Replicas:
			clear(off)
		case len(off) > 0:
			return false
		}
	}
	return true
}
