package broker

import (
	"slices"

	"purgelab/model/op"
)

// Violation is a broken promise and the operations that show it.
type Violation struct {
	Class Class
	Note  string
	Ops   []int32 // indexes in the partition; the decisive operation is last

	Names []op.Payload // the messages that Note mentions
}

// NamesMessages reports whether the note of v mentions a message.
func (v *Violation) NamesMessages() bool { return len(v.Names) > 0 }

// SameMessages reports whether the notes of v and w mention the same messages.
func (v *Violation) SameMessages(w *Violation) bool { return slices.Equal(v.Names, w.Names) }

// SameFinding reports whether v and w have one class and mention the same messages. Their notes can
// still differ in the numbers that they take from a state.
func (v *Violation) SameFinding(w *Violation) bool {
	return v.Class == w.Class && v.SameMessages(w)
}

// Class names a kind of violation.
type Class string

// The classes of violation. promise.go gives the guarantee that each one breaks, and docs/reference/violations.md an example.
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
	DeletedKey        Class = "deleted key returned"
	UncommittedRead   Class = "uncommitted message read"
	HiddenCommit      Class = "committed message hidden"
	ReaderStuck       Class = "reader stuck"
	// These are no violations of linearizability. Package contract finds the first, and a probe the others.
	KeepsFailing     Class = "valid request keeps failing"
	NodeFailed       Class = "node failed"
	ReplicasDiverged Class = "replicas diverged"
	ReplicaStuck     Class = "replica stuck"
)

// Decisive returns the operation whose reply is wrong.
func (v *Violation) Decisive() int32 { return v.Ops[len(v.Ops)-1] }

// Cite adds operations to those that v shows, and keeps the decisive one last. It ignores negative indexes.
func (v *Violation) Cite(more ...int32) {
	last := v.Decisive()
	ops := slices.DeleteFunc(slices.Concat(v.Ops, more), func(i int32) bool { return i == last || i < 0 })
	slices.Sort(ops)
	v.Ops = append(slices.Compact(ops), last)
}
