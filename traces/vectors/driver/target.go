package driver

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A target is the unit of the schedule: one fault at one place of a step, with each disk that it can leave. If the plan
// has a second fault, the target is that one at one place of the recovery. If it is not armed, it is a control.
type target struct {
	plan    plan
	classes classes
	// explained holds what the runs without a second fault have found.
	explained []finding
}

// A callKey identifies a call of a case. It stands for all calls of a step if its call is everyCall.
type callKey struct {
	variant    variant
	step, call int
}

// planTargets runs the case without faults at calls, and lists its targets.
func (c *caseRunner) planTargets(ctx context.Context) error {
	c.controls, c.recovered, c.pending = map[string]*run{}, newRecovered(), nil
	c.begun, c.plannedConcurrent, c.repeated = true, c.injector.concurrent(), map[int]bool{}
	crashes, err := c.control(ctx, plan{fault: processCrash})
	if err != nil {
		return err
	}
	c.pending = []target{{plan: plan{fault: powerLoss}, classes: c.classesOfCase()}}
	for step := range c.Steps {
		if c.unfilled != nil && (step == 0 || c.unfilled.makesSameCalls(step, crashes.stepCalls[step])) {
			continue
		}
		targets, err := c.targetsOf(ctx, step)
		if err != nil {
			return err
		}
		c.pending = append(c.pending, targets...)
	}
	return nil
}

// targetsOf lists the targets of a step, in the order that decides which fault a failure is attributed to.
func (c *caseRunner) targetsOf(ctx context.Context, step int) (targets []target, err error) {
	for _, f := range faults {
		if f.missing(c.declared) != "" || !c.takes(step, f) {
			continue
		}
		p := plan{fault: f, step: step}
		leading, err := c.leadingRun(ctx, p)
		if err == nil && leading.failedBy(step) {
			p.direct = true
			leading, err = c.leadingRun(ctx, p)
		}
		if err != nil {
			return nil, err
		}
		calls := leading.stepCalls[step]
		places := c.injector.places(c.Steps[step], f, calls)
		if leading.failedBy(step) {
			c.blocked[blockedFault{step, f}] = true
			continue
		}
		if len(places) == 0 && step > 0 { // its control still has crashes that no other run has
			targets = append(targets, target{plan: p})
		}
		targets = append(targets, c.targetsAt(p, places, calls)...)
	}
	return targets, nil
}

// leadingRun returns a control that equals the runs of a plan up to its fault. Most plans share one, because their
// earlier crashes lose no power.
func (c *caseRunner) leadingRun(ctx context.Context, p plan) (*run, error) {
	if !p.fault.power || c.Steps[p.step].Action != vectors.Recover {
		p.fault = processCrash
	}
	return c.control(ctx, p)
}

// targetsAt returns a target for each place of a plan's step.
func (c *caseRunner) targetsAt(p plan, places []place, calls []callID) (targets []target) {
	p.armed = true
	if p.fault == journalLoss {
		return []target{{plan: p, classes: c.classesAt(p, everyCall, nil)}}
	}
	for _, at := range places {
		p.call, p.long, p.targets[0] = at.call, "", callAt(calls, at.call)
		if at.long {
			messages := c.Steps[p.step].Ops[0].Messages
			p.long = messages[len(messages)-1]
		}
		t := target{plan: p, classes: c.classesAt(p, at.call, calls)}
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

func callAt(calls []callID, call int) callID {
	if call < 0 {
		return callID{}
	}
	return calls[call]
}

// callKeyOf returns the call of a plan, if the report counts that.
func (c *caseRunner) callKeyOf(p plan) (key callKey, counts bool) {
	counts = p.armed && p.fault.atCall != "" && p.call != afterReply && p.long == "" && p.second == nil
	return callKey{c.variant, p.step, p.call}, counts
}

// secondTargets returns the targets in the recovery of a run with a crash.
func (c *caseRunner) secondTargets(first *run, explained []finding) (targets []target) {
	p := first.plan
	if s := c.Steps[p.step]; s.FaultsPerRun() < 2 || s.Action == vectors.Recover {
		return nil
	}
	// The runs of crashThenPowerLoss recover from the same disks as those of processCrash.
	if p.fault == ioError || p.fault == processCrash && c.declared.has(adapter.PowerLoss) {
		return nil
	}
	for _, f := range []*fault{processCrash, ioError} {
		if f.missing(c.declared) != "" {
			continue
		}
		for _, at := range c.injector.places(vectors.Step{Action: vectors.Recover}, f, first.restartCalls) {
			p.second, p.targets[1] = &adapter.Fault{Kind: f.atCall, Call: at.call}, callAt(first.restartCalls, at.call)
			if t := (target{p, c.classesInRecovery(first, p.second), explained}); !c.repeatsUnfilled(t) {
				targets = append(targets, t)
			}
		}
	}
	return targets
}

// takes reports whether a step gets a fault.
func (c *caseRunner) takes(step int, f *fault) bool {
	s := c.Steps[step]
	if s.Action == vectors.Init && f != journalLoss {
		// Every case begins with the same creation, so a few of them are enough.
		return c.Steps[1].FaultsPerRun() > 0
	}
	if s.Action == vectors.Install && !c.declared.has(adapter.Snapshots) {
		return false
	}
	if f != journalLoss {
		return s.FaultsPerRun() > 0 && (s.Action != vectors.Apply || c.declared.supports(s.Ops[0]))
	}
	return s.Action == vectors.Recover || s.Action == vectors.Install && c.Steps[step-1].Action != vectors.Recover
}

// repeatStep runs all targets of a step again, in their order, and replaces its failures with theirs.
func (c *caseRunner) repeatStep(ctx context.Context, step int) error {
	targets, err := c.targetsOf(ctx, step)
	if err != nil {
		return err
	}
	c.forgetStep(step)
	c.repeated[step] = true
	c.pending = slices.DeleteFunc(c.pending, func(t target) bool { return t.plan.armed && t.plan.step == step })
	c.failures = slices.DeleteFunc(c.failures, func(f Failure) bool {
		return f.plan.armed && f.plan.step == step && f.variant == c.variant && !slices.Contains(c.options.Waive, f.Guarantee)
	})
	defers := c.defers
	defer func() { c.defers = defers }()
	c.defers = false
	for _, t := range targets {
		if err := c.inject(ctx, t); err != nil {
			return err
		}
	}
	return nil
}
