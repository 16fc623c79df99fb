package contract

import (
	"context"
	"io"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Read reads a history from one file, as ReadMerged does from several.
func (c *Contract) Read(path string, format foreign.Format) (*History, error) {
	return c.ReadMerged([]string{path}, format)
}

// ReadMerged reads one history from the given files, and is kept for compatibility. New programs
// should call Load, which always returns the operations in the field History.Foreign. ReadMerged
// returns them in the field History.Ours instead if purgelab's own replicas produced them.
func (c *Contract) ReadMerged(paths []string, format foreign.Format) (*History, error) {
	h, err := Load(format, paths...)
	if err != nil || c.Name != "restart" && c.Name != "continue" || h.Format != foreign.Purgelab || slices.ContainsFunc(h.Foreign, func(o operation.Op) bool { return !o.IsNative() }) {
		return h, err
	}
	if ops := foreign.ToNative(h.Foreign); c.readsAsOurs(ops) {
		h.Ours, h.Foreign = ops, nil
	}
	return h, nil
}

// readsAsOurs guesses whether a history was recorded from purgelab's own replicas rather than from
// another broker. It says yes if the history uses sessions or incarnations, which only those
// replicas have, or if all replies are complete.
//
// If c is the contract in which offsets restart after a purge, a purge's reply also counts as
// complete without its position, provided that some other reply has an offset.
func (c *Contract) readsAsOurs(ops []history.Op) bool {
	var incomplete, unplacedPurge, offsets bool
	for i := range ops {
		switch o, kind := &ops[i], ops[i].Request.Kind; {
		case kind == op.Register || kind == op.NewIncarnation:
			return true
		case o.Reply == nil:
		case o.Reply.Position.Incarnation != 0:
			return true
		case !o.Partial:
			offsets = offsets || history.HasPosition(kind, o.Reply) || o.Reply.Code.HasBounds()
		case kind == op.Purge && c.Name == "restart":
			unplacedPurge = true
		default:
			incomplete = true
		}
	}
	return !incomplete && (offsets || !unplacedPurge)
}

// Claims is a broker's history, translated into the operations of purgelab's own client contract
// (docs/contract.md). The linearizations in a Report refer to the translated operations.
//
// Deprecated: Use Contract.WriteCertificate and Contract.VerifyCertificate.
type Claims struct {
	Ops []history.Op
	// Wrongs are the violations that need no search, at most one for each partition.
	Wrongs []check.Result
}

// Claims converts a broker's history, operation by operation, into the requests and replies of
// purgelab's own replicas (docs/contract.md). That works only for brokers with a Kafka-like log. ok
// is false if c describes a stream or queue broker, such as NATS or RabbitMQ.
//
// Deprecated: Use WriteCertificate and VerifyCertificate.
func (c *Contract) Claims(h *History) (claims *Claims, ok bool, err error) {
	if !c.HasCertificates() {
		return nil, false, nil
	}
	resolved, err := c.Resolve(context.Background(), h)
	if err != nil {
		return nil, true, err
	}
	rules, ops, err := c.prepare(resolved)
	if err != nil {
		return nil, true, err
	}
	claims = &Claims{}
	for _, part := range operation.ByPartition(h.Operations()) {
		claims.Ops = append(claims.Ops, c.weakened(c.dense(foreign.ToNative(part)), timesIncomplete(part))...)
	}
	for _, part := range operation.ByPartition(ops) {
		if p := broker.New(rules, part); len(p.Violations) > 0 {
			r, _ := check.Partition(context.Background(), p, nil, check.Options{})
			claims.Wrongs = append(claims.Wrongs, r)
		}
	}
	claims.Wrongs = h.recordedResults(resolved, claims.Wrongs)
	return claims, true, nil
}

// Verify checks a history against a saved linearization by calling VerifyCertificate. It ignores
// its *Claims argument.
//
// Deprecated: Use VerifyCertificate.
func (c *Contract) Verify(ctx context.Context, h *History, _ *Claims, certificate io.Reader) (verdict.Result, int, error) {
	return c.VerifyCertificate(ctx, h, certificate)
}

// dense renumbers the offsets of a partition so that they are consecutive, if the contract allows
// gaps between offsets.
func (c *Contract) dense(ops []history.Op) []history.Op {
	if !c.allows(holes) {
		return ops
	}
	var used []op.Offset
	for _, o := range ops {
		if a := o.Reply; a != nil && a.Code == op.OK && !o.Partial {
			for k := range len(o.Request.Payloads) + len(a.Records) {
				used = append(used, a.Position.Offset+op.Offset(k))
			}
		}
	}
	slices.Sort(used)
	used = slices.Compact(used)
	for _, o := range ops {
		offsets := []*op.Offset{&o.Request.At.Offset}
		if a := o.Reply; a != nil {
			offsets = append(offsets, &a.Position.Offset, &a.Start, &a.End)
		}
		for _, at := range offsets {
			if rank, _ := slices.BinarySearch(used, *at); *at >= 0 {
				*at = op.Offset(rank)
			}
		}
	}
	return ops
}

// weakened prepares operations for the reference model, which always checks every guarantee. The
// user may have switched some guarantees off, such as that reads are never stale, and the history
// may lack some fields. weakened removes the data that the model would wrongly reject as a result.
func (c *Contract) weakened(ops []history.Op, untimed bool) []history.Op {
	if len(c.allowed) == 0 && !untimed && !slices.ContainsFunc(ops, func(o history.Op) bool { return o.Partial }) {
		return ops
	}
	ops = slices.Clone(ops)
	for i := range ops {
		o := &ops[i]
		if o.Outcome != operation.Answered {
			continue
		}
		r, a := *o.Request, *o.Reply
		o.Request, o.Reply = &r, &a
		granted, poll := a.Code == op.OK, r.Kind == op.Poll
		void := untimed && (r.Strategy == op.AtTimestamp || r.Which == op.OffsetForTimestamp) ||
			c.allows(staleReads) && (r.Kind == op.ListOffsets || poll && r.Strategy != op.Next && !r.AutoCommit) ||
			o.Partial && granted && a.Count == 0 && !a.Found && (poll || !r.Mutates())
		switch {
		case c.allows(accepted) && granted && r.Kind == op.Purge:
			o.Outcome, r.Intent = operation.Accepted, a.Position.Generation
		case c.allows(shortPolls) && granted && poll && !void:
			r.Max, void = min(r.Max, a.Count), a.Count == 0
		}
		if untimed {
			a.Timestamp, a.Records = 0, slices.Clone(a.Records)
			for k := range a.Records {
				a.Records[k].Timestamp = 0
			}
		}
		if void {
			o.Outcome, o.Reply, o.Return, o.Partial = operation.Unknown, nil, operation.Never, false
		}
	}
	return ops
}
