package vectordriver

import (
	"context"
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// maxCalls limits the calls of one request.
const maxCalls = 5000

// A caseResult is what the runs of one case have found.
type caseResult struct {
	leftOut   bool // the case needs a feature that the adapter lacks
	runs      int
	injected  map[*fault]int
	blocked   int // the steps that got no faults of some kind, because every way to them fails
	installed int
	refused   int // snapshots
	tested    map[vectors.Guarantee]bool
	failures  []Failure
	undecided string
	evidence
}

// A caseRunner runs one case with each of its faults.
type caseRunner struct {
	*caseResult
	Case
	adapter     Adapter
	dir         *directory // nil if the adapter injects the faults
	declared    Declaration
	options     Options
	after       []table   // the outcomes after each step
	interrupted []table   // the outcomes of a crash within each step
	messages    []string  // those by which the disk recognizes a record
	faultless   []finding // what the runs without a fault have found

	posix    bool            // a power loss may leave what only POSIX allows
	inexact  bool            // deletions may stop below their offset
	controls map[string]*run // the runs without a fault
	recovered
}

func newCaseRunner(a Adapter, declared Declaration, o Options, c Case) *caseRunner {
	result := &caseResult{injected: map[*fault]int{}, tested: map[vectors.Guarantee]bool{}}
	runner := &caseRunner{caseResult: result, Case: c, adapter: a, declared: declared, options: o}
	runner.inexact = c.Suite == vectors.DeleteRecordsSuite && slices.Contains(o.Waive, vectors.ExactDeletion)
	runner.dir, _ = a.(*directory)
	for _, s := range c.Steps {
		runner.after = append(runner.after, newTable(s.Outcomes, s.Resend, declared))
		runner.interrupted = append(runner.interrupted, newTable(s.Interrupted, s.Resend, declared))
	}
	runner.interrupted[0], runner.messages = runner.after[0], c.distinctiveMessages()
	return runner
}

func runCase(ctx context.Context, a Adapter, declared Declaration, o Options, c Case) (*caseResult, error) {
	if c.recreates() && !declared.has(adapter.Recreation) {
		return &caseResult{leftOut: true}, nil
	}
	runner := newCaseRunner(a, declared, o, c)
	knewBackground := runner.dir == nil || runner.dir.background
	err := runner.runAll(ctx)
	if err == nil && o.POSIX && runner.dir != nil {
		runner.posix = true
		err = runner.runAll(ctx)
	}
	if err == nil && !knewBackground && runner.dir.background {
		return runCase(ctx, a, declared, o, c) // the calls of its threads have had no faults
	}
	return runner.caseResult, err
}

func (c *caseRunner) runAll(ctx context.Context) error {
	c.controls, c.recovered = map[string]*run{}, newRecovered()
	crashes, err := c.control(ctx, plan{fault: processCrash})
	harshest := crashes
	if err == nil && c.declared.has(adapter.PowerLoss) {
		harshest, err = c.control(ctx, plan{fault: powerLoss})
		c.comparePowerLoss(crashes.recoveries, harshest.recoveries)
	}
	if err == nil {
		err = c.withholdJournal(ctx, harshest)
	}
	for step := range c.Steps {
		for _, f := range faults {
			if err == nil && f.missing(c.declared) == "" && c.takes(step, f) && !c.failsFast() {
				err = c.inject(ctx, plan{fault: f, step: step})
			}
		}
	}
	return err
}

func (c *caseRunner) failsFast() bool {
	return c.options.FailFast && slices.ContainsFunc(c.failures, c.options.isNew)
}

// takes reports whether a step gets a fault.
func (c *caseRunner) takes(step int, f *fault) bool {
	s := c.Steps[step]
	if s.Action == vectors.Init && f != journalLoss {
		// Every case begins with the same creation, so a few of them are enough.
		return c.dir != nil && c.Steps[1].FaultsPerRun() > 0
	}
	if f != journalLoss {
		return s.FaultsPerRun() > 0 && (s.Action != vectors.Apply || c.declared.supports(s.Ops[0]))
	}
	return s.Action == vectors.Recover ||
		s.Action == vectors.Install && c.declared.has(adapter.Snapshots) && c.Steps[step-1].Action != vectors.Recover
}

// control returns the run of a plan without its fault. Plans whose crashes lose power in the same steps share it.
func (c *caseRunner) control(ctx context.Context, p plan) (*run, error) {
	key := ""
	for i, s := range c.Steps {
		if s.Action == vectors.Crash {
			key += fmt.Sprint(c.losesPower(p, i), " ")
		}
	}
	if p.direct {
		key += fmt.Sprint(p.step)
	}
	if r := c.controls[key]; r != nil {
		return r, nil
	}
	r, err := c.run(ctx, p)
	c.record(r, c.faultless)
	c.controls[key], c.faultless = r, append(c.faultless, r.findings...)
	return r, err
}

// inject runs the plan with its fault at each call of its step. The same run without the fault comes first,
// so that only the failures that need the fault are attributed to it.
func (c *caseRunner) inject(ctx context.Context, p plan) error {
	control, err := c.control(ctx, p)
	if err == nil && control.failedBy(p.step) {
		p.direct = true
		control, err = c.control(ctx, p)
	}
	if err != nil {
		return err
	}
	if control.failedBy(p.step) {
		c.blocked++
		return nil
	}
	p.armed = true
	if p.fault == journalLoss {
		_, err := c.runFault(ctx, p, control.findings)
		return err
	}
	return c.eachCall(p, control.stepCalls[p.step], func(call int) (bool, error) {
		p.call = call
		return c.injectAtCall(ctx, p, control.findings)
	})
}

// eachCall tries the calls of a request. The driver's disk has counted them in an earlier run. An adapter with faults
// of its own is asked for one after another, until it does not reach one.
func (c *caseRunner) eachCall(p plan, counted int, try func(call int) (reached bool, err error)) error {
	for call := range maxCalls {
		if c.dir != nil && call == counted {
			return nil
		}
		if reached, err := try(call); err != nil || !reached && c.dir == nil {
			return err
		}
	}
	cause := fmt.Sprintf(`step %d: "reached" is true for each of %d calls, which is the limit`, p.step, maxCalls)
	return &ProtocolError{adapter.Do(c.Steps[p.step].Action), cause}
}

// injectAtCall runs the plan with each disk that its fault can leave, and with each way to go on from there.
func (c *caseRunner) injectAtCall(ctx context.Context, p plan, explained []finding) (reached bool, err error) {
	for ; p.loss < max(len(c.disksAfter(p)), 1); p.loss++ {
		if disks := c.disksAfter(p); p.loss < len(disks) && c.seen[c.recoveryKey(p, disks[p.loss])] {
			c.injected[p.fault]++
			continue
		}
		r, err := c.runFault(ctx, p, explained)
		if err != nil || !r.reachedAll() {
			return false, err
		}
		if r.repeats {
			continue
		}
		c.compareWithCrash(r)
		explained := slices.Concat(explained, r.findings)
		for _, way := range r.detours {
			other := p
			other.detour = way
			if _, err := c.runFault(ctx, other, explained); err != nil {
				return false, err
			}
		}
		if err := c.injectSecond(ctx, r, explained); err != nil {
			return false, err
		}
	}
	return true, nil
}

// injectSecond repeats a run with a crash, and adds a fault at each call of the recovery from that crash.
func (c *caseRunner) injectSecond(ctx context.Context, first *run, explained []finding) error {
	p := first.plan
	if s := c.Steps[p.step]; s.FaultsPerRun() < 2 || s.Action == vectors.Recover {
		return nil
	}
	var kinds []adapter.FaultKind
	switch {
	case p.fault == powerLoss:
		kinds = []adapter.FaultKind{adapter.CrashAtCall}
	case p.fault == crashThenPowerLoss, p.fault == processCrash && !c.declared.has(adapter.PowerLoss):
		kinds = []adapter.FaultKind{adapter.CrashAtCall}
		if c.declared.has(adapter.IOErrors) {
			kinds = append(kinds, adapter.ErrorAtCall)
		}
	}
	for _, kind := range kinds {
		err := c.eachCall(p, first.restartCalls, func(call int) (bool, error) {
			p.second = &adapter.Fault{Kind: kind, Call: call}
			r, err := c.runFault(ctx, p, explained)
			return r.reachedAll(), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// runFault makes one run with faults, and records it if it has reached them.
func (c *caseRunner) runFault(ctx context.Context, p plan, explained []finding) (*run, error) {
	r, err := c.run(ctx, p)
	if err != nil || !r.reachedAll() {
		return r, err
	}
	c.injected[p.fault]++
	if r.readCache {
		err = c.blameFailedFsync(ctx, r, explained)
	}
	c.record(r, explained)
	return r, err
}

// blameFailedFsync looks at a run whose recovery could read data that a failed fsync had left in the page cache only.
// If the run has failed, it is repeated with a reboot in place of that restart. A failure that then disappears
// violates FailedFsync, whatever its symptom.
func (c *caseRunner) blameFailedFsync(ctx context.Context, r *run, explained []finding) error {
	c.tested[vectors.FailedFsync] = true
	matters := func(f finding) bool {
		return !slices.Contains(c.options.Waive, f.guarantee) && !slices.ContainsFunc(explained, f.sameAs)
	}
	if !slices.ContainsFunc(r.findings, matters) {
		return nil
	}
	p := r.plan
	p.reboots = true
	rebooted, err := c.run(ctx, p)
	if err != nil || !slices.Equal(rebooted.calls, r.calls) {
		return err
	}
	for i, f := range r.findings {
		r.findings[i].fromCache = matters(f) && !slices.ContainsFunc(rebooted.findings, f.sameAs)
	}
	c.record(rebooted, slices.Concat(explained, r.findings))
	return nil
}

// record adds the findings of a run to the result, except those that a run with fewer faults has explained.
func (c *caseRunner) record(r *run, explained []finding) {
	for _, f := range r.findings {
		if slices.ContainsFunc(explained, f.sameAs) {
			continue
		}
		// Most runs of a lazy log need a waiver, and the report shows only the shortest.
		if g := f.reportedAs(); slices.Contains(c.options.Waive, g) &&
			slices.ContainsFunc(c.failures, func(other Failure) bool { return other.Guarantee == g && other.Step <= f.step }) {
			continue
		}
		failure := r.failure(f)
		onExt4 := func(other Failure) bool { return !other.OnlyPOSIX && other.finding.sameAs(f) }
		if !c.posix || failure.OnlyPOSIX && !slices.ContainsFunc(c.failures, onExt4) {
			c.failures = append(c.failures, failure)
		}
	}
}
