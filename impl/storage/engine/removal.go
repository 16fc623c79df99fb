package engine

import "cmp"

// Removal is the progress of freeing the space of deleted and purged messages.
type Removal struct {
	// Bytes estimates what is deleted and not removed yet.
	Bytes int64
	// Failures counts the failed attempts since the replica was opened.
	Failures uint64
	// Err is the error of the last attempt, or nil if that succeeded.
	Err error
}

// Add combines two status reports on the background deletion of obsolete data, by summing their
// bytes and failures. If both have an error, it keeps that of r.
func (r Removal) Add(other Removal) Removal {
	return Removal{Bytes: r.Bytes + other.Bytes, Failures: r.Failures + other.Failures, Err: cmp.Or(r.Err, other.Err)}
}

// Backlogger is an Engine that can estimate how many bytes of deleted or purged data still wait on
// the local disk for Reclaim to remove them.
type Backlogger interface {
	// Backlog returns an estimate in bytes.
	Backlog() int64
}
