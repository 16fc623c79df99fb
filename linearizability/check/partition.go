package check

import (
	"context"
	"math"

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
// The second result is the linearization on the model of package broker, or nil if none was found there.
// Use the package foreign/contract
// to build p from a history file.
func Partition(ctx context.Context, p *problem.Partition, allowances []broker.Allowance, o Options) (Result, *search.Order) {
	ctx, cancel := linearize.WithTimeout(ctx, o.Timeout)
	defer cancel()
	d := o.decide(ctx, p, allowances, ReplayLimit)
	if d.Verdict == verdict.Pass {
		if d.Reason = linearize.Vacuous(ctx, p, &d); d.Reason != nil {
			d.Verdict, d.Checker = verdict.Undecided, ""
		}
	}
	r := newResult(p, &d, allowances)
	r.Partition = p.Ops[0].Partition
	return r, d.Order
}

// checkPartition checks the history of one partition that purgelab's own replicas served.
func checkPartition(ctx context.Context, partition op.Partition, ops []operation.Op, o Options) Result {
	ctx, cancel := linearize.WithTimeout(ctx, o.Timeout)
	defer cancel()
	p := model.PartitionOf(o.Semantics, ops)
	d := o.decide(ctx, p, nil, math.MaxInt)
	r := newResult(p, &d, nil)
	r.Partition = partition
	return r
}

// decide runs the checkers. If the reference model covers the history, it also replays an order of up to replayLimit operations.
func (o *Options) decide(ctx context.Context, p *problem.Partition, allowances []broker.Allowance, replayLimit int) linearize.Decision {
	how := linearize.Options{Checker: o.Checker, Limits: search.Limits{Steps: o.MaxSteps, Bytes: o.MaxBytes}}
	if p.IsReference() {
		return linearize.Reference(ctx, o.Semantics, p, allowances, how, len(p.Ops) <= replayLimit)
	}
	return linearize.Partition(ctx, p, allowances, how)
}

func newResult(p *problem.Partition, d *linearize.Decision, allowances []broker.Allowance) Result {
	r := Result{Result: d.Summary(Property), Steps: d.Steps, Checker: d.Checker, ModelsDisagree: d.ModelsDisagree}
	r.Operations, r.Unknown, r.Replies = p.Counts()
	for _, v := range d.Violations {
		r.Add(describe(p, &v))
	}
	if r.Verdict == verdict.Pass {
		r.Evidence, r.Order = newEvidence(d.Evidence, allowances), d.Placed
	}
	return r
}
