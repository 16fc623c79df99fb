package foreign

import (
	"errors"
	"slices"

	"purgelab/linearizability/history"
	"purgelab/model/op"
)

var errNewIncarnation = errors.New("f: new-incarnation can only be checked in a replica's own history, under the strict restart or continue contract")

// FromNative converts operations recorded from purgelab's own replicas into the broker-independent
// type Op. It skips session registrations. An operation that starts a new incarnation gives an
// *Error, which cites the given file name. The result shares memory with ops.
//
// Deprecated: Use OfNative, which converts every operation.
func FromNative(file string, ops []history.Op) ([]Op, error) {
	out := make([]Op, 0, len(ops))
	for i := range ops {
		if kind := ops[i].Request.Kind; kind == op.NewIncarnation {
			return nil, &Error{file, ops[i].Line, 1, errNewIncarnation}
		} else if kind != op.Register {
			out = append(out, OfNative(&ops[i]))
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
	if r.Native != nil && out.Format == Purgelab && !slices.ContainsFunc(out.Ops, func(o Op) bool { return !o.IsNative() }) {
		if ops := ToNative(out.Ops); r.Native(ops) {
			out.Native, out.Ops = ops, nil
			return nil
		}
	}
	if i := slices.IndexFunc(out.Ops, func(o Op) bool { return o.F == NewIncarnation }); i >= 0 {
		return r.errorAt(out.Ops[i].Line, out.Ops[i].Column, "%w", errNewIncarnation)
	}
	out.Ops = slices.DeleteFunc(out.Ops, func(o Op) bool {
		if o.F == Register {
			r.notes.count(registrations)
		}
		return o.F == Register
	})
	return nil
}
