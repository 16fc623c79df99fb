package operation

import (
	"cmp"
	"slices"

	"purgelab/model/op"
)

// IsNative reports whether the operation uses only what purgelab's own replicas support (see
// docs/contract.md), so that ReplicaRequest and ReplicaReply convert it without loss.
func (o *Op) IsNative() bool {
	q, a, required := &o.Ask, &o.Answer, o.Kind().Required
	unnumbered := func(p *Position) bool { return p != nil && (p.Entry() || p.Opaque()) }
	_, numberedKey := op.ParseKey(q.Key)
	switch {
	case o.replicaKind() == 0, q.Subject != "", q.Keep != nil, q.NextOffset, o.Before != nil, o.FromStart, o.Follows, o.Conditions != nil:
	case q.Transaction != "", q.ReadCommitted, a.ResumeAt != nil:
	case !numberedKey && (q.Key != "" || required.Has(FieldKey) || q.AutoCommit):
	case required.Has(FieldAt) != (q.At != nil), unnumbered(q.At), unnumbered(a.Position), q.Expected != nil && !q.Expected.Tagged():
	case o.F == Poll && q.Max == nil, slices.ContainsFunc(a.Records, func(r Record) bool { return r.At != nil }):
	case a.Count != nil && a.Code != op.Gone && (o.F != Poll || int(*a.Count) != len(a.Records)):
	case q.Sequence != nil && (*q.Sequence == 0 || q.Session == 0):
	default:
		return true
	}
	return false
}

// Partial reports whether the operation's reply lacks a field that purgelab's replicas would return:
//   - the position;
//   - the log's start or end offset, in an error reply;
//   - the session ID, in the reply to a registration.
func (o *Op) Partial() bool {
	switch a := &o.Answer; {
	case o.Outcome != Answered:
		return false
	case a.Code.HasBounds():
		return a.Position == nil || a.Start == nil || a.End == nil
	case o.F == Register:
		return a.Code == op.OK && a.Session == 0
	default:
		return a.Position == nil && o.replicaKind().HasPosition(a.Code, a.Found == nil || *a.Found)
	}
}

// replicaKind returns the operation's op.Kind, or 0 for a request that replicas do not serve.
func (o *Op) replicaKind() op.Kind { return op.KindNamed(o.F) }

// ReplicaRequest returns the request in the form that a replica receives. It drops the fields that
// replicas do not use, and a key that is not of the form consumer-N or group-N.
func (o *Op) ReplicaRequest() op.Request {
	q := &o.Ask
	r := op.Request{
		Kind: o.replicaKind(), Partition: o.Partition, Session: q.Session, Sequence: orZero(q.Sequence),
		Payloads: q.Payloads, At: q.At.OfReplica(), Bare: q.At != nil && q.At.Bare(),
		Strategy: q.Strategy, Reset: q.Reset, AutoCommit: q.AutoCommit, Which: q.Which,
		Timestamp: orZero(q.Timestamp), Intent: q.Intent, Incarnation: q.Incarnation, MayLose: q.MayLose,
	}
	r.Key, _ = op.ParseKey(q.Key)
	if o.F == Poll {
		if r.Max = max(uint32(len(o.Answer.Records)), 1); q.Max != nil {
			r.Max = *q.Max
		}
	}
	if q.Expected != nil {
		r.Expected = new(q.Expected.OfReplica())
	}
	return r
}

// ReplicaReply returns the answer in the form in which a replica gives it. An omitted field is zero.
// The reply's records are appended to the argument, so that a caller can reuse its memory.
func (o *Op) ReplicaReply(records []op.Record) op.Reply {
	a := &o.Answer
	r := op.Reply{
		Code: a.Code, Position: a.Position.OfReplica(), Found: orZero(a.Found), Timestamp: orZero(a.Timestamp),
		Count: uint32(len(a.Records)), Start: op.Offset(orZero(a.Start)), End: op.Offset(orZero(a.End)),
		Session: a.Session, Agreed: a.Agreed.OfReplica(), Records: slices.Grow(records, len(a.Records)),
	}
	if a.Found == nil && (o.F == GetBookmark || o.F == ListOffsets) {
		r.Found = a.Position != nil
	}
	if a.Code == op.Gone || o.F == Poll && a.Count != nil {
		r.Count = orZero(a.Count)
	}
	if len(a.Records) > 0 {
		r.Position = cmp.Or(a.Position, a.Records[0].At).OfReplica()
	}
	for _, m := range a.Records {
		r.Records = append(r.Records, op.Record{Payload: m.Payload, Timestamp: orZero(m.Timestamp)})
	}
	return r
}

// OfReplica returns the incarnation, the generation and the offset of p, or zeros if p is nil.
func (p *Position) OfReplica() op.Position {
	if p == nil {
		return op.Position{}
	}
	return op.Position{Incarnation: p.Incarnation, Generation: p.Generation, Offset: op.Offset(p.Offset)}
}
