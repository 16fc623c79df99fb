package broker

import (
	"fmt"
	"slices"

	"purgelab/model/operation"
)

// Violation is a broken promise and the operations that show it.
type Violation struct {
	Class Class
	Note  string
	Ops   []int32 // indexes in the partition; the decisive operation is last
}

// Class names a kind of violation.
type Class string

// The classes of violation, which docs/checking.md describes.
const (
	LostAppend       Class = "lost append"
	Duplicate        Class = "duplicate"
	Gap              Class = "gap"
	PositionReused   Class = "position reused"
	WrongOrder       Class = "wrong order"
	StaleRead        Class = "stale read"
	PurgedReturned   Class = "purged message returned"
	OldBookmark      Class = "bookmark of an older generation used"
	FreshSkipped     Class = "fresh message skipped"
	BookmarkRewound  Class = "bookmark rewound"
	StartBack        Class = "start moved back"
	LatestRegressed  Class = "latest regressed"
	RetriedTwice     Class = "retry executed twice"
	Invented         Class = "unexpected message"
	AbortedRead      Class = "failed append read"
	LostWrite        Class = "lost write"
	WrongRefusal     Class = "valid request refused"
	WrongAcceptance  Class = "invalid request accepted"
	WrongCount       Class = "wrong purge count"
	WrongTimestamp   Class = "wrong timestamp"
	Redelivered      Class = "unexpected redelivery"
	IgnoredNak       Class = "nak ignored"
	IgnoredDeletion  Class = "deletion had no effect"
	WrongLookup      Class = "wrong look-up by time"
	UnrequestedPurge Class = "unrequested purge"
	MalformedReply   Class = "malformed reply"
	Oversized        Class = "too many records"
	LimitExceeded    Class = "limit not enforced"
	NotRedelivered   Class = "missing redelivery"
	DeletedConsumer  Class = "deleted consumer served"
)

var promises = map[Class]string{
	LostAppend:       "an acknowledged message stays readable until a request removes it",
	Duplicate:        "an append stores each message once",
	Gap:              "positions are consecutive, and an append wrote each one",
	PositionReused:   "a position holds one message, and a message has one position",
	WrongOrder:       "messages are stored and delivered in the order of their appends",
	StaleRead:        "a reply shows the state at an instant between its call and its return",
	PurgedReturned:   "a message that a purge or a deletion removed is never read again",
	OldBookmark:      "a purge deletes all bookmarks",
	FreshSkipped:     "a consumer continues where it was and skips no message",
	BookmarkRewound:  "a consumer's position is the one last stored, committed or read",
	StartBack:        "the start of the log never falls",
	LatestRegressed:  "the end of the log never falls",
	RetriedTwice:     "a session executes each sequence number once, and a retry gets the first reply",
	Invented:         "a read returns only messages that were appended and that match the request",
	AbortedRead:      "an append that failed stores nothing",
	LostWrite:        "consumers that read past an acknowledged message have read it",
	WrongRefusal:     "a request is refused only for a reason that holds",
	WrongAcceptance:  "a request whose precondition does not hold is refused",
	WrongCount:       "a purge reports the number of messages that it removed",
	WrongTimestamp:   "a message keeps its timestamp, and timestamps that the broker assigns never fall",
	Redelivered:      "a message is delivered again only after it was returned or left unacknowledged",
	IgnoredNak:       "after a confirmed nak, the message is delivered before any new one",
	IgnoredDeletion:  "an acknowledged deletion moves the start to its cutoff",
	WrongLookup:      "a look-up by time finds the first readable message at or after that time",
	UnrequestedPurge: "a purge request begins one generation, and nothing else begins any",
	MalformedReply:   "a reply has the fields that the contract gives it",
	"":               "every reply is the one that the contract gives at some instant between its call and its return",
	LimitExceeded:    "a stream is within its limits on size when it acknowledges an append",
	DeletedConsumer:  "a deleted consumer gets no message until it is created again",
	NotRedelivered:   "a stored message that is not acknowledged is delivered again after its ack wait",
	Oversized:        "a poll returns at most the requested number of messages",
}

// Promise returns the text of the guarantee that the violation breaks.
func (v *Violation) Promise() string { return promises[v.Class] }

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
	return Violation{class, fmt.Sprintf(format, args...), append(slices.Compact(ops), decisive)}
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
