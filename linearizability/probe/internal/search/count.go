package search

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/bugreport"
	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

// maxUndecided is the number of different undecided scripts after which an exhaustive probe stops.
const maxUndecided = 5

// countPass counts a script that has passed, or has failed as on the baseline.
func (e *exploring) countPass(c *exhaustive.Case, p *run.Probe) {
	e.cases.Decided(c)
	if e.summary.Probes++; p.Old != nil {
		e.summary.Old++
		return
	}
	e.summary.Passed++
	e.summary.Evidence = check.TotalEvidence([]check.Result{{Evidence: e.summary.Evidence}, {Evidence: p.Result.Evidence}})
}

// countIfSettled counts a failed script whose examination has ended, and reports whether it has.
func (e *exploring) countIfSettled(f *failedScript) bool {
	if !f.Settled() {
		return false
	}
	switch e.err = errors.Join(e.err, f.WriteFiles()); {
	case f.Finding != nil:
		e.cases.Decided(f.planned)
		e.examiner.Count(f.Failure)
		if e.summary.Probes++; !f.Shrunk {
			e.unexamined++
		}
	case f.Result.Verdict == verdict.Undecided && len(f.Result.Violations) == 0:
		// The baseline has the script's violations too, but the script did not run to its end.
		b := f.batch
		e.collect(&sharedRun{cases: []*exhaustive.Case{f.planned}, probes: []*run.Probe{f.Probe}, attempt: b.attempt, alone: b.alone, cutOff: b.cutOff})
	case f.Unclear != "":
		e.countUndecided(f.planned, f.Probe, f.Unclear)
	default:
		e.countPass(f.planned, f.Probe)
	}
	return true
}

// countUndecided keeps the history and the logs of an undecided script, unless it contains an earlier one.
func (e *exploring) countUndecided(c *exhaustive.Case, p *run.Probe, reason string) {
	if e.containsUndecided(c) {
		return
	}
	e.summary.Probes++
	if len(e.undecided) == maxUndecided {
		e.summary.Undecided[maxUndecided-1].Similar++
		return
	}
	e.summary.Undecided = append(e.summary.Undecided, Undecided{Seed: uint64(c.Number), Reason: reason})
	if e.undecided = append(e.undecided, c); len(e.undecided) == maxUndecided && len(e.summary.Groups) == 0 {
		e.summary.Reason = fmt.Sprintf("the probe stopped after %d different scripts were undecided", maxUndecided)
	}
	e.err = errors.Join(e.err, p.StoreScript(ScriptDir(e.Out, uint64(c.Number)), triage.Undecided+"\n"+p.Script.String(), bugreport.WriteFiles))
}

// containsUndecided reports whether a script contains one that was undecided or has its fault at the same call,
// and then counts it there.
func (e *exploring) containsUndecided(c *exhaustive.Case) bool {
	for _, other := range e.undecided {
		sameCall := e.atCalls() && e.calls.Neighbours(c, other)
		if sameCall || triage.Compare(&triage.Failure{Script: other.Script}, &triage.Failure{Script: c.Script}) != triage.Different {
			i := slices.IndexFunc(e.summary.Undecided, func(u Undecided) bool { return u.Seed == uint64(other.Number) })
			e.summary.Undecided[i].Similar++
			e.summary.Probes++
			return true
		}
	}
	return false
}

// leaveRest reports the failures and crashes that the probe has ended before.
func (e *exploring) leaveRest(interrupt context.Context) {
	for _, f := range e.failures {
		e.examiner.Leave(f.Failure)
		e.countIfSettled(f)
	}
	for _, b := range e.crashes {
		i := slices.IndexFunc(b.probes, nodeFailed)
		e.countUndecided(b.cases[i], b.probes[i], b.probes[i].Result.Reason)
	}
	if e.unexamined > 0 && interrupt.Err() == nil {
		e.root.Warn("%d of the failing scripts were not replayed, and count in a group only because they resemble it; they may show other bugs", e.unexamined)
	}
}
