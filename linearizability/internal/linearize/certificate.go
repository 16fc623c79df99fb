package linearize

import (
	"context"
	"errors"
	"fmt"

	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
)

// Replay verifies a certificate, which is a saved linearization: it checks that a log's history is
// linearizable in the given order. It searches only for what the order leaves open: the log's
// initial end offset, unknown outcomes, and when a non-atomic operation takes its remaining steps.
//
// In two cases Replay also runs a full check that ignores the order. One is an order that omits
// answered operations, as the certificates of earlier releases do. The other is a history that
// might pass trivially, for example because the user waived guarantees.
func Replay(ctx context.Context, p *problem.Partition, order []model.Placed, allowances []broker.Allowance) error {
	switch {
	case len(p.Violations) > 0:
		return errors.New(p.Violations[0].Note)
	case p.Unsupported != nil:
		return errors.New(p.Unsupported.String())
	}
	entries := make([]broker.Entry, len(order))
	for n, x := range order {
		entries[n] = broker.Entry{Open: x.Open, Index: x.Index, Kind: broker.EntryKind(x.As)}
	}
	ordered, omits, err := p.Chain(entries)
	if err != nil {
		return err
	}
	if err := linearize(ctx, ordered); err != nil || !omits && len(allowances) == 0 && !p.AcceptedPurges && p.Blank() == nil && p.Unplaced(problem.Evidence{}) == nil {
		return err
	}
	d := Partition(ctx, p, allowances, Options{Checker: Fast})
	switch {
	case d.Verdict == verdict.Fail:
		return fmt.Errorf("line %d: %s", p.Ops[decisive(&d.Violations[0].Violation)].Line, d.Violations[0].Note)
	case d.Verdict == verdict.Pass:
		d.Reason = Vacuous(ctx, p, &d)
	}
	if d.Reason != nil {
		return errors.New(d.Reason.String())
	}
	return nil
}

// linearize returns an error unless purgelab's own checker (Fast) finds a linearization of p's
// history.
func linearize(ctx context.Context, p *problem.Partition) error {
	steps := &p.Problem
	found := Run(ctx, steps, Options{Checker: Fast})
	switch found.Verdict {
	case verdict.Pass:
		return nil
	case verdict.Undecided:
		return errors.New(found.Reason.String())
	}
	d, err := Locate(ctx, steps, found, ExplainLimits(steps))
	if err != nil {
		return err
	}
	return fmt.Errorf("line %d: %s", p.Ops[p.Steps[d.Step].Op].Line, p.Explain(d).Note)
}
