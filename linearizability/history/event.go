// Package history records the requests that clients sent and the replies that they received.
// A history is the input of the linearizability check. This package records and writes the
// histories of replicas; package foreign reads every supported format. docs/history.md
// specifies the file format.
//
// A history is a list of events, one JSON object per line:
//
//	{"process":0,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":1,"partition":0}
//	{"process":0,"type":"ok","f":"append","value":{"position":"i1:g0:0"},"time":2,"partition":0}
//
// An operation begins with an invoke event and has one of three completions:
//
//	ok    the client received a reply to check, possibly an error of the contract
//	fail  the operation had no effect and never will
//	info  the outcome is unknown: it may take effect once at any time after its call
//
// A missing completion is equivalent to info. Times are strictly increasing, so the events
// are totally ordered.
package history

import (
	"purgelab/linearizability/internal/jsonl"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Type is the kind of an event.
type Type uint8

const (
	Invoke Type = iota
	OK
	Fail
	Info
)

func (t Type) String() string { return jsonl.Types[t] }

// Event is one line of a history.
type Event struct {
	Process   int
	Type      Type
	Kind      op.Kind
	Time      int64
	Partition op.Partition

	// Request is set only for Invoke.
	Request *op.Request
	// Reply is set for OK, and for Fail if the client received a reply.
	Reply *op.Reply
	// Accepted marks the OK of a purge that was acknowledged when its intent was committed.
	// The purge takes effect once, possibly after this event. Reply is its result at that
	// point, provided that its expected position, if any, matches.
	Accepted bool
	// Partial is true if Reply omits a field that such a reply normally has, as replies of
	// other systems may. The omitted fields are zero and are not checked.
	Partial bool
	// Intent is the intent of a purge, if it became known only after the invocation, or 0.
	// Any completion may carry it.
	Intent op.Generation
	// Again is true if the client sent the request more than once. Any completion may carry
	// it.
	Again bool
	// Note explains a Fail or Info to the reader. The checker ignores it.
	Note string
	// Line is the event's line in the file, counted from 1, or 0 if it was not read from a
	// file.
	Line int
}

// Operation returns the part of an operation that the event records: its process, its partition, and
// its request or its reply. The result shares memory with the event.
func (e *Event) Operation() operation.Op {
	o := operation.Op{Process: e.Process, F: e.Kind.String()}
	if e.Type == Invoke {
		o.SetRequest(e.Request)
	} else if e.Reply != nil {
		o.SetReply(e.Reply, e.Partial)
	}
	o.Partition = e.Partition
	return o
}

// Judged reports whether the checker must verify a reply with code c against the partition's state.
// It is false for errors such as NotLeader, which say nothing about that state and mean only that
// the request had no effect.
func Judged(c op.Code) bool {
	switch c {
	case op.Transient, op.NotLeader, op.NotReady, op.UnknownPartition, op.PolicyViolation, op.StorageError:
		return false
	}
	return true
}
