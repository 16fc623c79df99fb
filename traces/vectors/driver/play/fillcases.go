package play

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/fill"
)

// This file chooses the few cases that also run on a filling, and their faults.

// A situation is a kind of step that may meet a roll, or remove a segment.
type situation struct {
	step, previous string // see stepName; previous is set only for a checkpoint
	faults         vectors.Int
	before, after  bool // the case has messages
}

// stepsBeforeRestart returns the steps before the first crash or install, at which a log may begin a new file.
func (c Case) stepsBeforeRestart() []vectors.Step {
	if i := slices.IndexFunc(c.Steps, func(s vectors.Step) bool { return s.Action == vectors.Crash || s.Action == vectors.Install }); i >= 0 {
		return c.Steps[:i]
	}
	return c.Steps
}

// situations returns those of the steps with faults that precede the first restart.
func (c *caseRunner) situations() map[situation]int {
	steps := map[situation]int{}
	for i, s := range c.stepsBeforeRestart() {
		if i == 0 || s.FaultsPerRun() == 0 {
			continue
		}
		at := situation{step: stepName(s), faults: s.FaultsPerRun(), before: c.hasMessages(i - 1), after: c.hasMessages(i)}
		switch {
		case s.Action == vectors.Checkpoint && i > 1:
			at.previous = c.nameOfStep(i - 1)
		case s.Action != vectors.Apply, len(s.Outcomes[0].Messages) == messagesBefore(c.Case, i):
			continue
		}
		if _, seen := steps[at]; !seen {
			steps[at] = i
		}
	}
	return steps
}

// fewestCases returns, for each wanted situation, the case that reaches it with the fewest messages and steps. If no case
// has one, it returns the first.
func fewestCases(runners []*caseRunner, wanted func(situation) bool) []*caseRunner {
	type choice struct {
		runner *caseRunner
		step   int
	}
	shorter := func(a, b choice) bool {
		return cmp.Or(
			cmp.Compare(a.step, b.step), cmp.Compare(a.runner.Steps[a.step].Outcomes[0].End, b.runner.Steps[b.step].Outcomes[0].End),
			cmp.Compare(len(a.runner.Steps), len(b.runner.Steps)),
		) < 0
	}
	best := map[situation]choice{}
	for _, c := range runners {
		for at, step := range c.situations() {
			if other, found := best[at]; wanted(at) && (!found || shorter(choice{c, step}, other)) {
				best[at] = choice{c, step}
			}
		}
	}
	if len(best) == 0 {
		return slices.Clone(runners[:min(len(runners), 1)])
	}
	chosen := map[*caseRunner]bool{}
	for _, choice := range best {
		chosen[choice.runner] = true
	}
	return slices.DeleteFunc(slices.Clone(runners), func(c *caseRunner) bool { return !chosen[c] })
}

// deepestRemoval returns the case in which a checkpoint follows the removal of the most messages, or nil. A log may unlink a
// segment only there, and may keep the one that precedes its start. A checkpoint with faults takes precedence.
func deepestRemoval(runners []*caseRunner) (deepest *caseRunner) {
	var mostRemoved int
	var hasFaults bool
	for _, c := range runners {
		var appended, removedAtLastCheckpoint int
		for _, s := range c.stepsBeforeRestart() {
			if s.Action == vectors.Apply {
				appended += len(s.Ops[0].Messages)
			}
			removed := appended - len(s.Outcomes[0].Messages)
			if s.Action != vectors.Checkpoint || removed == removedAtLastCheckpoint {
				continue
			}
			removedAtLastCheckpoint = removed
			if cmp.Or(compareBools(s.FaultsPerRun() > 0, hasFaults), cmp.Compare(removed, mostRemoved)) > 0 {
				deepest, mostRemoved, hasFaults = c, removed, s.FaultsPerRun() > 0
			}
		}
	}
	return deepest
}

// filledRunners returns the runners for each of two fillings. On the fullest, the first append rolls. The other has room
// for that append, so that the old segment has a message that the log may not have synced yet.
func (s *schedule) filledRunners(unfilled []*caseRunner, covered coveredClasses) [][]*caseRunner {
	if s.Filling == nil {
		return nil
	}
	on := func(f *fill.Filling, chosen []*caseRunner) (runners []*caseRunner) {
		for _, c := range chosen {
			runner := newCaseRunner(c.Case, c.caseResult, Variant{posix: c.variant.posix, Filling: f}, s.declared, s.options)
			runner.unfilled, runner.unfilledClasses = c, covered[byNeighbours]
			runner.faultless = slices.Clone(c.faultless)
			runners = append(runners, runner)
		}
		return runners
	}
	unfilled = slices.DeleteFunc(slices.Clone(unfilled), func(c *caseRunner) bool { return c.recreates() })
	onFullest := fewestCases(unfilled, func(situation) bool { return true })
	if c := deepestRemoval(unfilled); c != nil && !slices.Contains(onFullest, c) {
		onFullest = append(onFullest, c)
	}
	withRoom := fewestCases(unfilled, func(at situation) bool { return at.step == string(vectors.Append) && at.before && at.faults == 1 })
	return [][]*caseRunner{on(s.Filling, onFullest), on(s.Filling.Without(1), withRoom)}
}

// repeatsUnfilled reports whether earlier runs, which cost less, have had the target's kind of call. A call that removes
// or replaces a file can harm the other segments, so it is never left out where the log keeps those.
func (c *caseRunner) repeatsUnfilled(t target) bool {
	removes := slices.Contains([]string{powerfs.Unlink, powerfs.Rmdir, powerfs.Rename, powerfs.Truncate}, t.plan.targets[0].Kind)
	if c.unfilledClasses == nil || c.variant.segments != nil && removes {
		return false
	}
	return t.plan.Long != "" || containsAll(c.unfilledClasses, t.classes[byNeighbours])
}

// makesSameCalls reports whether a step has made the calls of another run, apart from the numbers of its files, and whether
// a power loss can do the same at each.
func (c *caseRunner) makesSameCalls(step int, other *run) bool {
	own, calls := c.controls[c.controlKey(Plan{Fault: ProcessCrash})], other.stepCalls[step]
	if own == nil || own.failedBy(step) {
		return false
	}
	sameCalls := len(own.stepCalls[step]) == len(calls) && callSet(own.stepCalls[step]) == callSet(calls)
	return sameCalls && maps.EqualFunc(own.stepLosses[step], other.stepLosses[step], sameLosses)
}
