package play

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

// A target is the unit of the schedule: one fault at one place of a step, with each disk that it can leave. If the plan
// has a second fault, the target is that one at one place of the recovery. If it is not armed, it is a control.
type target struct {
	plan    Plan
	classes classes
	// explained holds what the runs without a second fault have found.
	explained []Finding
}

// A callKey identifies a call of a case. It stands for all calls of a step if its call is EveryCall.
type callKey struct {
	variant    Variant
	step, call int
}

// A targetKey identifies a target without a second fault, even if its step has since shown further calls.
type targetKey struct {
	step        int
	fault       *Fault
	armed, long bool
	id          inject.CallID
	call        int // set unless id is
}

func (t target) key() targetKey {
	p := t.plan
	key := targetKey{step: p.Step, fault: p.Fault, armed: p.Armed, long: p.Long != "", id: p.targets[0]}
	if key.id == (inject.CallID{}) {
		key.call = p.Call
	}
	return key
}

// needsPlan reports whether the targets are not listed yet, or may lack the calls of threads that the log has shown since.
func (c *caseRunner) needsPlan(concurrent bool) bool {
	return c.undecided == "" && (c.taken == nil || c.plannedConcurrent != concurrent)
}

// planTargets runs the case without faults at calls, and lists those of its targets that have not had their runs.
func (c *caseRunner) planTargets(ctx context.Context) error {
	if c.taken == nil {
		c.taken, c.recovered = map[targetKey]bool{}, newRecovered()
	}
	c.controls, c.begun, c.plannedConcurrent = map[string]*run{}, true, c.injector.Concurrent()
	c.freeDisks()
	crashes, err := c.leadingRun(ctx, Plan{Fault: ProcessCrash})
	if err != nil {
		return err
	}
	all := []target{{plan: Plan{Fault: PowerLoss}, classes: c.classesOfCase()}}
	for step := range c.Steps {
		if step == 0 && c.variant.filled() || c.unfilled != nil && c.unfilled.makesSameCalls(step, crashes) {
			continue
		}
		targets, err := c.targetsOf(ctx, step)
		if err != nil {
			return err
		}
		all = append(all, targets...)
	}
	inRecoveries := slices.DeleteFunc(c.pending, func(t target) bool { return t.plan.Second == nil })
	c.pending = append(slices.DeleteFunc(all, func(t target) bool { return c.taken[t.key()] }), inRecoveries...)
	return nil
}

// targetsOf lists the targets of a step, the weakest fault first.
func (c *caseRunner) targetsOf(ctx context.Context, step int) (targets []target, err error) {
	for _, f := range faults {
		if f.missing(c.declared) != "" || !c.takes(step, f) {
			continue
		}
		p := Plan{Fault: f, Step: step}
		leading, err := c.leadingRun(ctx, p)
		if err == nil && leading.failedBy(step) {
			p.direct = true
			leading, err = c.leadingRun(ctx, p)
		}
		if err != nil {
			return nil, err
		}
		places := c.places(c.Steps[step], f, leading.stepCalls[step])
		if leading.failedBy(step) {
			c.blocked[blockedFault{step, f}] = true
			continue
		}
		if len(places) == 0 && step > 0 { // its control still has crashes that no other run has
			targets = append(targets, target{plan: p})
		}
		targets = append(targets, c.targetsAt(p, places, leading)...)
	}
	return targets, nil
}

// places lists where a fault can fall in a step that has made the given calls.
func (c *caseRunner) places(s vectors.Step, f *Fault, calls []inject.CallID) []inject.Place {
	tears := f == PowerLoss || f == ProcessCrash && !c.declared.Has(adapter.PowerLoss)
	return c.injector.Places(s, f.AtCall, tears, calls)
}

// leadingRun returns a control that equals the runs of a plan up to its fault. Most plans share one, because their
// earlier crashes lose no power.
func (c *caseRunner) leadingRun(ctx context.Context, p Plan) (*run, error) {
	if !p.Fault.Power || c.Steps[p.Step].Action != vectors.Recover {
		p.Fault = ProcessCrash
	}
	p.listsLosses = c.declared.Has(adapter.PowerLoss)
	return c.control(ctx, p)
}

