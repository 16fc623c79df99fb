package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"purgelab/linearizability/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/bugreport"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

const (
	// maxFindings is the number of different failing scripts after which an exhaustive probe stops.
	maxFindings = 100
	// A control that should fail is replayed minRounds times before it counts as passing, or up to
	// maxRounds times if its cause depends on timing.
	minRounds, maxRounds = 2, 6
)

// failedScript is a script of the plan that has failed.
type failedScript struct {
	*exhaustive.Case
	sharedOutcome
	// batch is the run in which the script failed, or nil if it ran alone.
	batch    *sharedRun
	priority priority
	// pending holds its violations that are not attributed yet.
	pending []*suspect
	// unconfirmed is set if failing calls stood in for the script's kill; see fault.Group.ShareCalls.
	unconfirmed bool
	// finding is the one under which the script counts: the first that is new, or else a known one.
	finding *triage.Finding
}

func newFailure(c *exhaustive.Case, o sharedOutcome, b *sharedRun) *failedScript {
	f := &failedScript{Case: c, sharedOutcome: o, batch: b}
	f.pending = suspects(f, c.Script, o.Violations, o.Played)
	return f
}

// suspect is a violation that is not attributed yet.
type suspect struct {
	// Failure has the script up to the violation. That is the failed script, or a control that was made from it.
	*triage.Failure
	violation check.Violation
	of        *failedScript
	// cause is set if the suspect itself has been trimmed to that finding.
	cause *triage.Finding
}

// cause is a pattern under which the failures that contain it may count for a finding.
type cause struct {
	*triage.Failure
	finding *triage.Finding
}

// control is a script that is replayed to test a cause.
type control struct {
	script  *script.Script
	runs    int
	decided bool
	// patient is set if a violation of the script would count as a bug, so that no wait may be shortened.
	patient bool
	// violations and played are those of the latest run that failed.
	violations []check.Violation
	played     []script.Played
}

// attribute counts each failed script under a finding. It attributes each of a script's harms, so that a
// known or minor one hides no other. A harm that no cause explains is followed up, and becomes a cause.
//
// If the broker was overdue, the other topics may have kept it busy, so a script with a new harm first runs
// alone. Once such a script has passed, attribute returns the others for another batch.
func (e *exploring) attribute(ctx context.Context, failures []*failedScript) (again []*failedScript) {
	for overloaded := false; e.err == nil; {
		unexplained, waiting, due := e.explainAll(failures)
		failures = slices.DeleteFunc(failures, func(f *failedScript) bool { return len(f.pending) == 0 && e.count(f) })
		if len(failures) > 0 && e.givesWay(ctx, failures[0]) && !overloaded {
			e.queue.putBack(failures)
			return again
		}
		if controlsFirst(unexplained, waiting) && !e.stopping(ctx) {
			e.runControls(ctx, due)
		} else if len(unexplained) == 0 {
			break
		} else if s := unexplained[0]; s.of.Overdue {
			if overloaded {
				again = append(again, s.of)
			} else {
				overloaded = e.examineOverdue(ctx, s)
			}
			failures = slices.DeleteFunc(failures, func(f *failedScript) bool { return f == s.of })
		} else if len(e.summary.Groups) == 0 && e.summary.Reason == "" || !e.stopping(ctx) {
			err := e.followUp(ctx, s)
			e.err = errors.Join(e.err, err, e.update(true))
		} else {
			break
		}
	}
	for _, f := range failures {
		if !e.count(f) {
			e.unexamined++
		}
	}
	return again
}

// explainAll removes the pending suspects that a finding explains. It returns the others in the order of their
// scripts: those that no cause can explain, and those that wait for the given controls.
func (e *exploring) explainAll(failures []*failedScript) (unexplained, waiting []*suspect, due []*control) {
	for _, f := range failures {
		all := f.pending
		f.pending = nil
		for i := 0; i < len(all); i++ {
			switch finding, hidden, needed := e.explain(all[i]); {
			case finding != nil:
				if all = append(all, hidden...); f.finding == nil || f.finding.KnownAs != nil {
					f.finding = finding
				}
				continue
			case needed != nil:
				waiting, due = append(waiting, all[i]), append(due, needed...)
			default:
				unexplained = append(unexplained, all[i])
			}
			f.pending = append(f.pending, all[i])
		}
	}
	return unexplained, waiting, due
}

