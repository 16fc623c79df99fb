package linearize

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
	"purgelab/model/search"
	"purgelab/model/undecided"
)

// A history of purgelab's own replicas has two models. Porcupine searches the reference model, and the fast search that of
// package broker, so a mistake in one model cannot fool both checkers. Porcupine alone needs only the reference model to be right.

// failureCheckSize is the number of operations up to which Auto asks porcupine about a failure. It exceeds CrossCheckSize,
// because a user who has changed the contract must learn that the failure may be the checker's.
const failureCheckSize = 20_000

// Reference is Partition for a history that the reference model covers. With replay set, that model also verifies the order
// that the fast search finds.
func Reference(ctx context.Context, sem model.Semantics, p *problem.Partition, allowances []broker.Allowance, o Options, replay bool) Decision {
	searchable := o.Checker != Fast && isNative(p.Ops)
	porcupine := func(fast verdict.Verdict) model.Finding {
		return model.Porcupine(ctx, sem, p.Ops, p.PurgeDeadline, o.porcupineLimits(fast))
	}
	if searchable && o.Checker == Porcupine {
		return onReference(ctx, sem, p, allowances, porcupine(verdict.Undecided))
	}
	first, both := o, searchable && (o.Checker == "" || o.Checker == Auto)
	if both {
		first.Checker = Fast
	}
	fast := Partition(ctx, p, allowances, first)
	if replay && fast.Verdict == verdict.Pass {
		if err := model.Verify(sem, p.Ops, fast.Placed); err != nil {
			return modelsDisagree(fmt.Sprintf("the checkers disagree: porcupine's model rejects the order that fast has found (%v)", err))
		}
	}
	short := len(p.Steps) <= CrossCheckSize || fast.Verdict == verdict.Fail && len(p.Ops) <= failureCheckSize
	if !both || !short || p.Unsupported != nil {
		return fast
	}
	found := porcupine(fast.Verdict)
	switch second := outcomeOf(found); {
	case second.Verdict == verdict.Undecided:
	case fast.Verdict == verdict.Undecided:
		return onReference(ctx, sem, p, allowances, found)
	case fast.Verdict != second.Verdict:
		return modelsDisagree(disagreement(fast.Outcome, second))
	default:
		fast.Checker = Porcupine + " and " + fast.Checker
	}
	return fast
}

// isNative reports whether the reference model reads every field of the operations.
func isNative(ops []operation.Op) bool {
	for i := range ops {
		if !ops[i].IsNative() {
			return false
		}
	}
	return true
}

func modelsDisagree(how string) Decision {
	const advice = "; please report this history, unless you have changed the contract in model/step.go: then use --checker porcupine"
	return Decision{Outcome: Outcome{Reason: undecided.CheckersDisagree.Because("%s", how+advice)}, ModelsDisagree: true}
}

func outcomeOf(f model.Finding) Outcome {
	return outcome(search.Result{Err: f.Err, Linearizable: f.Linearizable, Steps: f.Steps}, Porcupine)
}

// onReference adds to porcupine's finding on the reference model its explanation or its evidence.
func onReference(ctx context.Context, sem model.Semantics, p *problem.Partition, allowances []broker.Allowance, f model.Finding) Decision {
	d := Decision{Outcome: outcomeOf(f)}
	switch d.Verdict {
	case verdict.Pass:
		effects := model.EffectsOf(sem, p.Ops, f.Order)
		d.Placed, d.Evidence = f.Order, p.Evidence(nil, allowances)
		d.Evidence.Seen = indexesOf(p, effects.Seen...)
		if len(effects.Delayed) > 0 {
			d.Evidence.Excused = map[broker.Allowance][]int32{broker.AcceptedPurges: indexesOf(p, effects.Delayed...)}
		}
	case verdict.Fail:
		d.Violations = classified(ctx, p, f.Reached)
		if d.Violations == nil {
			v := unexplained(indexesOf(p, f.Stuck)[0], true)
			if f.Reason != "" {
				v.Note += "; after the longest order, " + f.Reason
			}
			d.Violations = []Violation{v}
		}
	}
	return d
}

// indexesOf returns the indexes of some elements of p.Ops, in order and each once.
func indexesOf(p *problem.Partition, ops ...*operation.Op) (indexes []int32) {
	wanted := map[*operation.Op]bool{}
	for _, o := range ops {
		wanted[o] = true
	}
	for i := range p.Ops {
		if wanted[&p.Ops[i]] {
			indexes = append(indexes, int32(i))
		}
	}
	return indexes
}

// classified returns the violations that the model of package broker finds, whose explanations are better than porcupine's. It
// returns nil if that model blames operations that returned before the given time. The reference model has an order for
// those, so the two differ in a rule.
func classified(ctx context.Context, p *problem.Partition, reached int64) []Violation {
	d := Partition(ctx, p, nil, Options{Checker: Fast})
	if d.Verdict != verdict.Fail {
		return nil
	}
	if !slices.ContainsFunc(d.Violations[0].Ops, func(i int32) bool { return p.Ops[i].Return >= reached }) {
		return nil
	}
	return d.Violations
}
