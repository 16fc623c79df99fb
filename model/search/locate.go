package search

import (
	"context"
	"slices"
)

// DeadEnd is a step that the model rejects, and the state in which the step had to take effect.
type DeadEnd struct {
	Step  int32
	State State
	// Err names the limit that ended Locate. If it is set, the step may be a correct one.
	Err error
}

// NoStep is the DeadEnd.Step that Locate returns if a history that was found not linearizable turns
// out to have a valid order. That indicates a bug in how the model describes its steps.
const NoStep = -1

// locateLevels is the number of rounds of ever wider backtracking after which Locate accepts a dead
// end as final.
const locateLevels = 3

// Locate finds the first reply that no order explains, in a problem that a checker has found not
// linearizable. Only explanations use it: the verdict does not depend on it.
//
// The fast search prunes a step that would advance the Clock past the upper bound of a later step.
// If that bound comes from the wrong reply, the search stops too early, at a correct step. Locate
// therefore searches again without the upper bounds of the remaining steps.
func Locate(ctx context.Context, p *Problem, refuted Result, limits Limits) DeadEnd {
	relaxed := &Problem{p.Model, slices.Clone(p.Steps)}
	for i := range relaxed.Steps {
		if s := &relaxed.Steps[i]; !s.Is(Optional) && s.Return >= refuted.Reached {
			s.Hi = Unbounded
		}
	}
	// The bounds of other keys may have helped to refute the projection.
	for _, key := range slices.Compact([]Key{refuted.Key, All}) {
		f := newFast(newMeter(ctx, relaxed, limits), key)
		f.giveUp = func(level int, _ int64) bool {
			return level >= locateLevels && f.deadlineAt(int(f.tip().progress())) >= refuted.Reached
		}
		if f.run() {
			continue
		}
		if reached := f.deadlineAt(int(f.tip().progress())); reached < refuted.Reached && f.err == nil {
			return Locate(ctx, p, Result{Reached: reached, Key: f.culprit}, limits) // an earlier violation
		}
		d := f.deadEnd()
		if d.Err != nil && refuted.Reached == f.deadline[d.Step] {
			d.Err = nil // the checker stopped at the same step
		}
		return d
	}
	return DeadEnd{Step: NoStep}
}

// deadEnd returns the step at which the search is stuck, with the earliest state in which that step
// was due and the model rejected it.
func (f *fast) deadEnd() DeadEnd {
	tip := f.tip()
	d := DeadEnd{f.byRank[tip.progress()], tip.state, f.err}
	for f.waits(tip, &f.Steps[d.Step]) {
		d.Step = f.Steps[d.Step].After - 1
	}
	x := &f.Steps[d.Step]
	for _, c := range slices.Backward(f.checkpoints) {
		if c.progress() != tip.progress() || !x.Lo.atMost(&c.clock) || f.waits(c.node, x) || len(f.apply(c.state, d.Step, nil)) > 0 {
			break
		}
		d.State = c.state
	}
	return d
}
