package check

import (
	"context"
	"fmt"

	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// ReplayLimit is the largest history, in operations, for which Partition double-checks the
// linearization that it found by replaying it on the sequential reference model. The function History
// has no such limit.
const ReplayLimit = 250_000

// Partition checks that p, the history of one partition of any broker, is linearizable. A history
// that records too little to reveal any violation gets the verdict undecided.
//
// The second result is the linearization, or nil if there is none. Use the package foreign/contract
// to build p from a history file.
func Partition(ctx context.Context, p *problem.Partition, allowances []broker.Allowance, o Options) (Result, *search.Order) {
	ctx, cancel := linearize.WithTimeout(ctx, o.Timeout)
	defer cancel()
	d := linearize.Partition(ctx, p, allowances, o.decide())
	if d.Verdict == verdict.Pass {
		if d.Reason = linearize.Vacuous(ctx, p, &d); d.Reason != "" {
			d.Verdict, d.Checker = verdict.Undecided, ""
		}
	}
	r := newResult(p, &d, allowances)
	r.Partition = p.Ops[0].Partition
	if p.IsReference() && len(p.Ops) <= ReplayLimit && r.Order != nil {
		r.replay(o.Semantics, p.Ops)
	}
	return r, d.Order
}

// checkPartition checks the history of one partition that purgelab's own replicas served.
func checkPartition(ctx context.Context, partition op.Partition, ops []operation.Op, o Options) Result {
	ctx, cancel := linearize.WithTimeout(ctx, o.Timeout)
	defer cancel()
	p := model.PartitionOf(o.Semantics, ops)
	d := linearize.Partition(ctx, p, nil, o.decide())
	r := newResult(p, &d, nil)
	r.Partition = partition
	if p.IsReference() && r.Order != nil {
		r.replay(o.Semantics, ops)
	}
	if p.IsReference() && r.Verdict == verdict.Fail {
		r.noteDisagreement(o.Semantics, ops)
	}
	return r
}

func (o *Options) decide() linearize.Options {
	return linearize.Options{Checker: o.Checker, Limits: search.Limits{Steps: o.MaxSteps, Bytes: o.MaxBytes}}
}

func newResult(p *problem.Partition, d *linearize.Decision, allowances []broker.Allowance) Result {
	r := Result{Result: d.Summary(Property), Steps: d.Steps, Checker: d.Checker}
	r.Operations, r.Unknown, r.Replies = p.Counts()
	for _, v := range d.Violations {
		r.Add(describe(p, &v))
	}
	if r.Verdict == verdict.Pass {
		r.Evidence, r.Order = newEvidence(d.Evidence, allowances), d.Placed
	}
	return r
}

// replay double-checks the linearization of a passing history by executing it on the sequential
// model in package model, which is tested against the TLA+ specification. If that model rejects it,
// the result becomes undecided.
func (r *Result) replay(sem model.Semantics, ops []operation.Op) {
	if err := model.Verify(sem, ops, r.Order); err != nil {
		err = fmt.Errorf("the models disagree: the reference model rejects the order that the checker's model accepts (%w); %s", err, bothModels)
		r.Result, r.Order, r.Evidence = linearize.Internal(err).Summary(Property), nil, nil
	}
}
