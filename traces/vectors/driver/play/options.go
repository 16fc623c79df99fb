package play

import (
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/known"
)

// Waivable lists the guarantees that a user may waive.
var Waivable = []vectors.Guarantee{
	vectors.DurableRemoval, vectors.AtomicRemoval, vectors.AtomicAppend, vectors.SameInstant, vectors.BookmarkStays,
	vectors.ExactDeletion, vectors.DurableReads, vectors.FailedFsync, vectors.TornWrites, vectors.OpensWhenFull, vectors.FreesWhenFull,
}

// Options are the user's choices for a run of a suite.
type Options struct {
	Waive []vectors.Guarantee
	Known known.List
	// Smoke ends the run once each class of calls has had its faults.
	Smoke bool
	// POSIX repeats each case with the power losses that POSIX allows and ext4 does not. It needs the feature Directory.
	POSIX bool
	// FailFast ends the run at the first failure that is neither waived nor known.
	FailFast bool
	// FullDisk adds the cases on a full disk, unless the run has some of them. It needs the feature FullDisk or Directory.
	FullDisk bool
	// SegmentLimit is the size in bytes of the largest segment that the driver fills. Zero means DefaultSegmentLimit.
	SegmentLimit int
	// TrustsPowerLoss is set for purgelab's own replica, whose disk is known to lose what was not fsynced.
	TrustsPowerLoss bool

	// Progress may be nil, and is called from any goroutine.
	Progress func(Progress)
}
