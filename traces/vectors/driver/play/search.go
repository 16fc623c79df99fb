package play

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/model/undecided"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

// maxCalls limits the calls of one request.
const maxCalls = 5000

// A caseResult is what the runs of one case have found.
type caseResult struct {
	leftOut bool // the case needs a feature that the adapter lacks
	// inapplicable is set for a case on several segments that the log has no use for.
	inapplicable bool
	begun        bool
	runs         int
	injected     map[*Fault]int
	blocked      map[blockedFault]bool
	// covered has each call of the case, and is true for those that have had a fault.
	covered    map[callKey]bool
	installed  int
	refused    int // snapshots
	tested     map[vectors.Guarantee]bool
	failures   []Failure
	undecided  string
	reasonName undecided.Name
	// storesLong is set if the log has been sent a message that is longer than a page, and has not refused it.
	storesLong, refusesLong bool
	evidence
}

// A blockedFault is one that a step does not get, because every way to that step fails.
type blockedFault struct {
	step  int
	fault *Fault
}

func newCaseResult(c Case, declared client.Declaration) *caseResult {
	return &caseResult{
		leftOut:  c.recreates() && !declared.Has(adapter.Recreation),
		injected: map[*Fault]int{}, blocked: map[blockedFault]bool{}, covered: map[callKey]bool{}, tested: map[vectors.Guarantee]bool{},
	}
}

// A caseRunner runs one variant of a case with each of its faults.
type caseRunner struct {
	*caseResult
	Case
	variant     Variant
	declared    client.Declaration
	options     Options
	after       []judge.Table // the outcomes after each step
	interrupted []judge.Table // the outcomes of a crash within each step
	messages    []string      // those by which the disk recognizes a record
	faultless   []Finding     // what the runs without a fault have found

	// On a filling, unfilled is the same case without one, and unfilledClasses holds what cheaper runs have covered.
	unfilled        *caseRunner
	unfilledClasses map[string]bool

	// Both belong to the adapter that has the case in the current round.
	injector inject.Injector
	rerunner *Rerunner

	inexact  bool            // deletions may stop below their offset
	controls map[string]*run // the runs without a fault
	recovered

	pending []target
	// taken holds the targets that have left pending. It is nil until the targets have been listed.
	taken map[targetKey]bool
	// plannedConcurrent is set if the log had shown its threads when they were listed.
	plannedConcurrent bool
	// beyondSmoke is set during the runs that a smoke run leaves out.
	beyondSmoke bool
	// defers is set while the faults in a recovery become pending targets, instead of following their first fault.
	defers bool
}

func newCaseRunner(c Case, result *caseResult, v Variant, declared client.Declaration, o Options) *caseRunner {
	if v.filled() {
		declared = declared.WithoutPeers()
	}
	runner := &caseRunner{caseResult: result, Case: c, variant: v, declared: declared, options: o}
	runner.beyondSmoke = !c.Quick && c.segments == 0 && c.full == nil
	runner.inexact = c.Suite == vectors.DeleteRecordsSuite && slices.Contains(o.Waive, vectors.ExactDeletion)
	for _, s := range c.Steps {
		runner.after = append(runner.after, judge.NewTable(s.Outcomes, s.Resend, declared.Features))
		runner.interrupted = append(runner.interrupted, judge.NewTable(s.Interrupted, s.Resend, declared.Features))
	}
	runner.interrupted[0], runner.messages = runner.after[0], c.distinctiveMessages()
	return runner
}

// controlKey is equal for the plans whose crashes lose power in the same steps.
func (c *caseRunner) controlKey(p Plan) (key string) {
	for i, s := range c.Steps {
		if s.Action == vectors.Crash {
			key += fmt.Sprint(c.losesPower(p, i), " ")
		}
	}
	if p.direct {
		key += fmt.Sprint(p.Step)
	}
	return key
}

// control returns the run of a plan without its fault, so that only the failures that need the fault are attributed to it.
func (c *caseRunner) control(ctx context.Context, p Plan) (*run, error) {
	key := c.controlKey(p)
	if r := c.controls[key]; r != nil {
		return r, nil
	}
	earliest := c.earliestPlan(p)
	earliest.listsLosses = p.listsLosses
	r, err := c.run(ctx, earliest, nil)
	r.plan.listsLosses = false // a run that repeats a failure needs no list
	c.record(r, c.faultless)
	r.story, r.transcript, r.lastCrash = nil, nil, powerfs.Aftermath{} // each case keeps its controls until the last round
	c.controls[key], c.faultless = r, append(c.faultless, r.findings...)
	return r, err
}

