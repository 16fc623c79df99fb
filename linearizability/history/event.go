// Package history records the requests that clients sent and the replies that they received.
// A history is the input of the linearizability check. This package reads and writes the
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
	"math"

	"purgelab/model/op"
)

// Type is the kind of an event.
type Type uint8

const (
	Invoke Type = iota
	OK
	Fail
	Info
)

var typeNames = [...]string{"invoke", "ok", "fail", "info"}

func (t Type) String() string { return typeNames[t] }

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

// Outcome is what the client knows about the effect of an operation.
type Outcome uint8

const (
	// Unknown means that the operation may take effect at any time after its call, or never.
	Unknown Outcome = iota
	// Answered means that the client received Reply.
	Answered
	// NoEffect means that the operation had no effect and never will.
	NoEffect
	// Accepted means that a purge takes effect once, at any time after its call. Reply is
	// its result if it is unconditional.
	Accepted
)

func (o Outcome) String() string {
	return [...]string{"unknown", "answered", "no effect", "accepted"}[o]
}

// Never is the return time of an operation that did not return.
const Never = math.MaxInt64

// Op is one operation: an invocation paired with its completion.
type Op struct {
	Process int
	Request *op.Request
	Reply   *op.Reply // nil unless Answered or Accepted
	Outcome Outcome
	Again   bool // the request was sent more than once
	Partial bool // see Event.Partial
	Call    int64
	Return  int64 // Never if the outcome is Unknown
	Line    int   // line of the invocation, or its event number; counted from 1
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
