package play

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// Most targets repeat a kind of call that has already had its faults. A class names such a kind, by what the op and the
// calls are and by what the fault can destroy, and knows no particular log. Classes order the runs; only a smoke run stops after them.

// The levels of classes, from the fewest to the most.
const (
	// byCall tells apart the op, the fault, the kind and file of the call, and whether the log has messages before
	// and after the step.
	byCall = iota
	// byPrevious adds the previous step to a power loss.
	byPrevious
	// byNeighbours tells apart the op, the fault, the call, and the calls before and after it. A call also belongs to a
	// class for each of the losses that its fault can cause.
	byNeighbours
	// byNext adds the next step to the class byCall of the other faults.
	byNext
	// byContext combines the neighbours with the previous or the next step.
	byContext
	levels
)

// classes holds those that a target represents at each level.
type classes [levels][]string

// classesOfCase returns the classes of the control with power losses, which each case needs.
func (c *caseRunner) classesOfCase() (all classes) {
	all[min(c.variant.levels()-1, byNext)] = []string{c.Name}
	return all
}

// classesAt returns the classes of a fault at one of the calls of its step, where a power loss can cause the given losses.
func (c *caseRunner) classesAt(p Plan, call int, calls []inject.CallID, losses []possibleLoss) (all classes) {
	s := c.Steps[p.Step]
	what := fmt.Sprintln(stepName(s), p.Fault.name, p.Long != "")
	messages := fmt.Sprintln(c.hasMessages(p.Step-1), c.hasMessages(p.Step))
	kind := what + callText(calls, call)
	neighbours := fmt.Sprintln(what, c.neighbourhood(calls, call), s.FaultsPerRun())
	all[byCall], all[byNeighbours] = []string{kind + messages}, []string{neighbours}
	switch {
	case p.Fault == PowerLoss: // what it destroys depends on what earlier steps have left
		all[byPrevious] = []string{kind + messages + c.nameOfStep(p.Step-1)}
		all[byContext] = []string{neighbours + messages + c.nameOfStep(p.Step-1)}
	case p.Fault == ProcessCrash && c.declared.Has(adapter.PowerLoss):
		// CrashThenPowerLoss recovers from the same disks.
		losses = nil
	default: // the next step decides whether the damage is repaired in time
		all[byNext] = []string{kind + messages + c.nameOfStep(p.Step+1)}
		all[byContext] = []string{neighbours + messages + c.nameOfStep(p.Step+1)}
		losses = losses[:min(len(losses), 1)] // a later power loss is the harshest
	}
	all[byNeighbours] = append(all[byNeighbours], c.classesOfLosses(what, kind, losses)...)
	return all
}

// classesOfLosses returns a class for each change that the op can lose, and one for each disk that the kind of call can
// leave. A filling moves writes across sectors and pages, but its runs are costly, so it has only the former.
func (c *caseRunner) classesOfLosses(op, kindOfCall string, losses []possibleLoss) (all []string) {
	for _, loss := range losses {
		for _, change := range loss.changes {
			all = append(all, op+change)
		}
		if !c.variant.filled() {
			all = append(all, fmt.Sprint(kindOfCall, loss.id))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// classesInRecovery returns the classes of a second fault, in the recovery of a run.
func (c *caseRunner) classesInRecovery(first *run, second *adapter.Fault) classes {
	step, calls := first.plan.Step, first.restartCalls
	what := fmt.Sprint("second ", second.Kind, " ")
	neighbours := what + c.neighbourhood(calls, second.Call)
	call := fmt.Sprint(what, callText(calls, second.Call), c.hasMessages(step-1))
	firstFault := fmt.Sprintln(stepName(c.Steps[step]), first.plan.Fault.name, first.assumesTear)
	return classes{
		byCall:       {call},
		byNeighbours: {neighbours},
		byNext:       {call + firstFault},
		byContext:    {fmt.Sprint(neighbours, firstFault, c.hasMessages(step-1), c.hasMessages(step))},
	}
}

// nameOfStep returns "" if the case has no such step.
func (c *caseRunner) nameOfStep(step int) string {
	if step < 0 || step >= len(c.Steps) {
		return ""
	}
	return stepName(c.Steps[step])
}

// hasMessages reports whether the log has a message after a step.
func (c *caseRunner) hasMessages(step int) bool {
	for step > 0 && (c.Steps[step].Action == vectors.Crash || c.Steps[step].Action == vectors.Recover) {
		step--
	}
	return step > 0 && len(c.Steps[step].Outcomes[0].Messages) > 0
}

// neighbourhood describes a call and those around it. The neighbours of a concurrent call vary, so its number among
// the calls of its kind and file takes their place, unless classes have been covered before the log has shown its threads.
func (c *caseRunner) neighbourhood(calls []inject.CallID, call int) string {
	const distinct = 3
	switch {
	case call < 0:
		return callText(calls, call) + callSet(calls)
	case c.plannedConcurrent && !c.rerunner.schedule.keepsNeighbours:
		return fmt.Sprint(callText(calls, call), min(calls[call].Nth, distinct))
	}
	text := ""
	for i := call - 1; i <= call+1; i++ {
		if 0 <= i && i < len(calls) {
			text += callText(calls, i)
		}
		text += ";"
	}
	return text
}

func callText(calls []inject.CallID, call int) string {
	if call < 0 {
		return fmt.Sprint(call, " ")
	}
	return calls[call].Kind + " " + calls[call].File + " "
}

// callSet describes some calls without their order and their repeats.
func callSet(calls []inject.CallID) string {
	texts := make([]string, len(calls))
	for i := range calls {
		texts[i] = callText(calls, i)
	}
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), "")
}

// coveredClasses holds the classes that have a chosen target, by level.
type coveredClasses [levels]map[string]bool

func newCoveredClasses() (covered coveredClasses) {
	for level := range covered {
		covered[level] = map[string]bool{}
	}
	return covered
}

// choose reports whether a target is the first of one of its classes at a level. If so, it covers all its classes.
func (covered coveredClasses) choose(t target, level int) bool {
	if containsAll(covered[level], t.classes[level]) {
		return false
	}
	for l, classes := range t.classes {
		for _, class := range classes {
			covered[l][class] = true
		}
	}
	return true
}

func containsAll(covered map[string]bool, classes []string) bool {
	return !slices.ContainsFunc(classes, func(class string) bool { return !covered[class] })
}
