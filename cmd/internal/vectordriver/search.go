package vectordriver

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/powerfs"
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
	// storesLong is set if the log has stored a message that is longer than a page, and refusesLong if it has failed to.
	storesLong, refusesLong bool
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
	wasConcurrent := runner.concurrent()
	err := runner.runAll(ctx)
	if err == nil && o.POSIX && runner.dir != nil {
		runner.posix = true
		err = runner.runAll(ctx)
	}
	if err == nil && !wasConcurrent && runner.concurrent() {
		return runCase(ctx, a, declared, o, c) // the calls of its threads have had no faults
	}
	return runner.caseResult, err
}

// concurrent reports whether the log has made calls from background threads.
func (c *caseRunner) concurrent() bool { return c.dir != nil && c.dir.threads.concurrent.Load() }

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
	if s.Action == vectors.Install && !c.declared.has(adapter.Snapshots) {
		return false
	}
	if f != journalLoss {
		return s.FaultsPerRun() > 0 && (s.Action != vectors.Apply || c.declared.supports(s.Ops[0]))
	}
	return s.Action == vectors.Recover || s.Action == vectors.Install && c.Steps[step-1].Action != vectors.Recover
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
	if p.fault == journalLoss {
		p.armed = true
		_, err := c.runFault(ctx, p, control.findings)
		return err
	}
	if err := c.tearLongMessage(ctx, p, control); err != nil {
		return err
	}
	return c.injectAtEachCall(ctx, p, control)
}

// injectAtEachCall gives the plan's fault to each call of its step. On the driver's disk, a crash also follows the reply.
func (c *caseRunner) injectAtEachCall(ctx context.Context, p plan, control *run) error {
	p.armed = true
	s, calls := c.Steps[p.step], control.stepCalls[p.step]
	if len(calls) > 1 {
		if err := c.survey(ctx, p); err != nil {
			return err
		}
	}
	err := c.eachCall(p, calls, func(call int, target callID) (bool, error) {
		p.call, p.targets[0] = call, target
		atWrite := c.dir != nil && calls[call].kind == powerfs.Write
		if atWrite && p.long != "" {
			return true, nil // the next fsync, or the reply, follows the same writes
		}
		reached, err := c.injectAtCall(ctx, p, atWrite, control.findings)
		if reached {
			c.noteFaultIn(s)
		}
		return reached, err
	})
	if err != nil || c.dir == nil || p.fault == ioError || s.Action == vectors.Recover {
		return err
	}
	_, err = c.injectAtCall(ctx, p.movedAfterReply(), false, control.findings)
	return err
}

// eachCall tries the calls of a request. The driver's disk has recorded them in an earlier run. An adapter with faults
// of its own is asked for one after another, until it does not reach one.
func (c *caseRunner) eachCall(p plan, recorded []callID, try func(call int, target callID) (reached bool, err error)) error {
	for call := range maxCalls {
		if c.dir != nil && call == len(recorded) {
			return nil
		}
		var reached bool
		var err error
		if c.concurrent() {
			reached, err = try(call, recorded[call])
		}
		if err == nil && !reached { // only its number identifies a call on a file with a random name
			reached, err = try(call, callID{})
		}
		if err != nil || !reached && c.dir == nil {
			return err
		}
	}
	cause := fmt.Sprintf(`step %d: "reached" is true for each of %d calls, which is the limit`, p.step, maxCalls)
	return &ProtocolError{adapter.Do(c.Steps[p.step].Action), cause}
}

// injectAtCall runs the plan with each disk that its fault can leave, and with each way to go on from there.
func (c *caseRunner) injectAtCall(ctx context.Context, p plan, atWrite bool, explained []finding) (reached bool, err error) {
	p.search = &lossSearch{tried: map[lossID]bool{}, atWrite: atWrite}
	for runs := 0; runs < maxRunsPerLoss*max(len(c.statesAfter(p)), 1); runs++ {
		loss, found := c.nextLoss(p)
		if !found {
			break
		}
		p.loss = loss
		states := c.statesAfter(p)
		r, err := c.runFault(ctx, p, explained)
		if err != nil || !r.reachedAll() {
			return false, err
		}
		p.loss = r.plan.loss
		p.search.tried[p.loss.id] = true
		if states != nil && !c.concurrent() {
			planned := states[p.loss.index]
			c.seen[c.recoveryKey(p, planned.digest, planned.acknowledged)] = true
		}
		if r.repeats {
			continue
		}
		c.compareWithCrash(r)
		explained := slices.Concat(explained, r.findings)
		for _, way := range r.detours {
			other := r.plan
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
	// The runs of crashThenPowerLoss recover from the same disks as those of processCrash.
	if p.fault == ioError || p.fault == processCrash && c.declared.has(adapter.PowerLoss) {
		return nil
	}
	kinds := []adapter.FaultKind{adapter.CrashAtCall}
	if c.declared.has(adapter.IOErrors) {
		kinds = append(kinds, adapter.ErrorAtCall)
	}
	for _, kind := range kinds {
		err := c.eachCall(p, first.restartCalls, func(call int, target callID) (bool, error) {
			p.second, p.targets[1] = &adapter.Fault{Kind: kind, Call: call}, target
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
	r.plan.search = nil // a run that repeats this plan keeps its loss
	if err != nil || !r.reachedAll() {
		return r, err
	}
	c.injected[p.fault]++
	if r.assumesTear {
		c.blameTear(r)
	}
	if r.readCache {
		err = c.blameFailedFsync(ctx, r, explained)
	}
	c.record(r, explained)
	return r, err
}
