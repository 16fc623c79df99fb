package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/padding"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// evaluate returns the run's result, with a verdict for each property. If the simulation ended
// early, a property that was not violated is undecided.
func (m *simulation) evaluate(ctx context.Context) *Result {
	r := m.seen
	if r.abandoned {
		return r
	}
	r.Violations, r.Waived = m.watch.Violations(), m.watch.Waived()
	names := invariant.For(r.design())
	if r.Settings.CompactOps > 0 {
		names = append(slices.Clone(names), invariant.Transfers(r.design())...)
	}
	for _, v := range r.Violations {
		if !slices.Contains(names, v.Property) {
			names = append(slices.Clip(names), v.Property)
		}
	}
	r.Causes = map[string]string{}
	for _, name := range names {
		// Unexpected violations come first, so the first one decides whether all are expected.
		violates := func(v invariant.Violation) bool { return v.Property == name }
		i := slices.IndexFunc(r.Violations, violates)
		if i < 0 {
			if !slices.ContainsFunc(r.Waived, violates) {
				r.Results = append(r.Results, m.notViolated(name))
			}
			continue
		}
		r.Results = append(r.Results, verdict.Result{Verdict: verdict.Fail, Property: name, Reason: r.Violations[i].String()})
		if cause := r.Violations[i].Cause; cause != "" {
			r.Causes[name] = cause
		}
	}
	// Every prefix of a linearizable history is linearizable, so an interrupted run is
	// checked too.
	r.Results = append(r.Results, m.linearizable(ctx))
	r.Verdict = verdict.Pass
	for _, x := range r.Results {
		r.Verdict = verdict.Worst(r.Verdict, x.Verdict)
	}
	return r
}

// notViolated returns the result of an invariant that has held as long as the simulation ran.
func (m *simulation) notViolated(property string) verdict.Result {
	if m.ended != nil {
		return verdict.LeftUndecided(property, undecided.Interrupted.Because("interrupted: %v", m.ended))
	}
	return verdict.Result{Verdict: verdict.Pass, Property: property}
}

func (r *Result) operations() ([]operation.Op, error) {
	if r.spill != nil {
		return r.spill.operations()
	}
	return history.Operations(HistoryFile, r.History)
}

// linearizable checks whether the run's client history is linearizable. If it is not, the result describes
// the first partition whose violation is unexpected, or else the first that has one.
func (m *simulation) linearizable(ctx context.Context) verdict.Result {
	r := m.seen
	ops, err := r.operations()
	if err != nil {
		return verdict.LeftUndecided(check.Property, undecided.HistoryUnreadable.Because("%v", err))
	}
	total, all, err := check.History(ctx, ops, r.CheckOptions())
	r.Checked = all
	if err != nil {
		return verdict.LeftUndecided(check.Property, undecided.HistoryUnreadable.Because("%v", err))
	}
	r.checked = true
	if check.ModelsDisagree(all) {
		alone := r.Settings
		alone.Checker = check.Porcupine
		total.Reason += ", as in: " + alone.Replay()
	}
	if total.Verdict != verdict.Fail {
		return total
	}
	for i, x := range all {
		if x.Verdict != verdict.Fail {
			continue
		}
		cause := m.explainHistory(ctx, ops, &all[i])
		if cause == "" {
			total = check.Total(all[i : i+1])
			delete(r.Causes, check.Property)
			break
		}
		r.Causes[check.Property] = cmp.Or(r.Causes[check.Property], cause)
	}
	total.Shown = slices.Clone(total.Shown)
	texts := []*string{&total.Reason}
	for i := range total.Shown {
		texts = append(texts, &total.Shown[i].Request, &total.Shown[i].Answer)
	}
	padding.Trim(texts...)
	return total
}

// explainHistory returns the cause that explains the violation x in a partition's history, or "". A cause explains it
// only if the history is linearizable without the replies that causes put in doubt. If that history has a violation
// too, it takes the place of x.
func (m *simulation) explainHistory(ctx context.Context, ops []operation.Op, x *check.Result) string {
	ops = slices.DeleteFunc(slices.Clone(ops), func(o operation.Op) bool { return o.Partition != x.Partition })
	rest, cause := m.watch.Undisputed(ops, lastTime(x.Shown)/sim.Millisecond)
	if cause == "" || len(rest) == 0 {
		return cause
	}
	_, results, _ := check.History(ctx, rest, m.seen.CheckOptions()) // only writing a timeline can fail
	switch again := results[0]; again.Verdict {
	case verdict.Pass:
		return cause
	case verdict.Fail:
		again.Operations, again.Unknown, again.Replies = x.Operations, x.Unknown, x.Replies
		*x = again
		x.Reason += fmt.Sprintf("; this is without the replies that %s puts in doubt", cause)
	default:
		x.Reason += fmt.Sprintf("; it is undecided whether %s explains this: %s", cause, again.Reason)
	}
	return ""
}

