package contract

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/certificate"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// HasCertificates reports whether a pass under this contract can be saved as a certificate, a file
// that lists the linearization. That is possible for brokers that are modelled as a log with
// offsets, such as Kafka, but not for streams or queues.
func (c *Contract) HasCertificates() bool { return c.base.Kind == broker.Log }

// WriteCertificate writes the linearization of each partition of a history that passed. Every
// result in passed must include a linearization.
func (c *Contract) WriteCertificate(w io.Writer, h *History, passed []check.Result) error {
	if !h.resolved && slices.ContainsFunc(h.Foreign, c.needsResolving) { // passed lacks the order of each life
		report, err := c.Judge(context.Background(), h, Options{})
		if err != nil {
			return err
		}
		h = report.Resolved().History
		wanted := map[op.Partition]bool{}
		for _, r := range passed {
			wanted[r.Partition] = true
		}
		passed = slices.DeleteFunc(report.Resolved().Partitions, func(r check.Result) bool { return !wanted[h.RecordedPartition(r.Partition)] })
	}
	parts := partitionFinder(operation.ByPartition(h.Operations()))
	for _, r := range passed {
		if err := certificate.Write(w, r.Partition, parts(r.Partition), r.Order); err != nil {
			return err
		}
	}
	return nil
}

// VerifyCertificate checks a history against a certificate (a saved linearization), and returns the
// number of entries in the certificate. An invalid certificate leaves the history undecided,
// because another order may be valid.
func (c *Contract) VerifyCertificate(ctx context.Context, h *History, from io.Reader) (verdict.Result, int, error) {
	r, count, err := c.verifyAsRead(ctx, h, from)
	if r.Verdict != verdict.Pass || !c.doubtsPass(h) && !h.Availability.Recorded && h.Availability.Omissions == nil {
		return r, count, err
	}
	// An order proves a pass under one reading only, and says nothing about what a recording lacks.
	report, err := c.Judge(ctx, h, Options{})
	if err == nil && report.Total.Verdict != verdict.Pass {
		name := cmp.Or(report.Total.ReasonName, undecided.InvalidCertificate) // a failure has none
		r = verdict.LeftUndecided(check.Property, name.Because("%s", report.Total.Reason))
	}
	return r, count, err
}

func (c *Contract) verifyAsRead(ctx context.Context, h *History, from io.Reader) (verdict.Result, int, error) {
	r := verdict.Result{Property: check.Property}
	resolved, err := c.Resolve(ctx, h)
	if err != nil {
		return r, 0, err
	}
	if resolved.lives == nil {
		return c.replay(ctx, resolved, from)
	}
	text, err := io.ReadAll(from)
	if err != nil {
		return r, 0, err
	}
	r, count, err := c.replay(ctx, resolved, bytes.NewReader(text))
	if r.Verdict != verdict.Pass {
		if entries, ok := mayBeOldCertificate(h.Operations(), text); ok {
			r, err = c.verifyBySearch(ctx, resolved)
			count = entries
		}
	}
	return r, count, err
}

// replay checks each partition of a resolved history in the order that a certificate gives.
func (c *Contract) replay(ctx context.Context, h *History, from io.Reader) (verdict.Result, int, error) {
	r := verdict.Result{Property: check.Property}
	rules, ops, err := c.prepare(h)
	if err != nil {
		return r, 0, err
	}
	parts := operation.ByPartition(ops)
	orders, err := certificate.Read(from, partitionFinder(parts))
	if err != nil {
		return r, 0, err
	}
	count, topology := 0, newTopology(h, ops)
	for _, part := range parts {
		n := part[0].Partition
		placed := check.Result{Result: verdict.Result{Verdict: verdict.Pass}, Partition: n}
		h.addLifecycle(&placed)
		if placed.Verdict != verdict.Pass {
			err = errors.New(placed.Reason)
		} else if weak, excerpt := h.Excerpt.Weaken(rules, part); weak.IsReference() {
			err = model.Verify(c.Semantics(), excerpt, orders[n])
		} else {
			err = linearize.Replay(ctx, topology.prepare(rules, part), orders[n], c.allowancesFor(part))
		}
		if err != nil {
			return verdict.LeftUndecided(check.Property, undecided.InvalidCertificate.Because("the certificate proves nothing: partition %d: %v", n, err)), count, nil
		}
		count += len(orders[n])
	}
	if count == 0 || !slices.ContainsFunc(ops, func(o operation.Op) bool { return o.Outcome == operation.Answered }) {
		return check.Total(nil), count, nil
	}
	r.Verdict = verdict.Pass
	return r, count, nil
}

// partitionFinder returns a function that selects a partition from the result of
// operation.ByPartition. That function returns nil for a partition without operations.
func partitionFinder(parts [][]operation.Op) func(op.Partition) []operation.Op {
	byNumber := map[op.Partition][]operation.Op{}
	for _, part := range parts {
		byNumber[part[0].Partition] = part
	}
	return func(p op.Partition) []operation.Op { return byNumber[p] }
}
