package operation

import "purgelab/model/op"

// SetRequest sets F, Partition and Ask to the request that a replica's client sent. The operation
// shares memory with r.
func (o *Op) SetRequest(r *op.Request) {
	o.F, o.Partition = r.Kind.String(), r.Partition
	o.Ask = Ask{
		Payloads: r.Payloads, Strategy: r.Strategy, Reset: r.Reset, AutoCommit: r.AutoCommit, Which: r.Which,
		Timestamp: nonZero(&r.Timestamp), Session: r.Session, Sequence: nonZero(&r.Sequence), Intent: r.Intent,
		Incarnation: r.Incarnation, MayLose: r.MayLose,
	}
	a, required := &o.Ask, o.Kind().Required
	if required.Has(FieldKey) || r.Kind == op.Poll && r.AutoCommit {
		a.Key = r.Key.String()
	}
	if required.Has(FieldAt) {
		if a.At = ofReplica(r.At); r.Bare {
			a.At.Incarnation, a.At.Generation = 0, 0
		}
	}
	if r.Kind == op.Poll {
		a.Max = &r.Max
	}
	if r.Expected != nil {
		a.Expected = ofReplica(*r.Expected)
	}
}

// SetReply sets Answer to a replica's reply to the request named by F. If partial is set, the
// fields of r that are zero were omitted. The operation shares memory with r.
//
// Like a history file, SetReply leaves out the fields that Normalize restores.
func (o *Op) SetReply(r *op.Reply, partial bool) {
	kind := o.replicaKind()
	o.Answer = Answer{
		Code: r.Code, Timestamp: nonZero(&r.Timestamp), Session: r.Session,
		Start: nonZero((*int64)(&r.Start)), End: nonZero((*int64)(&r.End)),
	}
	a := &o.Answer
	if r.Position != (op.Position{}) || !partial && (kind.HasPosition(r.Code, r.Found) || r.Code.HasBounds()) {
		a.Position = ofReplica(r.Position)
	}
	if r.Code.HasBounds() && !a.Position.Tagged() && (!partial || a.Start != nil || a.End != nil) {
		a.Start, a.End = (*int64)(&r.Start), (*int64)(&r.End)
	}
	if (kind == op.GetBookmark || kind == op.ListOffsets) && (r.Found || !partial) {
		a.Found = &r.Found
	}
	if int(r.Count) != len(r.Records) {
		a.Count = &r.Count
	}
	if kind == op.NewIncarnation {
		a.Agreed = ofReplica(r.Agreed)
	}
	if len(r.Records) > 0 {
		a.Records = make([]Record, len(r.Records))
	}
	for i := range r.Records {
		a.Records[i] = Record{Payload: r.Records[i].Payload, Timestamp: &r.Records[i].Timestamp}
	}
}

// Normalize fills in the fields of the answer that follow from the others. A poll with a position
// and no records is empty. If the position has a generation, an omitted start or end is 0.
func (o *Op) Normalize() {
	a := &o.Answer
	if o.F == Poll && a.Position != nil && a.Records == nil {
		a.Records = []Record{}
	}
	if !a.Code.HasBounds() && o.F != NewIncarnation || !a.Position.Tagged() {
		return
	}
	if a.Start == nil {
		a.Start = new(int64)
	}
	if a.End == nil {
		a.End = new(int64)
	}
}

func ofReplica(p op.Position) *Position {
	return &Position{Incarnation: p.Incarnation, Generation: p.Generation, Ledger: NoLedger, Offset: int64(p.Offset)}
}

// nonZero returns p, or nil if its value is 0, which a replica's messages use for "not set".
func nonZero[T ~int64 | ~uint64](p *T) *T {
	if *p == 0 {
		return nil
	}
	return p
}
