package client

import (
	"errors"
	"fmt"
)

// ReasonName is what the reasons of one kind have in common that leave a run undecided. It is the heading of their
// entry in docs/reference/vectors.md.
type ReasonName string

// These end one case.
const (
	TimedOut        ReasonName = "adapter timed out"
	OutOfMemory     ReasonName = "adapter out of memory"
	UnsupportedCall ReasonName = "unsupported file system call"
	PrefillFailed   ReasonName = "prefill failed"
)

// These end the run.
const (
	Interrupted      ReasonName = "run interrupted"
	TooManyUndecided ReasonName = "too many undecided cases"
)

// With these, the run could not have shown some violation.
const (
	NoCase           ReasonName = "no case applies"
	StoredElsewhere  ReasonName = "data outside the directory"
	StoreToHole      ReasonName = "store to a mapping without room"
	TooFewSegments   ReasonName = "too few segments"
	NothingDeleted   ReasonName = "nothing deleted"
	SnapshotsRefused ReasonName = "every snapshot refused"
	FaultNotReached  ReasonName = "fault not reached"
	NeedsJournal     ReasonName = "recovery needs the journal"
	NothingLost      ReasonName = "power loss loses nothing"
)

// UndecidedError means that a run cannot go on for a reason that says nothing about the log's guarantees.
type UndecidedError struct {
	name ReasonName
	text string
}

// Because returns an *UndecidedError with this name.
func (n ReasonName) Because(format string, args ...any) error {
	return &UndecidedError{n, fmt.Sprintf(format, args...)}
}

func (e *UndecidedError) Error() string { return e.text }

// ReasonOf returns the name of an error that ends only its own case, without a verdict, and otherwise "".
func ReasonOf(err error) ReasonName {
	if e, ok := errors.AsType[*UndecidedError](err); ok {
		return e.name
	}
	if _, late := errors.AsType[*TimeoutError](err); late {
		return TimedOut
	}
	return ""
}

// LeavesUndecided reports whether an error ends only its own case, without a verdict.
func LeavesUndecided(err error) bool { return ReasonOf(err) != "" }
