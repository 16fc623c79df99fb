package contract

import (
	"bytes"
	"context"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/certificate"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// Release 1e0891b8 ignored the replies from a topic's deletion to its next creation, and counted the deletions between
// them as one. Its certificates may therefore omit those requests, list them in another life, and number the lives
// differently. Such an order need not extend to the ignored replies, so a search must decide.

// mayBeOldCertificate reports whether a certificate lists, in a possible order, the acknowledged appends that overlap no
// deletion. It also returns the number of entries.
func mayBeOldCertificate(ops []operation.Op, text []byte) (entries int, ok bool) {
	effective := operation.Effective(ops)
	orders, err := certificate.Read(bytes.NewReader(text), func(op.Partition) []operation.Op { return ops })
	if err != nil || !slices.ContainsFunc(effective, (*operation.Op).DeletesTopic) {
		return 0, false
	}
	required, listed := appendsOutsideDeletions(slices.Clone(effective)), map[op.Payload]bool{}
	for _, order := range orders {
		var lastCall int64
		for _, x := range order {
			o := effective[x.Index]
			for _, payload := range o.Ask.Payloads { // a retry has no entry of its own
				listed[payload] = true
			}
			if required[o] && x.As == model.Itself {
				if o.Return < lastCall {
					return 0, false
				}
				lastCall = max(lastCall, o.Call)
			}
		}
		entries += len(order)
	}
	for o := range required {
		if !listed[o.Ask.Payloads[0]] {
			return 0, false
		}
	}
	return entries, entries > 0
}

// appendsOutsideDeletions returns the acknowledged appends that overlap no period from a deletion to the next creation. It sorts ops.
func appendsOutsideDeletions(ops []*operation.Op) map[*operation.Op]bool {
	appends, deleted := map[*operation.Op]bool{}, map[op.Partition]bool{}
	var recent []*operation.Op
	var created int64
	for _, o := range sortedByCall(ops) {
		if o.DeletesTopic() {
			for _, earlier := range recent {
				if earlier.Return >= o.Call {
					delete(appends, earlier)
				}
			}
			deleted[o.Partition], recent = true, nil
		}
		switch {
		case !o.HasAnswer() || o.Answer.Code != op.OK:
		case o.F == operation.CreateTopic, o.F == operation.RecreateTopic:
			delete(deleted, o.Partition)
			created = max(created, o.Return)
		case o.F == operation.Append && len(o.Ask.Payloads) > 0 && len(deleted) == 0 && o.Call > created:
			appends[o], recent = true, append(recent, o)
		}
	}
	return appends
}

// verifyBySearch decides a history whose certificate may be an old one. Like any verification, it never gives a failure.
func (c *Contract) verifyBySearch(ctx context.Context, h *History) (verdict.Result, error) {
	r := verdict.Result{Property: check.Property}
	report, err := c.Judge(ctx, h, Options{})
	switch {
	case err != nil:
	case report.Total.Verdict == verdict.Pass:
		r.Verdict, r.Reason = verdict.Pass, "a new search confirmed the pass, because the saved order does not fit the topic's deletions"
	default:
		r = verdict.LeftUndecided(check.Property, undecided.InvalidCertificate.Because("the certificate proves nothing: %s", report.Total.Reason))
	}
	return r, err
}