// earliestPlan returns the first plan that shares its control with p. A run checks nothing before the step of its plan.
func (c *caseRunner) earliestPlan(p Plan) Plan {
	key := c.controlKey(p)
	for step := range p.Step {
		for _, f := range []*Fault{ProcessCrash, PowerLoss, CrashThenPowerLoss} {
			if earlier := (Plan{Fault: f, Step: step, direct: p.direct}); c.controlKey(earlier) == key {
				return earlier
			}
		}
	}
	return Plan{Fault: p.Fault, Step: p.Step, direct: p.direct}
}

// checkEvidence compares the controls with crashes and with power losses, and withholds the journal from the harsher.
func (c *caseRunner) checkEvidence(ctx context.Context, harshest *run) error {
	c.comparePowerLoss(c.controls[c.controlKey(Plan{Fault: ProcessCrash})].recoveries, harshest.recoveries)
	return c.withholdJournal(ctx, harshest)
}

// inject makes the runs of a target.
func (c *caseRunner) inject(ctx context.Context, t target) error {
	p := t.plan
	c.taken[t.key()] = true
	control, err := c.control(ctx, p)
	switch {
	case err != nil:
		return err
	case !p.Armed && p.Step == 0 && p.Fault == PowerLoss:
		return c.checkEvidence(ctx, control)
	case !p.Armed:
		return nil
	case control.failedBy(p.Step):
		c.blocked[blockedFault{p.Step, p.Fault}] = true
		return nil
	case p.Second != nil:
		return c.injectSecond(ctx, t)
	case p.Fault == journalLoss:
		_, err := c.runFault(ctx, p, control.findings)
		return err
	case p.Long != "":
		return c.tearLongMessage(ctx, p, control)
	}
	err = c.injectAtPlace(ctx, p, control)
	if key, counts := c.callKeyOf(p); counts && err == nil {
		c.covered[key] = true
	}
	return err
}

// tearLongMessage injects the power losses or the kills that tear an append, unless the log refuses a long message.
func (c *caseRunner) tearLongMessage(ctx context.Context, p Plan, short *run) error {
	if c.refusesLong {
		return nil
	}
	control, err := c.run(ctx, Plan{Fault: p.Fault, Step: p.Step, direct: p.direct, Long: p.Long}, nil)
	if err != nil {
		return err
	}
	if control.refusedFirst(func(o adapter.Op) bool { return slices.Contains(o.Messages, p.Long) }) {
		c.refusesLong = true
		return nil
	}
	c.storesLong = true
	c.record(control, short.findings)
	if control.failedBy(p.Step) {
		return nil
	}
	calls, first := control.stepCalls[p.Step], control.firstLongerCall(short, p.Step)
	for call, id := range calls {
		if call < first {
			continue // the disk is still that of the short message
		}
		if id.Kind == powerfs.Write && p.Fault.Power {
			continue // the next fsync, or the reply, follows the same writes
		}
		p.Call, p.targets[0] = call, id
		if err := c.injectAtPlace(ctx, p, control); err != nil {
			return err
		}
	}
	return c.injectAtPlace(ctx, p.MovedAfterReply(), control)
}

// firstLongerCall returns the first call of a step that differs from that of a run with a short message, or that
// may hold a long message at the same size. It returns 0 if it cannot tell.
func (r *run) firstLongerCall(short *run, step int) int {
	sizes, shortSizes := r.stepSizes[step], short.stepSizes[step]
	for call := range min(len(sizes), len(shortSizes)) {
		if sizes[call] != shortSizes[call] || sizes[call] >= powerfs.PageSize || r.stepCalls[step][call] != short.stepCalls[step][call] {
			return call
		}
	}
	return 0
}

