package model

import (
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Operation is one operation of a recorded history of one partition.
//
// Deprecated: Use operation.Op.
type Operation struct {
	Client  int
	Request *op.Request
	// Reply is the reply that the client received, or nil if the outcome is unknown.
	// Operations known to have had no effect are not included in the history.
	Reply *op.Reply
	// Promise is set instead of Reply for a purge that was acknowledged when its intent was
	// committed. The purge takes effect once, at any time after its call, and Promise is the
	// reply that the model must give at that point.
	Promise *op.Reply
	// Call < Return. Return is ignored if the outcome is unknown.
	Call, Return int64
	// Line identifies the operation in reports.
	Line int
	// Again is true if more than one copy of the request may have reached the partition.
	Again bool
	// Partial is true if the reply omits its position, or an error reply its bounds.
	Partial bool
}

// Convert returns the operations as values of operation.Op, which share memory with them.
//
// Deprecated: Build values of operation.Op directly.
func Convert(ops []Operation) []operation.Op {
	out := make([]operation.Op, len(ops))
	for i := range ops {
		from, o := &ops[i], &out[i]
		*o = operation.Op{Process: from.Client, Call: from.Call, Return: from.Return, Line: from.Line, Column: 1, Again: from.Again}
		o.SetRequest(from.Request)
		switch {
		case from.Reply != nil:
			o.Outcome = operation.Answered
			o.SetReply(from.Reply, from.Partial)
		case from.Promise != nil:
			o.Outcome = operation.Accepted
			o.SetReply(from.Promise, true)
		default:
			o.Return = operation.Never
		}
		o.Normalize()
	}
	return out
}

// NewPartition prepares a history for the linearizability checkers.
//
// Deprecated: Use PartitionOf.
func NewPartition(sem Semantics, ops []Operation) *broker.Partition {
	return PartitionOf(sem, Convert(ops))
}

// Replay verifies that order is a linearization of one partition's history.
//
// Deprecated: Use Verify.
func Replay(sem Semantics, ops []Operation, order []Placed) error {
	return Verify(sem, Convert(ops), order)
}

// NewProof returns a verifier for a proposed linearization of the history ops.
//
// Deprecated: Use Verify.
func NewProof(sem Semantics, ops []Operation) *Proof {
	return newProof(sem, operation.Effective(Convert(ops)))
}
