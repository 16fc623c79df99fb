package broker

import (
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Violation is a broken promise and the operations that show it.
type Violation struct {
	Class Class
	Note  string
	Ops   []int32 // indexes in the partition; the decisive operation is last

	names []op.Payload  // the messages that Note mentions
	order *search.Order // while the violation is described, the order that led to the state
}

// NamesMessages reports whether the note of v mentions a message.
func (v *Violation) NamesMessages() bool { return len(v.names) > 0 }

// SameMessages reports whether the notes of v and w mention the same messages.
func (v *Violation) SameMessages(w *Violation) bool { return slices.Equal(v.names, w.names) }

// SameFinding reports whether v and w have one class and mention the same messages. Their notes can
// still differ in the numbers that they take from a state.
func (v *Violation) SameFinding(w *Violation) bool {
	return v.Class == w.Class && v.SameMessages(w)
}

// Class names a kind of violation.
type Class string

// The classes of violation. promise.go gives the guarantee that each one breaks.
const (
	LostAppend        Class = "lost append"
	Duplicate         Class = "duplicate"
	Gap               Class = "gap"
	PositionReused    Class = "position reused"
	WrongOrder        Class = "wrong order"
	StaleRead         Class = "stale read"
	PurgedReturned    Class = "purged message returned"
	OldBookmark       Class = "bookmark of an older generation used"
	FreshSkipped      Class = "fresh message skipped"
	BookmarkRewound   Class = "bookmark rewound"
	StartBack         Class = "start moved back"
	LatestRegressed   Class = "latest regressed"
	RetriedTwice      Class = "retry executed twice"
	Invented          Class = "unexpected message"
	AbortedRead       Class = "failed append read"
	LostWrite         Class = "lost write"
	WrongRefusal      Class = "valid request refused"
	WrongAcceptance   Class = "invalid request accepted"
	WrongCount        Class = "wrong purge count"
	WrongTimestamp    Class = "wrong timestamp"
	Redelivered       Class = "unexpected redelivery"
	IgnoredNak        Class = "nak ignored"
	IgnoredDeletion   Class = "deletion had no effect"
	WrongLookup       Class = "wrong look-up by time"
	UnrequestedPurge  Class = "unrequested purge"
	MalformedReply    Class = "malformed reply"
	Oversized         Class = "too many records"
	LimitExceeded     Class = "limit not enforced"
	NotRedelivered    Class = "missing redelivery"
	DeletedConsumer   Class = "deleted consumer served"
	DeletedTopic      Class = "deleted topic served"
	WrongCounter      Class = "wrong counter"
	PartialPurge      Class = "partial purge"
	WrongSize         Class = "wrong stored size"
	WrongHoles        Class = "wrong number of holes"
	WrongBoundaryTime Class = "wrong oldest or newest time"
	WrongAckState     Class = "wrong acknowledgement state"
	WindowExceeded    Class = "window exceeded"
	ConsumerStuck     Class = "consumer stuck"
	NotPurged         Class = "message not purged"
	WrongStart        Class = "read began at the wrong message"
	WrongEarliest     Class = "wrong earliest position"
	MissedMessage     Class = "stored message missed"
	LateDelivery      Class = "message delivered late"
	StaleStart        Class = "stale start"
	// These are no violations of linearizability. Package contract finds the first, and a probe the others.
	KeepsFailing     Class = "valid request keeps failing"
	NodeFailed       Class = "node failed"
	ReplicasDiverged Class = "replicas diverged"
	ReplicaStuck     Class = "replica stuck"
)

// noOp is the operation index that means "no operation".
const noOp = -1

// cite lists the operations that help to show a violation, besides the one whose reply is rejected.
type cite [4]int32

func by(ops ...int32) cite {
	c := cite{noOp, noOp, noOp, noOp}
	copy(c[:], ops)
	return c
}

func newViolation(class Class, decisive int32, others cite, format string, args ...any) Violation {
	ops := slices.DeleteFunc(others[:], func(i int32) bool { return i == noOp || i == decisive })
	slices.Sort(ops)
	v := Violation{Class: class, Note: fmt.Sprintf(format, args...), Ops: append(slices.Compact(ops), decisive)}
	for _, arg := range args {
		if m, ok := arg.(*message); ok {
			v.names = append(v.names, m.payload)
		}
	}
	return v
}

// execution describes one attempt by the linearizability checker to apply an operation, or one phase
// of it, to the model of a broker. It holds the operation, the outcome being tried, and a place to
// record why the model rejects it.
type execution struct {
	*operation.Op
	index int32
	part
	// variant selects one of the step's possible outcomes.
	variant int
	// violation receives the first reason for a rejection. It is nil during a search.
	violation *Violation
}

// isCopy reports whether x executes a duplicate of a request, whose reply no client saw. The
// duplicate is a retry by the client or, for a purge, by the metadata plane.
func (x *execution) isCopy() bool { return x.role == retry || x.role == intent }

// reject returns false. If an explanation is wanted, it first records why the model rejects the step.
func (x *execution) reject(class Class, others cite, format string, args ...any) bool {
	if x.violation != nil && x.violation.Class == "" {
		*x.violation = newViolation(class, x.index, others, format, args...)
	}
	return false
}
