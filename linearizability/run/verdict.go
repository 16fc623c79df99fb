package run

import (
	"context"
	"fmt"
	"slices"

	"purgelab/impl/replica"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/operation"
)

// evaluate returns the run's result, with a verdict for each property. If the simulation ended
// early, a property that was not violated is undecided.
func (m *simulation) evaluate(ctx context.Context) *Result {
	r := m.seen
	r.Violations = m.watch.Violations()
	add := func(v verdict.Verdict, property, reason string) {
		r.Results = append(r.Results, verdict.Result{Verdict: v, Property: property, Reason: reason})
	}
	holds, why := verdict.Pass, ""
	if m.ended != nil {
		holds, why = verdict.Undecided, fmt.Sprintf("interrupted: %v", m.ended)
	}
	names := invariant.For(r.design())
	if r.Settings.CompactOps > 0 {
		names = append(slices.Clone(names), invariant.Transfers(r.design())...)
	}
	for _, name := range names {
		v, reason := holds, why
		for i := range r.Violations {
			if r.Violations[i].Property == name {
				v, reason = verdict.Fail, r.Violations[i].String()
				break
			}
		}
		switch {
		case name == "NoStuckReplica" && m.stuck != "":
			v, reason = verdict.Fail, m.stuck
		case name == "PurgeEventuallyApplied" && m.unmet != "":
			v, reason = verdict.Fail, m.unmet
		}
		add(v, name, reason)
	}
	// Every prefix of a linearizable history is linearizable, so an interrupted run is
	// checked too.
	r.Results = append(r.Results, r.linearizable(ctx))
	r.Verdict = verdict.Pass
	for _, x := range r.Results {
		r.Verdict = verdict.Worst(r.Verdict, x.Verdict)
	}
	return r
}

func (r *Result) operations() ([]operation.Op, error) {
	if r.spill != nil {
		return r.spill.operations()
	}
	return history.Operations(HistoryFile, r.History)
}

// linearizable checks whether the run's client history is linearizable.
func (r *Result) linearizable(ctx context.Context) verdict.Result {
	ops, err := r.operations()
	if err != nil {
		return verdict.Result{Property: check.Property, Reason: err.Error()}
	}
	total, all, err := check.History(ctx, ops, r.CheckOptions())
	r.Checked = all
	if err != nil {
		return verdict.Result{Property: check.Property, Reason: err.Error()}
	}
	if r.Ops > 0 && unanswered(all) {
		return verdict.Result{Verdict: verdict.Pass, Property: check.Property}
	}
	return total
}

// unanswered reports whether the linearizability check passed vacuously, because no request got a
// reply. That happens, for example, when the only replica stops on corruption. Such a history is not
// reported as checked, and the liveness properties decide whether the run is acceptable.
func unanswered(all []check.Result) bool {
	return !slices.ContainsFunc(all, func(r check.Result) bool { return r.Replies > 0 || r.Verdict != verdict.Pass })
}

// CheckOptions returns the options for the linearizability check. If the run's purge design only
// advances the log's start offset, they say that offsets continue after a purge.
func (r *Result) CheckOptions() check.Options {
	o := check.Options{Timeout: r.Settings.Timeout, Checker: r.Settings.Checker}
	if r.design() == replica.Advance {
		o.Semantics.Numbering = model.Continue
	}
	return o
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

// Failures returns the results of the violated properties in the order in which all output lists them. It
// begins with the one that Result.Red returns: invariants come first, in the order of their violation.
func (rec *Record) Failures() []verdict.Result {
	rank := func(x verdict.Result) int {
		if i := slices.IndexFunc(rec.Violations, func(v invariant.Violation) bool { return v.Property == x.Property }); i >= 0 {
			return i
		}
		return len(rec.Violations)
	}
	failed := slices.DeleteFunc(slices.Clone(rec.Results), func(x verdict.Result) bool { return x.Verdict != verdict.Fail })
	slices.SortStableFunc(failed, func(a, b verdict.Result) int { return rank(a) - rank(b) })
	for i := range failed {
		if k := rank(failed[i]); k < len(rec.Violations) {
			failed[i].Reason = rec.Violations[k].String() // a liveness property may have failed again at the end
		}
	}
	return failed
}

// Red returns the first violated property and the reason, or empty strings. Invariant
// violations come first, because the other failures usually follow from them.
func (r *Result) Red() (property, reason string) {
	if len(r.Violations) > 0 {
		return r.Violations[0].Property, r.Violations[0].String()
	}
	for _, x := range r.Results {
		if x.Verdict == verdict.Fail {
			return x.Property, x.Reason
		}
	}
	return "", ""
}
