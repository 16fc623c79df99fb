package play

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/inject"
)

// A Rerunner runs variants of a failure's plan. Its runs count in no result.
type Rerunner struct {
	source   inject.Injector
	schedule *schedule

	runner *caseRunner // of the current failure
	ctx    context.Context
	// earlier holds the runs of the current case by their plans.
	earlier map[string]*run
	err     error
}

// A Rerun is the result of such a run.
type Rerun struct {
	Plan     Plan
	Story    []Exchange
	Findings []Finding
	run      *run
}

// Failure describes one of the findings.
func (r *Rerun) Failure(f Finding) Failure { return r.run.failure(f) }

// FailsBy reports whether the run has a finding that is not waived in the given step, or before it.
func (r *Rerun) FailsBy(step int) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Step <= step && r.run.matters(f, nil) })
}

// TurnTo prepares the runs of a failure's case.
func (x *Rerunner) TurnTo(ctx context.Context, f Failure) {
	x.ctx = ctx
	if s := x.schedule; x.runner == nil || x.runner.Name != f.Case || x.runner.variant != f.Variant {
		c := s.cases[slices.IndexFunc(s.cases, func(c Case) bool { return c.Name == f.Case })]
		x.runner = newCaseRunner(c, newCaseResult(c, s.declared), f.Variant, s.declared, s.options)
		x.runner.injector, x.earlier = x.source, map[string]*run{}
	}
}

// Err returns the first error of a run. No run follows it, so the remaining failures stay as they are.
func (x *Rerunner) Err() error { return x.err }

// FatalError returns the error that ends all runs. A timeout ends only the search for causes.
func (x *Rerunner) FatalError() error {
	if client.LeavesUndecided(x.err) {
		return nil
	}
	return x.err
}

// Omittable returns the steps that a plan can leave out together with one, or nil.
func (x *Rerunner) Omittable(p Plan, step int) []int { return x.runner.omittable(p, step) }

// RunOnce returns the run of a plan, or nil if the adapter cannot run it or does not reach its faults.
func (x *Rerunner) RunOnce(p Plan) *Rerun {
	lacksCrashes := p.Fault.AtCall == adapter.CrashAtCall && !x.runner.declared.Has(adapter.CrashPoints)
	x.err = cmp.Or(x.err, x.ctx.Err())
	if x.err != nil || p.Armed && lacksCrashes {
		return nil
	}
	first := p
	first.Second = nil
	key := fmt.Sprint(first, p.Second)
	r := x.earlier[key]
	if r == nil {
		var err error
		if r, err = x.runner.run(x.ctx, p, nil); err != nil {
			x.err = err
			return nil
		}
		if p.Fixed == nil && !x.runner.variant.hasCostlyViews() { // such a run may hold a segment of its own
			x.earlier[key] = r
		}
	}
	if p.Armed && !r.reachedAll() {
		return nil
	}
	return &Rerun{r.plan, r.story, r.findings, r}
}