// targetsAt returns a target for each place of a plan's step.
func (c *caseRunner) targetsAt(p Plan, places []inject.Place, leading *run) (targets []target) {
	p.Armed = true
	calls := leading.stepCalls[p.Step]
	if p.Fault == journalLoss {
		return []target{{plan: p, classes: c.classesAt(p, inject.EveryCall, nil, nil)}}
	}
	for _, at := range places {
		p.Call, p.Long, p.targets[0] = at.Call, "", callAt(calls, at.Call)
		if at.Long {
			messages := c.Steps[p.Step].Ops[0].Messages
			p.Long = messages[len(messages)-1]
		}
		t := target{plan: p, classes: c.classesAt(p, at.Call, calls, leading.stepLosses[p.Step][at.Call])}
		if c.repeatsUnfilled(t) {
			continue
		}
		targets = append(targets, t)
		if key, counts := c.callKeyOf(p); counts && !c.covered[key] {
			c.covered[key] = false
		}
	}
	return targets
}

func callAt(calls []inject.CallID, call int) inject.CallID {
	if call < 0 {
		return inject.CallID{}
	}
	return calls[call]
}

// callKeyOf returns the call of a plan, if the report counts that.
func (c *caseRunner) callKeyOf(p Plan) (key callKey, counts bool) {
	counts = p.Armed && p.Fault.AtCall != "" && p.Call != inject.AfterReply && p.Long == "" && p.Second == nil
	return callKey{c.variant, p.Step, p.Call}, counts
}

// secondTargets returns the targets in the recovery of a run with a crash.
func (c *caseRunner) secondTargets(first *run, explained []Finding) (targets []target) {
	p := first.plan
	if s := c.Steps[p.Step]; s.FaultsPerRun() < 2 || s.Action == vectors.Recover {
		return nil
	}
	// The runs of CrashThenPowerLoss recover from the same disks as those of ProcessCrash.
	if p.Fault == ioError || p.Fault == ProcessCrash && c.declared.Has(adapter.PowerLoss) {
		return nil
	}
	for _, f := range []*Fault{ProcessCrash, ioError} {
		if f.missing(c.declared) != "" {
			continue
		}
		for _, at := range c.places(vectors.Step{Action: vectors.Recover}, f, first.restartCalls) {
			p.Second, p.targets[1] = &adapter.Fault{Kind: f.AtCall, Call: at.Call}, callAt(first.restartCalls, at.Call)
			if t := (target{p, c.classesInRecovery(first, p.Second), explained}); !c.repeatsUnfilled(t) {
				targets = append(targets, t)
			}
		}
	}
	return targets
}

// takes reports whether a step gets a fault.
func (c *caseRunner) takes(step int, f *Fault) bool {
	s := c.Steps[step]
	if s.Action == vectors.Init && f != journalLoss {
		// Every case begins with the same creation, so a few of them are enough.
		return len(c.Steps) > 1 && c.Steps[1].FaultsPerRun() > 0
	}
	if s.Action == vectors.Install && !c.declared.Has(adapter.Snapshots) {
		return false
	}
	if f == ProcessCrash && c.variant.costly && c.declared.Has(adapter.PowerLoss) {
		return false // CrashThenPowerLoss recovers from the same disks
	}
	if f != journalLoss {
		return s.FaultsPerRun() > 0 && (s.Action != vectors.Apply || c.declared.Supports(s.Ops[0]))
	}
	return s.Action == vectors.Recover || s.Action == vectors.Install && c.Steps[step-1].Action != vectors.Recover
}

// omittable returns the steps that can be left out together with one, or nil.
func (c *caseRunner) omittable(p Plan, step int) []int {
	switch s := c.Steps[step]; s.Action {
	case vectors.Crash:
		return []int{step, step + 1}
	case vectors.Install, vectors.Send:
		return []int{step}
	case vectors.Apply:
		// An empty log does not show that a purge or a re-creation has had an effect.
		before, after := c.after[step-1].Outcomes[0], c.after[step].Outcomes[0]
		hidden := s.Ops[0].Kind.Removes() && s.Ops[0].Kind != vectors.DeleteRecords && before.End == 0
		if v := judge.ViewOf(before); !hidden && v.SameLog(&after) && before.Bookmark == after.Bookmark && p.Detour != skipRetry {
			return []int{step}
		}
	}
	return nil
}
