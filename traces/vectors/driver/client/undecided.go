package client

import (
	"errors"

	"purgelab/model/undecided"
)

// docs/reference/vectors.md has an entry for each of these reasons.

// These end one case.
const (
	TimedOut        undecided.Name = "adapter timed out"
	OutOfMemory     undecided.Name = "adapter out of memory"
	UnsupportedCall undecided.Name = "unsupported file system call"
	PrefillFailed   undecided.Name = "prefill failed"
)

// These end the run.
const (
	Interrupted      undecided.Name = "run interrupted"
	TooManyUndecided undecided.Name = "too many undecided cases"
)

// With these, the run could not have shown some violation.
const (
	NoCase           undecided.Name = "no case applies"
	StoredElsewhere  undecided.Name = "data outside the directory"
	StoreToHole      undecided.Name = "store to a mapping without room"
	TooFewSegments   undecided.Name = "too few segments"
	NothingDeleted   undecided.Name = "nothing deleted"
	SnapshotsRefused undecided.Name = "every snapshot refused"
	FaultNotReached  undecided.Name = "fault not reached"
	NeedsJournal     undecided.Name = "recovery needs the journal"
	NothingLost      undecided.Name = "power loss loses nothing"
)

// ReasonOf returns the name of an error that ends only its own case, without a verdict, and otherwise "".
func ReasonOf(err error) undecided.Name {
	if _, late := errors.AsType[*TimeoutError](err); late {
		return TimedOut
	}
	return undecided.NameOf(err, "")
}

// LeavesUndecided reports whether an error ends only its own case, without a verdict.
func LeavesUndecided(err error) bool { return ReasonOf(err) != "" }
