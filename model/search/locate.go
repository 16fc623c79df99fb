package search

import (
	"context"
	"slices"
)

// DeadEnd is the point at which a linearizability search fails: an operation that can be postponed
// no longer, and the model state that contradicts its reply.
type DeadEnd struct {
	Step  int32
	State State
	// Err names the limit that ended Locate. If it is set, the step may be a correct one.
	Err error
	// Order leads to State. It lacks the steps of keys that the dead end does not depend on.
	Order *Order
}

// NoStep means that Locate found no failing operation: the history is linearizable after all, although a
// checker rejected it. That indicates a bug in the pruning hints that the model gives the search.
const NoStep = -1

// locateLevels limits the effort spent on finding the operation to blame for a violation. After this
// many rounds of ever deeper backtracking, the search blames the operation at which it is stuck.
const locateLevels = 3

// Locate finds the first reply that no linearization can explain, in a history that a checker has
// already rejected. It serves only the violation report; the verdict does not depend on it.
//
// The checker prunes by looking ahead: for example, it skips an append if a later reply shows a
// shorter log. If that later reply is the faulty one, the checker stops too early, at a correct
// operation. Locate therefore searches again without looking ahead at the remaining replies.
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

// deadEnd returns the operation at which the linearizability search is stuck. With it comes the
// earliest model state in which that operation was next in line but was rejected.
func (f *fast) deadEnd() DeadEnd {
	tip := f.tip()
	d := DeadEnd{f.byRank[tip.progress()], tip.state, f.err, new(f.order)}
	for f.waits(tip, &f.Steps[d.Step]) {
		d.Step = f.Steps[d.Step].After - 1
	}
	x := &f.Steps[d.Step]
	for _, c := range slices.Backward(f.checkpoints) {
		if c.progress() != tip.progress() || !x.Lo.atMost(&c.clock) || f.waits(c.node, x) || len(f.apply(c.state, d.Step, nil)) > 0 {
			break
		}
		d.State, d.Order.Taken = c.state, f.order.Taken[:c.length]
	}
	return d
}
