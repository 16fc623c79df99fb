package foreign

import (
	"purgelab/linearizability/history"
	"purgelab/model/op"
)

// OfNative converts an operation recorded from purgelab's own replicas into the broker-independent
// type Op. The result shares memory with n.
func OfNative(n *history.Op) Op {
	o := Op{
		Process: n.Process, F: n.Request.Kind.String(), Partition: n.Request.Partition, Ask: nativeAsk(n.Request),
		Outcome: n.Outcome, Again: n.Again, Call: n.Call, Return: n.Return, Line: n.Line, Column: 1,
	}
	if n.Reply != nil {
		o.Answer = nativeAnswer(n)
	}
	return o
}

func nativePosition(p op.Position) *Position {
	return &Position{Incarnation: p.Incarnation, Generation: p.Generation, Ledger: noLedger, Offset: int64(p.Offset)}
}

func nativeAsk(r *op.Request) Ask {
	a := Ask{
		Payloads: r.Payloads, Strategy: r.Strategy, Reset: r.Reset, AutoCommit: r.AutoCommit,
		Which: r.Which, Session: r.Session, Intent: r.Intent, Timestamp: nonZero(&r.Timestamp),
		Incarnation: r.Incarnation, MayLose: r.MayLose,
	}
	f := r.Kind.String()
	if a.needsKey(f) || r.AutoCommit || r.Key != (op.Key{}) {
		a.Key = r.Key.String()
	}
	if a.needsAt(f) {
		a.At = nativePosition(r.At)
		if r.Bare {
			a.At = At(a.At.Offset)
		}
	}
	if r.Kind == op.Poll {
		a.Max = &r.Max
	}
	if r.Sequence != 0 {
		a.Sequence = &r.Sequence
	}
	if r.Expected != nil {
		a.Expected = nativePosition(*r.Expected)
	}
	return a
}

func nativeAnswer(n *history.Op) Answer {
	kind, r := n.Request.Kind, n.Reply
	a := Answer{Code: r.Code, Timestamp: nonZero(&r.Timestamp), Session: r.Session}
	if kind == op.NewIncarnation {
		a.Agreed = nativePosition(r.Agreed)
	}
	complete := !n.Partial && n.Outcome == history.Answered
	if r.Position != (op.Position{}) || complete && (history.HasPosition(kind, r) || history.HasBounds(r.Code)) {
		a.Position = nativePosition(r.Position)
	}
	if (history.HasBounds(r.Code) || kind == op.NewIncarnation) && complete || r.Start != 0 || r.End != 0 {
		a.Start, a.End = (*int64)(&r.Start), (*int64)(&r.End)
	}
	if (kind == op.GetBookmark || kind == op.ListOffsets) && r.Code == op.OK && (complete || r.Found) {
		a.Found = &r.Found
	}
	if r.Code == op.Gone {
		a.Count = &r.Count
	}
	if len(r.Records) > 0 || kind == op.Poll && a.Position != nil {
		a.Records = make([]Record, len(r.Records))
		for i := range r.Records {
			a.Records[i] = Record{Payload: r.Records[i].Payload, Timestamp: nonZero(&r.Records[i].Timestamp)}
		}
	}
	return a
}

// nonZero returns t, or nil if the timestamp is 0, which package history uses for "not recorded".
func nonZero(t *op.Timestamp) *op.Timestamp {
	if *t == 0 {
		return nil
	}
	return t
}
