package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/bugreport"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/excerpt"
)

// maxUndecided is the number of different undecided scripts after which an exhaustive probe stops.
const maxUndecided = 5

// examine queues the failures of a batch, and arranges another run for the scripts that it has not decided.
func (e *exploring) examine(ctx context.Context, b *sharedRun) {
	var again []*exhaustive.Case
	for i, c := range b.cases {
		switch o := &b.outcomes[i]; {
		case o.Verdict == verdict.Pass:
		case o.Verdict == verdict.Fail:
			e.queue.add(newFailure(c, *o, b))
		case errors.Is(o.Err, run.ErrUsage) || errors.Is(o.Err, adapter.ErrProtocol):
			e.err = run.Usage(o.Err)
			return
		case !e.stopsNode(c) && !e.containsUndecided(c):
			again = append(again, c)
		}
	}
	e.runAgain(ctx, b, again)
}

// examineFailures examines the failures that are due. Those with a fault at a call share no replays, so it
// takes only the first of them.
func (e *exploring) examineFailures(ctx context.Context) {
	n := 1
	if !e.atCalls() {
		n = len(e.dueFailures())
	}
	failures := e.queue.take(n)
	if failures[0].unconfirmed {
		e.examineAlone(ctx, failures[0].Case, errUnconfirmed)
		return
	}
	again := e.attribute(ctx, failures)
	for _, b := range batchesOf(again) {
		var cases []*exhaustive.Case
		for _, f := range again {
			if f.batch == b {
				cases = append(cases, f.Case)
			}
		}
		e.runAgain(ctx, b, cases)
	}
}

func batchesOf(failures []*failedScript) (batches []*sharedRun) {
	for _, f := range failures {
		if !slices.Contains(batches, f.batch) {
			batches = append(batches, f.batch)
		}
	}
	return batches
}

// runAgain arranges another run for scripts that batch b has not decided.
func (e *exploring) runAgain(ctx context.Context, b *sharedRun, again []*exhaustive.Case) {
	switch {
	case len(again) == 0 || ctx.Err() != nil:
	case b.crashed && len(again) > 1: // the halves show which script crashes the broker
		half := len(again) / 2
		e.retries = slices.Insert(e.retries, 0, &sharedRun{cases: again[:half], repeated: true}, &sharedRun{cases: again[half:], repeated: true})
	case len(again) > 2 && (!b.repeated || len(again) <= len(b.cases)/2):
		e.retries = append(e.retries, &sharedRun{cases: again, repeated: true})
	default:
		for _, c := range again {
			e.alone = append(e.alone, undecidedScript{c, cmp.Or(b.outcomes[slices.Index(b.cases, c)].Err, errOverdue)})
		}
	}
}

// The reasons for which a script that has failed runs again.
var (
	errOverdue     = errors.New("the broker had not caught up")
	errUnconfirmed = errors.New("its failure needs a real kill")
)

// examineAlone decides a script that its batch did not, for the given reason.
func (e *exploring) examineAlone(ctx context.Context, c *exhaustive.Case, reason error) (passed bool) {
	if e.stopping(ctx) {
		e.unexamined++
	} else if !e.stopsNode(c) && (reason == errUnconfirmed || !e.containsUndecided(c)) {
		e.root.Say("script %d runs again alone: %s", c.Number, excerpt.Message(e.root.Redact(reason)))
		p, err := sibling(e.root, c.Script)
		if err == nil {
			err = e.runAlone(ctx, c, p)
		}
		passed, e.err = p.Result.Verdict == verdict.Pass, cmp.Or(err, e.err, e.update(true))
	}
	return passed
}

// countPasses counts the scripts of a batch that have passed, and reports whether all have.
func (e *exploring) countPasses(b *sharedRun) bool {
	before := e.summary.Passed
	for i, c := range b.cases {
		if o := &b.outcomes[i]; o.Verdict == verdict.Pass {
			e.pass(c, &o.Evidence)
		}
	}
	return e.summary.Passed-before == len(b.cases)
}

func (e *exploring) pass(c *exhaustive.Case, evidence *check.Evidence) {
	e.plan.Decided(c)
	e.summary.Probes++
	e.summary.Passed++
	e.summary.Evidence = check.TotalEvidence([]check.Result{{Evidence: e.summary.Evidence}, {Evidence: evidence}})
}

// stopsNode reports whether a script contains one that makes a node fail, and then counts it as left out. It
// would end every batch that it is in.
func (e *exploring) stopsNode(c *exhaustive.Case) bool {
	for _, cause := range e.causes {
		f := &triage.Failure{Script: c.Script, Version: cause.Version}
		if slices.Contains(cause.Classes, broker.NodeFailed) && triage.Compare(cause.Failure, f) >= triage.Contains {
			cause.finding.Skipped++
			return true
		}
	}
	return false
}

// containsUndecided reports whether a script contains one that was undecided or has its fault at the same call,
// and then counts it there.
func (e *exploring) containsUndecided(c *exhaustive.Case) bool {
	for _, other := range e.undecided {
		sameCall := e.atCalls() && c.SameFault(other) && c.Neighbours(other)
		if sameCall || triage.Compare(&triage.Failure{Script: other.Script}, &triage.Failure{Script: c.Script}) >= triage.Contains {
			i := slices.IndexFunc(e.summary.Undecided, func(u Undecided) bool { return u.Seed == uint64(other.Number) })
			e.summary.Undecided[i].Similar++
			e.summary.Probes++
			return true
		}
	}
	return false
}

// runAlone runs p, which replays a script on a broker of its own.
func (e *exploring) runAlone(ctx context.Context, c *exhaustive.Case, p *run.Probe) (err error) {
	p.MoveTo(ScriptDir(e.Out, uint64(c.Number)))
	e.whileSearching(ctx, func() {
		if err = p.Check(ctx); err == nil {
			reproduce.ConfirmNodeFailure(ctx, p)
		}
	})
	r := p.Result
	if err == nil {
		e.plan.Traced(c, r.Faults, r.Topic, r.Verdict != verdict.Pass)
	}
	for _, leftover := range p.Leftovers {
		e.root.WarnOfLeftover("%s", leftover)
	}
	switch {
	case err != nil:
		return err
	case r.Verdict == verdict.Fail:
		e.neverCatchesUp = e.neverCatchesUp || p.Overdue
		o := exhaustive.Outcome{Verdict: verdict.Fail, Violations: r.Violations, Played: p.Played}
		e.attribute(ctx, []*failedScript{newFailure(c, sharedOutcome{Outcome: o, probe: p}, nil)})
		if r.Reproduction == nil {
			return errors.Join(e.err, result.Remove(p.Out))
		}
		return e.err
	case r.Verdict == verdict.Pass:
		e.pass(c, r.Evidence)
		return result.Remove(p.Out)
	case script.MissedCall(p.Played):
		e.plan.Missed(c)
		return result.Remove(p.Out)
	case ctx.Err() != nil:
		return result.Remove(p.Out)
	}
	e.summary.Probes++
	e.summary.Undecided = append(e.summary.Undecided, Undecided{Seed: uint64(c.Number), Reason: r.Reason})
	if e.undecided = append(e.undecided, c); len(e.undecided) == maxUndecided {
		e.summary.Reason = fmt.Sprintf("the probe stopped after %d different scripts were undecided", maxUndecided)
	}
	return errors.Join(bugreport.WriteFiles(p), os.WriteFile(p.Path(result.ScriptFile), []byte(triage.Undecided+"\n"+c.String()), 0o644))
}
