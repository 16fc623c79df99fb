package foreign

import (
	"errors"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var errNewIncarnation = errors.New("f: new-incarnation can only be checked in a replica's own history, under the strict restart or continue contract")

// FromNative converts operations recorded from purgelab's own replicas into the broker-independent
// type Op. It skips session registrations. An operation that starts a new incarnation gives an
// *Error, which cites the given file name. The result shares memory with ops.
//
// Deprecated: Use history.Operations.
func FromNative(file string, ops []history.Op) ([]operation.Op, error) {
	out := make([]operation.Op, 0, len(ops))
	for i := range ops {
		if kind := ops[i].Request.Kind; kind == op.NewIncarnation {
			return nil, &Error{file, ops[i].Line, 1, errNewIncarnation}
		} else if kind != op.Register {
			out = append(out, ops[i].Operation())
		}
	}
	return out, nil
}

// withoutProtocol keeps older callers working, which do not expect the operations that only
// purgelab's replicas have. It runs unless Reader.Protocol is set.
//
// If the caller's Reader.Native callback asks for it, the whole history moves to out.Native, in the
// replicas' own format. Otherwise session registrations are dropped, and the start of a new
// incarnation is an error.
func (r *Reader) withoutProtocol(out *Recording) error {
	if r.Native != nil && out.Format == Purgelab && !slices.ContainsFunc(out.Ops, func(o operation.Op) bool { return !o.IsNative() }) {
		if ops := ToNative(out.Ops); r.Native(ops) {
			out.Native, out.Ops = ops, nil
			return nil
		}
	}
	if i := slices.IndexFunc(out.Ops, func(o operation.Op) bool { return o.F == operation.NewIncarnation }); i >= 0 {
		return r.errorAt(out.Ops[i].Line, out.Ops[i].Column, "%w", errNewIncarnation)
	}
	out.Ops = slices.DeleteFunc(out.Ops, func(o operation.Op) bool {
		if o.F == operation.Register {
			r.notes.count(registrations)
		}
		return o.F == operation.Register
	})
	return nil
}

// OfNative converts an operation recorded from purgelab's own replicas. The result shares memory with n.
//
// Deprecated: Use history.Operations.
func OfNative(n *history.Op) operation.Op { return n.Operation() }

// firstNamedKey is the first ID given to consumers whose names are not of the form consumer-N or
// group-N.
const firstNamedKey = 1 << 31

// ToNative converts the operations of any broker's history, one for one, into history.Op, the form
// used for purgelab's own replicas. Those replicas identify consumers by number, so each named
// consumer is given one. Fields that the replicas do not use are dropped.
//
// Deprecated: Use the operations as they are, or Op.ReplicaRequest and Op.ReplicaReply.
func ToNative(ops []operation.Op) []history.Op {
	out, named := make([]history.Op, len(ops)), map[string]op.Key{"": {}}
	for i := range ops {
		o := &ops[i]
		key, known := named[o.Ask.Key]
		if !known {
			if key, known = op.ParseKey(o.Ask.Key); !known {
				key = op.Key{ID: firstNamedKey + uint32(len(named)) - 1}
			}
			named[o.Ask.Key] = key
		}
		out[i] = history.Op{
			Process: o.Process, Request: new(o.ReplicaRequest()), Outcome: o.Outcome, Again: o.Again, Partial: o.Partial(),
			Call: o.Call, Return: o.Return, Line: o.Line,
		}
		if out[i].Request.Key = key; o.HasAnswer() {
			out[i].Reply = new(o.ReplicaReply(nil))
		}
	}
	return out
}
