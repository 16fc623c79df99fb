package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A repeater runs variants of a failure's plan, to find out what the failure needs.
type repeater struct {
	source   injector
	schedule *schedule

	*caseRunner // of the current failure
	ctx         context.Context
	// earlier holds the runs of the current case by their plans.
	earlier map[string]*run
	// err is the first error of a run. No run follows it, so the remaining failures stay as they are.
	err error
}

// turnTo prepares the runs of a failure's case.
func (x *repeater) turnTo(ctx context.Context, f Failure) {
	x.ctx = ctx
	if s := x.schedule; x.caseRunner == nil || x.Name != f.Case || x.variant != f.variant {
		c := s.cases[slices.IndexFunc(s.cases, func(c Case) bool { return c.Name == f.Case })]
		x.caseRunner = newCaseRunner(c, newCaseResult(c, s.declared), f.variant, s.declared, s.options)
		x.injector, x.earlier = x.source, map[string]*run{}
	}
}

// fatalError returns the error that ends all runs. A timeout ends only the search for causes.
func (x *repeater) fatalError() error {
	if _, late := errors.AsType[*TimeoutError](x.err); late {
		return nil
	}
	return x.err
}

// runOnce returns the run of a plan, or nil if the adapter cannot run it or does not reach its faults.
func (x *repeater) runOnce(p plan) *run {
	lacksCrashes := p.fault.atCall == adapter.CrashAtCall && !x.declared.has(adapter.CrashPoints)
	x.err = cmp.Or(x.err, x.ctx.Err())
	if x.err != nil || p.armed && lacksCrashes {
		return nil
	}
	first := p
	first.second = nil
	key := fmt.Sprint(first, p.second)
	r := x.earlier[key]
	if r == nil {
		var err error
		if r, err = x.run(x.ctx, p, nil); err != nil {
			x.err = err
			return nil
		}
		if p.fixed == nil && !x.variant.hasCostlyViews() { // such a run may hold a segment of its own
			x.earlier[key] = r
		}
	}
	if p.armed && !r.reachedAll() {
		return nil
	}
	return r
}

// repeat reports whether another plan fails in the same way, and describes that failure.
func (x *repeater) repeat(f Failure, p plan) (Failure, bool) {
	r := x.runOnce(p)
	if r == nil {
		return f, false
	}
	i := slices.IndexFunc(r.findings, f.finding.sameAs)
	if i < 0 || r.findings[i].errorPattern() != f.finding.errorPattern() {
		return f, false
	}
	found := r.findings[i]
	found.blamed = f.finding.blamed
	same := r.failure(found)
	same.signature, same.plan.fixed = f.signature, nil
	return same, true
}

// minimize lets each power loss of a failure drop only the changes that the failure needs.
func (x *repeater) minimize(f Failure) Failure {
	fixed := map[int]powerfs.Aftermath{}
	for n := 0; n < len(f.crashes()); n++ {
		crash := f.crashes()[n]
		if len(crash.lost()) == 0 {
			continue
		}
		// Minimize does not ask about a smaller loss that leaves the same disk as one that has failed.
		described := crash.aftermath.Loss
		fails := func(smaller powerfs.Aftermath) bool {
			p := f.plan
			p.fixed = maps.Clone(fixed)
			p.fixed[n] = smaller
			same, fails := x.repeat(f, p)
			if fails {
				f, described = same, smaller.Loss
			}
			return fails
		}
		fixed[n] = crash.aftermath.Minimize(fails)
		if !slices.Equal(described.Dropped, fixed[n].Loss.Dropped) {
			fails(fixed[n])
		}
	}
	return f
}

// crashes returns the crashes of the replica under test.
func (f Failure) crashes() []exchange {
	return slices.DeleteFunc(slices.Clone(f.story), func(x exchange) bool { return x.request.Do != adapter.Crash || x.request.Replica != subject })
}

// shrink repeats the run of a failure without each step in turn, and describes the shortest run that still fails in
// the same way. It leaves out only what changes no expected value: crashes, snapshots, and ops without an effect.
func (x *repeater) shrink(f Failure) Failure {
	for step := f.Step - 1; step > 0; step-- {
		p := f.plan
		steps := x.omittable(p, step)
		if len(steps) == 0 || slices.Contains(steps, f.Step) || p.armed && slices.Contains(steps, p.step) {
			continue
		}
		p.omits = slices.Concat(p.omits, steps)
		if same, fails := x.repeat(f, p); fails && same.Call == f.Call && same.OnlyPOSIX == f.OnlyPOSIX && same.Assumption == f.Assumption {
			f = same
		}
	}
	return f
}

// omittable returns the steps that can be left out together with one, or nil.
func (c *caseRunner) omittable(p plan, step int) []int {
	switch s := c.Steps[step]; s.Action {
	case vectors.Crash:
		return []int{step, step + 1}
	case vectors.Install, vectors.Send:
		return []int{step}
	case vectors.Apply:
		// An empty log does not show that a purge or a re-creation has had an effect.
		before, after := c.after[step-1].outcomes[0], c.after[step].outcomes[0]
		hidden := s.Ops[0].Kind.Removes() && s.Ops[0].Kind != vectors.DeleteRecords && before.End == 0
		if v := viewOf(before); !hidden && v.sameLog(&after) && before.Bookmark == after.Bookmark && p.detour != skipRetry {
			return []int{step}
		}
	}
	return nil
}