// injectAtPlace gives the plan's fault to its call, or to the reply.
func (c *caseRunner) injectAtPlace(ctx context.Context, p Plan, control *run) error {
	if len(control.stepCalls[p.Step]) > 1 {
		if err := c.survey(ctx, p); err != nil {
			return err
		}
	}
	atWrite := p.targets[0].Kind == powerfs.Write
	return c.tryCall(p.Step, p.Call, p.targets[0], func(call int, id inject.CallID) (bool, error) {
		p.Call, p.targets[0] = call, id
		reached, err := c.injectAtCall(ctx, p, atWrite, control.findings)
		if c.variant.hasCostlyViews() {
			c.freeUnsharedDisks()
		}
		return reached, err
	})
}

// tryCall tries one call of a request. For EveryCall, it tries one after another, until the adapter does not reach one.
func (c *caseRunner) tryCall(step, call int, id inject.CallID, try func(call int, id inject.CallID) (reached bool, err error)) error {
	if call != inject.EveryCall {
		if c.injector.Concurrent() && id != (inject.CallID{}) {
			if reached, err := try(call, id); err != nil || reached {
				return err
			}
		}
		_, err := try(call, inject.CallID{}) // only its number identifies a call on a file with a random name
		return err
	}
	for call := range maxCalls {
		if reached, err := try(call, inject.CallID{}); err != nil || !reached {
			return err
		}
	}
	cause := fmt.Sprintf(`step %d: "reached" is true for each of %d calls, which is the limit`, step, maxCalls)
	return &client.ProtocolError{Request: adapter.Do(c.Steps[step].Action), Cause: cause}
}

// injectAtCall runs the plan with each disk that its fault can leave, and with each way to go on from there.
func (c *caseRunner) injectAtCall(ctx context.Context, p Plan, atWrite bool, explained []Finding) (reached bool, err error) {
	p.search = &lossSearch{tried: map[inject.LossID]bool{}, atWrite: atWrite}
	for runs := 0; runs < maxRunsPerLoss*max(len(c.statesAfter(p)), 1); runs++ {
		loss, found := c.nextLoss(p)
		if !found {
			break
		}
		p.Loss = loss
		states := c.statesAfter(p)
		r, err := c.runFault(ctx, p, explained)
		if err != nil || !r.reachedAll() {
			return false, err
		}
		p.Loss = r.plan.Loss
		p.search.tried[p.Loss.Id] = true
		if states != nil && !c.injector.Concurrent() {
			planned := states[p.Loss.Index]
			c.seen[c.recoveryKey(p, planned.digest, planned.acknowledged)] = true
		}
		if r.repeats {
			continue
		}
		c.compareWithCrash(r)
		explained := slices.Concat(explained, r.findings)
		for _, way := range r.detours {
			other := r.plan
			other.Detour = way
			if _, err := c.runFault(ctx, other, explained); err != nil {
				return false, err
			}
		}
		for _, second := range c.secondTargets(r, explained) {
			if c.defers {
				c.pending = append(c.pending, second)
			} else if err := c.injectSecond(ctx, second); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// injectSecond repeats a run with a crash, and adds a fault in the recovery from that crash.
func (c *caseRunner) injectSecond(ctx context.Context, t target) error {
	p := t.plan
	return c.tryCall(p.Step, p.Second.Call, p.targets[1], func(call int, id inject.CallID) (bool, error) {
		p.Second, p.targets[1] = &adapter.Fault{Kind: p.Second.Kind, Call: call}, id
		r, err := c.runFault(ctx, p, t.explained)
		if err == nil && r.recoveryUndone && p.Second.Kind == adapter.CrashAtCall { // a kill leaves a half-done repair
			killed := p
			killed.KillsRecovery = true
			_, err = c.runFault(ctx, killed, slices.Concat(t.explained, r.findings))
		}
		return r.reachedAll(), err
	})
}

// runFault makes one run with faults, and records it if it has reached them.
func (c *caseRunner) runFault(ctx context.Context, p Plan, explained []Finding) (*run, error) {
	r, err := c.run(ctx, p, explained)
	r.plan.search = nil // a run that repeats this plan keeps its loss
	if err != nil || !r.reachedAll() {
		return r, err
	}
	c.injected[p.Fault]++
	if r.assumesTear {
		c.blameTear(r)
	}
	if r.readCache {
		err = c.blameFailedFsync(ctx, r, explained)
	}
	c.record(r, explained)
	return r, err
}