// lastTime returns the time by which the clients had seen all the given operations.
func lastTime(ops []verdict.Shown) (t int64) {
	for _, o := range ops {
		t = max(t, o.Call, o.Return)
	}
	return t
}

// Unanswered reports whether the run is undecided only because injected corruption stopped a replica before any
// request got a reply, as when it hits the only replica early.
func (r *Result) Unanswered() bool {
	return r.Verdict == verdict.Undecided && r.Ops > 0 && r.Effects.Stopped > 0 &&
		!slices.ContainsFunc(r.Results, func(x verdict.Result) bool { return x.Verdict != verdict.Pass && x.Property != check.Property }) &&
		r.checked && !slices.ContainsFunc(r.Checked, func(x check.Result) bool { return x.Replies > 0 || x.Verdict != verdict.Pass })
}

// Expected reports whether the run has failed, and a documented cause explains each of its violations.
func (r *Result) Expected() bool {
	return r.Verdict == verdict.Fail && len(r.Causes) == len(r.Violated())
}

// CheckOptions returns the options for the linearizability check. If the run's purge design only
// advances the log's start offset, they say that offsets continue after a purge.
func (r *Result) CheckOptions() check.Options {
	return check.Options{Semantics: semanticsOf(r.design()), Timeout: r.Settings.Timeout, Checker: r.Settings.Checker}
}

// design returns the run's design, which Settings.Complete has validated.
func (r *Result) design() replica.Design {
	d, err := replica.ParseDesign(r.Settings.Design)
	if err != nil {
		panic(err)
	}
	return d
}

// Violated lists the properties that did not hold, in the order of Results.
func (r *Result) Violated() []string {
	var out []string
	for _, x := range r.Results {
		if x.Verdict == verdict.Fail {
			out = append(out, x.Property)
		}
	}
	return out
}

// Violates reports whether a property was violated, and why.
func (r *Result) Violates(property string) (reason string, violated bool) {
	for _, x := range r.Results {
		if x.Property == property && x.Verdict == verdict.Fail {
			return x.Reason, true
		}
	}
	return "", false
}

// Failures returns the results of the violated properties in the order in which all output lists them.
// Unexpected violations come first. Invariants precede the other checks, which usually follow from them, and
// are in the order of their violation.
func (rec *Record) Failures() []verdict.Result {
	rank := func(x verdict.Result) int {
		i := slices.IndexFunc(rec.Violations, func(v invariant.Violation) bool { return v.Property == x.Property })
		if i < 0 {
			i = len(rec.Violations)
		}
		if rec.Causes[x.Property] != "" {
			i += len(rec.Violations) + 1
		}
		return i
	}
	failed := slices.DeleteFunc(slices.Clone(rec.Results), func(x verdict.Result) bool { return x.Verdict != verdict.Fail })
	slices.SortStableFunc(failed, func(a, b verdict.Result) int { return rank(a) - rank(b) })
	for i := range failed {
		if v := rec.First(failed[i].Property); v != nil {
			failed[i].Reason = v.String() // an earlier release may have stored a later reason
		}
	}
	return failed
}

// First returns the invariant violation that Failures reports for a property, or nil.
func (rec *Record) First(property string) *invariant.Violation {
	if i := slices.IndexFunc(rec.Violations, func(v invariant.Violation) bool { return v.Property == property }); i >= 0 {
		return &rec.Violations[i]
	}
	return nil
}

// verdicts returns the part of the run's Record that Failures and First read.
func (r *Result) verdicts() *Record {
	return &Record{Results: r.Results, Violations: r.Violations, Causes: r.Causes}
}

// FirstFailure returns the first violated property and the reason, in the order of Record.Failures, or empty strings.
func (r *Result) FirstFailure() (property, reason string) {
	if failed := r.verdicts().Failures(); len(failed) > 0 {
		return failed[0].Property, failed[0].Reason
	}
	return "", ""
}
