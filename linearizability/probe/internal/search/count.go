package search

import (
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/verdict"
)

// laterRun is added to a script's number if an earlier run of that script may have a directory.
const laterRun = 1_000_000

// claimNumber returns the number for the directory of one run of a script.
func (e *exploring) claimNumber(c *exhaustive.Case) uint64 {
	for number := uint64(c.Number); ; number += laterRun {
		if _, taken := e.numbers.LoadOrStore(number, true); !taken {
			return number
		}
	}
}

// count adds an outcome to the summary.
func (e *exploring) count(o outcome) error {
	var evidence *check.Evidence
	r := o.Recording
	e.summary.Grid.add(o.Script.Script, o.Status)
	switch o.Status {
	case decision.Skipped:
		return nil
	case decision.Undecided:
		return e.listUndecided(o)
	case decision.Passed:
		evidence = r.played.Result.Evidence
	case decision.Old:
		e.listOld(r.probe())
	case decision.Known, decision.Failed:
		if e.examiner.Count(r.failure); !r.failure.Shrunk {
			e.unexamined++
		}
	}
	e.summary.CatchUps.Add(r.played.Result.Faults)
	// Every script with a purge may have an excused failure, such as a wrong counter.
	if (o.Status == decision.Old || o.Status == decision.Known) && e.missingEvidence() != "" {
		evidence = baseline.Of(r.played).Evidence()
	}
	if evidence != nil {
		e.summary.Evidence = check.TotalEvidence([]check.Result{{Evidence: e.summary.Evidence}, {Evidence: evidence}})
	}
	return nil
}

// listOld counts a script that fails as on the baseline under its worst violation.
func (e *exploring) listOld(p *live.Probe) {
	if p.Result.Baseline == nil || len(p.Result.Baseline.Shared) == 0 {
		return
	}
	v, all := triage.Worst(p.Result.Baseline.Shared), &e.summary.OldFailures
	own := OldFailure{Class: string(v.Class), Read: p.ReadOf(v), Script: p.Script.String(), Reason: v.Reason}
	i := slices.IndexFunc(*all, func(f OldFailure) bool { return f.Class == own.Class && f.Read == own.Read })
	if i < 0 {
		i, *all = len(*all), append(*all, own)
	}
	listed := &(*all)[i]
	if listed.Failures++; len(own.Script) < len(listed.Script) {
		listed.Script, listed.Reason = own.Script, own.Reason
	}
}

// listUndecided keeps the history and the logs of an undecided script, unless it resembles an earlier one.
func (e *exploring) listUndecided(o outcome) error {
	if o.Like >= 0 {
		e.undecided[o.Like].Similar++
		return nil
	}
	u, p := Undecided{Reason: o.Reason}, o.Recording.probe().Copy()
	if f := o.Recording.failure; f != nil && !f.HasFiles() {
		u.Seed = f.Number
	} else {
		u.Seed = e.claimNumber(o.Script)
	}
	e.undecided = append(e.undecided, u)
	return p.StoreScript(ScriptDir(e.Out, u.Seed), triage.Undecided+"\n"+p.Script.String(), bugreport.WriteFiles)
}

// missingEvidence says why the replies so far prove nothing, or returns "".
func (e *exploring) missingEvidence() string {
	switch evidence, c := e.summary.Evidence, e.plan.Default.Profile.Contract(); {
	case evidence.Messages == 0:
		return "no message was read back"
	case evidence.PurgesSeen == 0 && (e.plan.Steps > 1 || e.atCalls()) && !c.AllowsRetention():
		return "no reply shows that a purge took effect"
	}
	return ""
}

// update writes the result so far, and passes it on.
func (e *exploring) update(t decision.Tally, unfinished bool) error {
	r := &e.summary
	r.Passed, r.Old = t[decision.Passed], t[decision.Old]
	r.Probes = r.Passed + r.Old + t[decision.Known] + t[decision.Undecided] + t[decision.Failed]
	r.Undecided, r.Warnings = append([]Undecided{}, e.undecided...), e.root.Warnings()
	if e.plan != nil {
		r.Scopes, r.Missing = e.scripts.Scopes(), e.scripts.Missing()
	}
	v, reason := t.Verdict(r.Missing)
	switch {
	case unfinished || r.Reason != "" || v == verdict.Fail:
	case r.Probes == 0 && e.Shards > 0:
		r.Reason = fmt.Sprintf("shard %s has no scripts; use fewer shards, or more steps", r.Shard)
	case len(e.undecided) == decision.MaxUndecided:
		r.Reason = fmt.Sprintf("the probe stopped after %d different scripts were undecided", decision.MaxUndecided)
	case v == verdict.Pass:
		r.Reason = e.missingEvidence()
	default:
		r.Reason = reason
	}
	err := e.save(v, unfinished)
	if e.Updated != nil {
		e.Updated(r)
	}
	return err
}
