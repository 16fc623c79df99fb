package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"purgelab/linearizability/internal/decide"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Verdict is the result of Judge. For a pass, Order holds a verified linearization. Otherwise
// GaveUp says why there is none, and Reason is set if a violation of a known class was found.
//
// Deprecated: Use check.Result.
type Verdict struct {
	// Judged counts the checked operations, and Unknown those whose outcome no reply shows.
	Judged, Unknown int
	Order           []model.Placed
	Reason          *Reason
	GaveUp          error
}

// Judge checks whether the operations of one partition are linearizable, with purgelab's own
// checker and not with Porcupine.
//
// Deprecated: Use check.History.
func Judge(sem model.Semantics, ops []model.Operation) Verdict {
	var v Verdict
	p, d := runFastSearch(sem, ops)
	v.Judged, v.Unknown, _ = p.Counts()
	switch all := reasons(d); {
	case d.Verdict == verdict.Pass:
		order := model.Order(p, d.Order)
		if v.GaveUp = model.Replay(sem, ops, order); v.GaveUp == nil {
			v.Order = order
		}
	case len(all) > 0:
		v.Reason, v.GaveUp = &all[0], errors.New(all[0].String())
	default:
		v.GaveUp = errors.New(cmp.Or(d.Reason, "the history is not linearizable, and the violation has no class"))
	}
	return v
}

func runFastSearch(sem model.Semantics, ops []model.Operation) (*broker.Partition, decide.Decision) {
	p := model.NewPartition(sem, ops)
	return p, decide.Partition(context.Background(), p, nil, decide.Options{Checker: decide.Fast})
}

func reasons(d decide.Decision) (out []Reason) {
	for _, v := range d.Violations {
		if v.Class != "" {
			out = append(out, Reason{Class(v.Class), v.Ops, v.Note})
		}
	}
	return out
}

// Explain returns the earliest linearizability violation in ops that it can classify, for example
// as a lost append or a stale read. It returns nil if there is none.
//
// Deprecated: Use check.History.
func Explain(sem model.Semantics, ops []model.Operation) *Reason {
	if all := ExplainAll(sem, ops); len(all) > 0 {
		return &all[0]
	}
	return nil
}

// ExplainAll returns one violation of each class that was found, the earliest first.
//
// Deprecated: Use check.History.
func ExplainAll(sem model.Semantics, ops []model.Operation) []Reason {
	_, d := runFastSearch(sem, ops)
	return reasons(d)
}

// Reason describes a linearizability violation: its kind, the operations involved and an explanation.
//
// Deprecated: Use check.Violation.
type Reason struct {
	Class Class
	Ops   []int32 // indexes in the history, the decisive one last
	Note  string
}

// Promise states the guarantee that the history breaks.
func (r *Reason) Promise() string { return (&broker.Violation{Class: broker.Class(r.Class)}).Promise() }

// Decisive returns the index of the operation whose reply cannot be linearized.
func (r *Reason) Decisive() int32 { return r.Ops[len(r.Ops)-1] }

// Shown formats, for people to read, the operations that the reason cites.
func (r *Reason) Shown(ops []model.Operation) []verdict.Shown {
	var out []verdict.Shown
	for _, i := range r.Ops {
		o := &ops[i]
		s := verdict.Shown{Line: o.Line, Process: o.Client, Call: o.Call, Request: model.DescribeRequest(o.Request), Answer: "unknown"}
		if o.Reply != nil {
			s.Return, s.Answer = o.Return, model.DescribeReply(o.Request, o.Reply)
		}
		out = append(out, s)
	}
	return out
}

// String returns the class of the violation and the note that explains it.
func (r *Reason) String() string { return fmt.Sprintf("%s: %s", r.Class, r.Note) }

// Text prints the reason and its operations in one line.
func (r *Reason) Text(ops []model.Operation) string {
	text := r.String()
	for _, s := range r.Shown(ops) {
		text += "; " + s.String()
	}
	return text
}

// WriteCertificate writes a linearization of one partition's history as text.
//
// Deprecated: Use Write.
func WriteCertificate(w io.Writer, partition op.Partition, ops []model.Operation, order []model.Placed) error {
	return Write(w, partition, model.Convert(ops), order)
}

// ReadCertificate reads the linearizations of all partitions.
//
// Deprecated: Use Read.
func ReadCertificate(r io.Reader, ops func(op.Partition) []model.Operation) (map[op.Partition][]model.Placed, error) {
	return Read(r, func(p op.Partition) []operation.Op { return model.Convert(ops(p)) })
}
