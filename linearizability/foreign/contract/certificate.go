package contract

import (
	"context"
	"fmt"
	"io"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/decide"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/op"
)

// HasCertificates reports whether a pass under this contract can be saved as a certificate, a file
// that lists the linearization. That is possible for brokers that are modelled as a log with
// offsets, such as Kafka, but not for streams or queues.
func (c *Contract) HasCertificates() bool { return c.base.Kind == broker.Log }

// WriteCertificate writes the linearization of each partition of a history that passed. Every
// result in passed must include a linearization.
func (c *Contract) WriteCertificate(w io.Writer, h *History, passed []check.Result) error {
	ops := foreign.ToNative(h.Operations())
	for _, r := range passed {
		if err := judge.WriteCertificate(w, r.Partition, check.Operations(ops, r.Partition), r.Order); err != nil {
			return err
		}
	}
	return nil
}

// VerifyCertificate checks a history against a certificate (a saved linearization), and returns the
// number of entries in the certificate. An invalid certificate leaves the history undecided,
// because another order may be valid.
func (c *Contract) VerifyCertificate(ctx context.Context, h *History, certificate io.Reader) (verdict.Result, int, error) {
	r := verdict.Result{Property: check.Property}
	rules, ops, err := c.prepare(h)
	if err != nil {
		return r, 0, err
	}
	native := foreign.ToNative(ops)
	named := func(p op.Partition) []model.Operation { return check.Operations(native, p) }
	orders, err := judge.ReadCertificate(certificate, named)
	if err != nil {
		return r, 0, err
	}
	count := 0
	for _, part := range partitions(ops) {
		n := part[0].Partition
		if rules, part := h.Excerpt.Weaken(rules, part); rules.IsReference() {
			err = model.Replay(c.Semantics(), named(n), orders[n])
		} else {
			err = decide.Replay(ctx, broker.New(rules, part), orders[n], c.allowances())
		}
		if err != nil {
			r.Reason = fmt.Sprintf("the certificate proves nothing: partition %d: %v", n, err)
			return r, count, nil
		}
		count += len(orders[n])
	}
	if count == 0 || !slices.ContainsFunc(native, func(o history.Op) bool { return o.Outcome == history.Answered }) {
		return check.Total(nil), count, nil
	}
	r.Verdict = verdict.Pass
	return r, count, nil
}