// controlsFirst reports whether the controls of the waiting suspects precede the trimming of the next
// unexplained one. Controls share their batches, so they are left to accumulate.
func controlsFirst(unexplained, waiting []*suspect) bool {
	if len(unexplained) == 0 || len(waiting) == 0 {
		return len(waiting) > 0
	}
	next := unexplained[0].of.priority
	return next >= repetition && (len(waiting) > len(unexplained) || waiting[0].of.priority < next)
}

// examineOverdue runs the script of a suspect alone, and reports whether it then passes.
func (e *exploring) examineOverdue(ctx context.Context, s *suspect) (passed bool) {
	// The script waits for the broker when it runs alone, when it is trimmed, and when that result is confirmed.
	if s.of.priority == slowRepetition && e.outOfTime(3*e.root.SettleTimeout) {
		e.unexamined++
	} else if passed = e.examineAlone(ctx, s.of.Case, fmt.Errorf("%w: %s", errOverdue, s.violation.Reason)); passed {
		e.root.Warn("the broker was too slow for a script that shared it with others, and passed that script alone")
	}
	return passed
}

// count counts a failed script under its finding. It returns false if it has none, or if that is known and a
// pending suspect may be new.
func (e *exploring) count(f *failedScript) bool {
	for _, s := range f.pending { // a script that has led to a new finding has failed, whatever its controls would show
		if s.cause != nil && s.cause.KnownAs == nil {
			f.finding = s.cause
		}
	}
	if f.finding == nil || f.finding.KnownAs != nil && len(f.pending) > 0 {
		return false
	}
	e.plan.Decided(f.Case)
	e.summary.Probes++
	f.finding.Count++
	return true
}

func suspects(f *failedScript, s *script.Script, violations []check.Violation, played []script.Played) (all []*suspect) {
	for _, v := range triage.Harms(violations) {
		all = append(all, &suspect{Failure: reproduce.FailureOf(f.probe, s.Until(played, v), v), violation: v, of: f})
	}
	return all
}

// explain returns the finding that explains a suspect, with the violations that the script shows without that
// cause. If it cannot tell yet, it returns the controls that have to run first.
func (e *exploring) explain(s *suspect) (finding *triage.Finding, hidden []*suspect, needed []*control) {
	causes := e.causes
	if s.cause != nil {
		causes = []cause{{&s.cause.Failure, s.cause}}
	}
	for _, c := range causes {
		relation := triage.Compare(c.Failure, s.Failure)
		if relation < triage.Contains && s.cause == nil {
			continue
		}
		// No replay can confirm a cause that seldom fails. If it is new, the verdict does not depend on that.
		rare := !c.finding.Reproduced() || c.finding.Attempts > 1
		suffices := relation == triage.Same || s.cause != nil || rare && c.finding.KnownAs == nil
		var due []*control
		if !suffices {
			if suffices, due = e.failsWithOnly(s, c); !suffices && due == nil {
				continue
			}
		}
		without := &control{decided: true}
		if rest := s.Without(c.Failure); rest != nil {
			if without = e.control(rest); !without.patient {
				*without = control{script: without.script, patient: true}
			}
		}
		switch {
		case !without.decided && without.runs < minRounds:
			return nil, nil, append(due, without)
		case due != nil:
			return nil, nil, due
		case without.decided || s.cause != nil:
			return c.finding, suspects(s.of, without.script, without.violations, without.played), nil
		}
	}
	return nil, nil, nil
}

// failsWithOnly reports whether a suspect's script does its harm with only the steps of a cause. If no
// replay has shown that yet, it returns the controls that may run again.
func (e *exploring) failsWithOnly(s *suspect, c cause) (fails bool, due []*control) {
	for _, reduced := range s.Reduced(c.Failure) {
		control := e.control(reduced)
		if triage.Shows(triage.Classes(control.violations), s.Classes[0]) {
			return true, nil
		}
		if control.runs < min(max(c.finding.Attempts, minRounds), maxRounds) {
			due = append(due, control)
		}
	}
	return false, due
}

func (e *exploring) control(s *script.Script) *control {
	s = s.Renamed()
	if e.controls[s.Key()] == nil {
		e.controls[s.Key()] = &control{script: s}
	}
	return e.controls[s.Key()]
}

