package linearize

import (
	"cmp"
	"context"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// Decision is the verdict on one partition's history, with the violations that explain a failure or
// the evidence that supports a pass.
type Decision struct {
	Outcome
	// Violations explain a failure.
	Violations []Violation
	// Evidence summarizes the observations that support a pass.
	Evidence problem.Evidence
	// Placed is the linearization of a log that passed.
	Placed []model.Placed
	// ModelsDisagree says that the history is undecided because the reference model and that of package broker differ on it.
	ModelsDisagree bool
}

// Partition decides whether the history of a partition is linearizable. The allowances are the guarantees
// that the user has waived. For each, a passing result counts the replies that break that guarantee.
func Partition(ctx context.Context, p *problem.Partition, allowances []broker.Allowance, o Options) Decision {
	d := Decision{Outcome: solve(ctx, p, o)}
	switch d.Verdict {
	case verdict.Fail:
		var err error
		if d.Violations, err = violations(ctx, p, d.Outcome); err != nil {
			d.Outcome = Internal(err)
		} else if failsOnlyWhenSettled(ctx, p) {
			for i := range d.Violations {
				d.Violations[i].Note += SettledNote
			}
		}
	case verdict.Pass:
		d.Order = d.Linearization()
		var place func(broker.Entry)
		if p.Kind == broker.Log {
			d.Placed = make([]model.Placed, 0, len(d.Order.Taken))
			place = func(e broker.Entry) { d.Placed = append(d.Placed, model.PlacedOf(e)) }
		}
		d.Evidence = p.EvidenceAndEntries(d.Order, allowances, place)
	}
	return d
}

// solve decides whether the history in p is linearizable. It skips the search if a violation was
// already found while p was built, or if the history uses something that the checkers do not
// support.
func solve(ctx context.Context, p *problem.Partition, o Options) Outcome {
	switch {
	case len(p.Violations) > 0:
		return Outcome{Verdict: verdict.Fail, Checker: Rules}
	case p.Unsupported != nil:
		return Outcome{Reason: p.Unsupported}
	}
	return Run(ctx, &p.Problem, o)
}

// Accepts reports whether purgelab's own checker (Fast) finds the history linearizable. A pass that
// proves nothing, for example because no poll recorded its result, does not count.
func Accepts(ctx context.Context, p *problem.Partition, allowances ...broker.Allowance) bool {
	d := Decision{Outcome: solve(ctx, p, Options{Checker: Fast})}
	if d.Verdict != verdict.Pass {
		return false
	}
	d.Evidence = p.Evidence(d.Order, allowances)
	return Vacuous(ctx, p, &d) == nil
}

// Refutes reports whether a short search finds that the history is not linearizable.
func Refutes(ctx context.Context, p *problem.Partition) bool {
	return solve(ctx, p, Options{Checker: Fast, Limits: furtherLimits(&p.Problem)}).Verdict == verdict.Fail
}

// Within returns what a search of the given steps finds, and the steps that it has taken. Its pass may be vacuous.
func Within(ctx context.Context, p *problem.Partition, steps int64) (found verdict.Verdict, taken int64) {
	o := solve(ctx, p, Options{Checker: Fast, Limits: search.Limits{Steps: steps, Bytes: DefaultBytes}})
	return o.Verdict, o.Steps
}

// FirstWrong returns the reply at which a search of the given steps finds that the history is not linearizable, or nil.
func FirstWrong(ctx context.Context, p *problem.Partition, steps int64) *operation.Op {
	limits := search.Limits{Steps: steps, Bytes: DefaultBytes}
	o := solve(ctx, p, Options{Checker: Fast, Limits: limits})
	if o.Verdict != verdict.Fail {
		return nil
	}
	if len(p.Violations) > 0 {
		return &p.Ops[decisive(&p.Violations[0])]
	}
	d, err := Locate(ctx, &p.Problem, o, limits)
	if err != nil {
		return nil
	}
	return &p.Ops[p.Steps[d.Step].Op]
}

// Vacuous returns the reason why a history's pass proves nothing, or nil if the pass is meaningful.
// For example, if the user allows stale reads, a broker whose polls are all empty passes trivially.
// A pass that relies on a waived guarantee in this way counts only if the history also passes with
// the guarantee enforced.
func Vacuous(ctx context.Context, p *problem.Partition, d *Decision) *undecided.Reason {
	if reason := cmp.Or(p.Blank(), p.Unplaced(d.Evidence)); reason != nil {
		return reason
	}
	hollow := p.Hollow(d.Evidence)
	if len(hollow) == 0 {
		return nil
	}
	rules := p.Rules
	for _, h := range hollow {
		rules = rules.With(false, h.Allowance)
	}
	strict := problem.New(rules, p.Ops)
	found := solve(ctx, strict, Options{Checker: Fast, Limits: ExplainLimits(&strict.Problem)})
	if found.Verdict != verdict.Pass {
		return hollow[0].Reason
	}
	var used []broker.Allowance
	for a := range d.Evidence.Excused {
		if !slices.ContainsFunc(hollow, func(h problem.Hollow) bool { return h.Allowance == a }) {
			used = append(used, a)
		}
	}
	slices.Sort(used)
	d.Evidence = strict.Evidence(found.Order, used)
	if still := strict.Hollow(d.Evidence); len(still) > 0 {
		return still[0].Reason
	}
	return nil
}
