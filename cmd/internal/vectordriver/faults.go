package vectordriver

import (
	"context"
	"fmt"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A fault is one kind of failure that the driver injects into a step.
type fault struct {
	name    string // in the list of known failures, and in JSON
	text    string
	needs   []adapter.Feature
	atCall  adapter.FaultKind // empty if the fault does not fall at a call
	power   bool              // the crash that it causes is a power loss
	powered bool              // the crashes of later steps lose no power
}

var (
	processCrash = &fault{
		name: "crash", text: "a crash", needs: []adapter.Feature{adapter.CrashPoints},
		atCall: adapter.CrashAtCall, powered: true,
	}
	powerLoss = &fault{
		name: "power-loss", text: "a power loss", needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss},
		atCall: adapter.CrashAtCall, power: true,
	}
	crashThenPowerLoss = &fault{
		name: "crash-then-power-loss", text: "a crash",
		needs: []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss}, atCall: adapter.CrashAtCall,
	}
	ioError = &fault{
		name: "io-error", text: "an I/O error", needs: []adapter.Feature{adapter.IOErrors}, atCall: adapter.ErrorAtCall,
	}
	journalLoss = &fault{
		name: "journal-loss", text: "the loss of every journal", needs: []adapter.Feature{adapter.JournalLoss}, power: true,
	}

	faults = []*fault{processCrash, powerLoss, crashThenPowerLoss, ioError, journalLoss}
)

// missing returns a feature that the fault needs and that the adapter lacks, or "".
func (f *fault) missing(declared Declaration) adapter.Feature {
	if i := slices.IndexFunc(f.needs, func(need adapter.Feature) bool { return !declared.has(need) }); i >= 0 {
		return f.needs[i]
	}
	return ""
}

// A plan describes one run of a case. Each run has its faults in a single step, so that no failure in one
// step hides the faults of another.
type plan struct {
	fault *fault // decides which crashes lose power, even if it is not armed
	step  int    // the step of the fault; earlier steps have only process crashes
	armed bool
	call  int
	// second, if set, is a fault in the recovery that follows the first.
	second *adapter.Fault
	// direct replaces the crashes and snapshots before the step with the ops that they commit.
	direct bool
}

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
}

// A caseRunner runs one case with each of its faults.
type caseRunner struct {
	*caseResult
	Case
	adapter     Adapter
	declared    Declaration
	waived      []vectors.Guarantee
	after       []table   // the outcomes after each step
	interrupted []table   // the outcomes of a crash within each step
	faultless   []finding // what the runs without a fault have found
}

func runCase(ctx context.Context, a Adapter, declared Declaration, waived []vectors.Guarantee, c Case) (*caseResult, error) {
	result := &caseResult{injected: map[*fault]int{}, tested: map[vectors.Guarantee]bool{}}
	if c.recreates() && !declared.has(adapter.Recreation) {
		result.leftOut = true
		return result, nil
	}
	runner := caseRunner{caseResult: result, Case: c, adapter: a, declared: declared, waived: waived}
	for _, s := range c.Steps {
		runner.after = append(runner.after, newTable(s.Outcomes, s.Resend, declared))
		runner.interrupted = append(runner.interrupted, newTable(s.Interrupted, s.Resend, declared))
	}
	return result, runner.runAll(ctx)
}

func (c *caseRunner) runAll(ctx context.Context) error {
	if _, err := c.runWithoutFault(ctx, plan{fault: processCrash}); err != nil {
		return err
	}
	if c.declared.has(adapter.PowerLoss) {
		if _, err := c.runWithoutFault(ctx, plan{fault: powerLoss}); err != nil {
			return err
		}
	}
	for step := range c.Steps {
		for _, f := range faults {
			if f.missing(c.declared) != "" || !c.takes(step, f) {
				continue
			}
			if err := c.inject(ctx, plan{fault: f, step: step}); err != nil {
				return err
			}
		}
	}
	return nil
}

// takes reports whether a step gets a fault.
func (c *caseRunner) takes(step int, f *fault) bool {
	s := c.Steps[step]
	if f != journalLoss {
		return s.Faults > 0
	}
	return s.Action == vectors.Recover ||
		s.Action == vectors.Install && c.declared.has(adapter.Snapshots) && c.Steps[step-1].Action != vectors.Recover
}

// inject runs the plan with its fault at each call of its step. The same run without the fault comes first,
// so that only the failures that need the fault are attributed to it.
func (c *caseRunner) inject(ctx context.Context, p plan) error {
	control, err := c.runWithoutFault(ctx, p)
	if err == nil && control.failedBy(p.step) {
		p.direct = true
		control, err = c.runWithoutFault(ctx, p)
	}
	if err != nil {
		return err
	}
	if control.failedBy(p.step) {
		c.blocked++
		return nil
	}
	for p.armed = true; p.call < maxCalls; p.call++ {
		r, err := c.run(ctx, p)
		if err != nil || len(r.calls) == 0 {
			return err
		}
		c.injected[p.fault]++
		c.record(r, control.findings)
		if p.fault == journalLoss {
			return nil
		}
		if err := c.injectSecond(ctx, p, slices.Concat(control.findings, r.findings)); err != nil {
			return err
		}
	}
	return c.tooManyCalls(p)
}

// injectSecond repeats a run with a crash, and adds a fault at each call of the recovery from that crash.
func (c *caseRunner) injectSecond(ctx context.Context, p plan, explained []finding) error {
	if s := c.Steps[p.step]; s.Faults < 2 || s.Action == vectors.Recover {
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
		for call := 0; ; call++ {
			if call == maxCalls {
				return c.tooManyCalls(p)
			}
			p.second = &adapter.Fault{Kind: kind, Call: call}
			r, err := c.run(ctx, p)
			if err != nil {
				return err
			}
			if len(r.calls) < 2 {
				break
			}
			c.injected[p.fault]++
			c.record(r, explained)
		}
	}
	return nil
}

func (c *caseRunner) tooManyCalls(p plan) error {
	cause := fmt.Sprintf(`step %d: "reached" is true for each of %d calls, which is the limit`, p.step, maxCalls)
	return &ProtocolError{adapter.Do(c.Steps[p.step].Action), cause}
}

func (c *caseRunner) runWithoutFault(ctx context.Context, p plan) (*run, error) {
	r, err := c.run(ctx, p)
	c.record(r, c.faultless)
	c.faultless = append(c.faultless, r.findings...)
	return r, err
}

// record adds the findings of a run to the result, except those that a run with fewer faults has explained.
func (c *caseRunner) record(r *run, explained []finding) {
	for _, f := range r.findings {
		// Most runs of a lazy log need a waiver, and the report shows only the shortest.
		redundant := slices.Contains(c.waived, f.guarantee) &&
			slices.ContainsFunc(c.failures, func(g Failure) bool { return g.Guarantee == f.guarantee && g.Step <= f.step })
		if !redundant && !slices.ContainsFunc(explained, f.sameAs) {
			c.failures = append(c.failures, r.failure(f))
		}
	}
}