// runControls runs each control once. Those with the same faults and servers share a batch.
func (e *exploring) runControls(ctx context.Context, due []*control) {
	var batches []*sharedRun
	byKey, seen := map[string]*sharedRun{}, map[*control]bool{}
	for _, c := range due {
		if seen[c] {
			continue
		}
		seen[c], c.runs = true, c.runs+1
		p, err := sibling(e.root, c.script)
		if err != nil {
			continue
		}
		impatient := e.neverCatchesUp && !c.patient
		key := fmt.Sprint(p.DeploymentKey(), c.script.FaultSteps(), impatient)
		if b := byKey[key]; b == nil || len(b.cases) >= e.plan.Topics {
			byKey[key] = &sharedRun{index: len(batches), impatient: impatient}
			batches = append(batches, byKey[key])
		}
		byKey[key].cases = append(byKey[key].cases, &exhaustive.Case{Script: c.script})
	}
	run := func(ctx context.Context, b *sharedRun) (struct{}, error) { e.runBatch(ctx, b); return struct{}{}, nil }
	e.whileSearching(ctx, func() {
		_ = batch.Run(ctx, e.jobs(), slices.Values(batches), run, func(*sharedRun, struct{}) {}) // fails only with ctx
	})
	for _, b := range batches {
		for i, o := range b.outcomes {
			c := e.control(b.cases[i].Script)
			_, skipped := errors.AsType[script.IncompleteError](o.Err)
			if c.decided = c.decided || o.Verdict != verdict.Undecided || skipped; o.Verdict == verdict.Fail {
				c.violations, c.played = o.Violations, o.Played
			}
		}
	}
}

// followUp trims a suspect's script alone, and makes both the script and the result causes.
func (e *exploring) followUp(ctx context.Context, s *suspect) error {
	p, number := s.of.probe, uint64(s.of.Number)
	e.root.Say("script %d failed; replaying it alone: %s", number, s.violation.Reason)
	first := p.Result.Reproduction == nil
	if first && s.of.history != nil { // a script that ran alone has its directory
		if err := e.writeHistory(ctx, s.of); err != nil {
			return err
		}
	}
	var f *triage.Finding
	var err error
	guesses := e.guesses(s)
	e.whileSearching(ctx, func() { f, err = e.replays.Trim(ctx, p, s.Script, s.violation, guesses...) })
	if err != nil {
		return err
	}
	// The trimmed script may be one that an earlier failure has led to.
	i := slices.IndexFunc(e.findings, func(other *triage.Finding) bool {
		return other.Reproduced() == f.Reproduced() && triage.Compare(&other.Failure, &f.Failure) == triage.Same
	})
	if i >= 0 {
		s.cause, e.causes = e.findings[i], append(e.causes, cause{s.Failure, e.findings[i]})
		if first {
			if p.Result.Reproduction = nil; s.of.history == nil { // another of its harms may need the history
				return os.RemoveAll(p.Path(result.BugFile))
			}
			return result.Remove(p.Out)
		}
		return bugreport.WriteFiles(p)
	}
	f.Number = number
	f.Recognize(e.known)
	s.cause, e.causes = f, append(e.causes, cause{&f.Failure, f}, cause{s.Failure, f})
	if e.findings = append(e.findings, f); len(e.findings) == maxFindings {
		e.summary.Reason = fmt.Sprintf("the probe stopped after %d different scripts had failed", maxFindings)
	}
	return bugreport.WriteFiles(p)
}

// writeHistory creates the directory of a failed script, with the history and the faults of its shared run.
func (e *exploring) writeHistory(ctx context.Context, f *failedScript) error {
	p := f.probe
	p.MoveTo(ScriptDir(e.Out, uint64(f.Number)))
	p.SettleTimeout = e.root.SettleTimeout // an impatient run has shortened it
	if err := result.Claim(p.Out, false); err != nil {
		return err
	}
	faults := p.Result.Faults
	p.Result.Faults, p.Result.Violations = []fault.Event{}, nil
	for _, event := range faults {
		p.RecordFault(event)
	}
	if err := os.WriteFile(p.Path(result.HistoryFile), f.history, 0o644); err != nil {
		return err
	}
	p.Decide(context.WithoutCancel(ctx))
	r := p.Result
	r.Verdict, r.Reason, r.Violations, r.Evidence = verdict.Fail, triage.Harms(f.Violations)[0].Reason, f.Violations, nil
	return nil
}
