package foreign

import (
	"cmp"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
)

// IsNative reports whether the operation uses only what purgelab's own replicas support (see
// docs/contract.md), so that ToNative converts it without loss.
func (o *Op) IsNative() bool {
	q, a := &o.Ask, &o.Answer
	unnumbered := func(p *Position) bool { return p != nil && (p.Entry() || p.Opaque()) }
	_, numberedKey := fields.ParseKey(q.Key)
	switch {
	case o.F == Settle, o.F == Return, o.Repositions(), o.F == RecreateTopic, q.Subject != "", q.Keep != nil, o.Before != nil, o.FromStart, o.Follows, o.Conditions != nil:
	case !numberedKey && (q.Key != "" || q.needsKey(o.F) || q.AutoCommit):
	case q.needsAt(o.F) != (q.At != nil), unnumbered(q.At), unnumbered(a.Position), q.Expected != nil && !q.Expected.tagged():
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
	case o.Outcome != history.Answered:
		return false
	case history.HasBounds(a.Code):
		return a.Position == nil || a.Start == nil || a.End == nil
	case o.F == Register:
		return a.Code == op.OK && a.Session == 0
	default:
		return a.Position == nil && history.HasPosition(o.kind(), &op.Reply{Code: a.Code, Found: a.Found == nil || *a.Found})
	}
}

// kind returns the operation's op.Kind, or 0 for an operation that only queues have.
func (o *Op) kind() op.Kind {
	kind, _ := op.ParseKind(o.F)
	return kind
}

// firstNamedKey is the first ID given to consumers whose names are not of the form consumer-N or
// group-N.
const firstNamedKey = 1 << 31

// ToNative converts the operations of any broker's history, one for one, into history.Op, the form
// used for purgelab's own replicas. Those replicas identify consumers by number, so each named
// consumer is given one. Fields that the replicas do not use are dropped.
func ToNative(ops []Op) []history.Op {
	out, named := make([]history.Op, len(ops)), map[string]op.Key{"": {}}
	for i := range ops {
		o := &ops[i]
		key, known := named[o.Ask.Key]
		if !known {
			if key, known = fields.ParseKey(o.Ask.Key); !known {
				key = op.Key{ID: firstNamedKey + uint32(len(named)) - 1}
			}
			named[o.Ask.Key] = key
		}
		out[i] = history.Op{
			Process: o.Process, Request: o.nativeRequest(key), Outcome: o.Outcome, Again: o.Again, Partial: o.Partial(),
			Call: o.Call, Return: o.Return, Line: o.Line,
		}
		if o.answered() {
			out[i].Reply = o.nativeReply()
		}
	}
	return out
}

func (o *Op) nativeRequest(key op.Key) *op.Request {
	q := &o.Ask
	r := &op.Request{
		Kind: o.kind(), Partition: o.Partition, Session: q.Session, Sequence: orZero(q.Sequence), Key: key,
		Payloads: q.Payloads, At: q.At.native(), Bare: q.At != nil && q.At.Bare(),
		Strategy: q.Strategy, Reset: q.Reset, AutoCommit: q.AutoCommit, Which: q.Which,
		Timestamp: orZero(q.Timestamp), Intent: q.Intent, Incarnation: q.Incarnation, MayLose: q.MayLose,
	}
	if o.F == Poll {
		r.Max = *cmp.Or(q.Max, new(max(uint32(len(o.Answer.Records)), 1)))
	}
	if q.Expected != nil {
		r.Expected = new(q.Expected.native())
	}
	return r
}

func (o *Op) nativeReply() *op.Reply {
	a := &o.Answer
	r := &op.Reply{
		Code: a.Code, Position: a.Position.native(), Found: orZero(a.Found), Timestamp: orZero(a.Timestamp),
		Count: uint32(len(a.Records)), Start: op.Offset(orZero(a.Start)), End: op.Offset(orZero(a.End)),
		Session: a.Session, Agreed: a.Agreed.native(),
	}
	if a.Found == nil && (o.F == GetBookmark || o.F == ListOffsets) {
		r.Found = a.Position != nil
	}
	if a.Code == op.Gone {
		r.Count = orZero(a.Count)
	}
	if a.Position == nil && len(a.Records) > 0 {
		r.Position = a.Records[0].At.native()
	}
	r.Records = slices.Grow(r.Records, len(a.Records))
	for _, m := range a.Records {
		r.Records = append(r.Records, op.Record{Payload: m.Payload, Timestamp: orZero(m.Timestamp)})
	}
	return r
}

func (p *Position) native() op.Position {
	at := orZero(p)
	return op.Position{Incarnation: at.Incarnation, Generation: at.Generation, Offset: op.Offset(at.Offset)}
}
