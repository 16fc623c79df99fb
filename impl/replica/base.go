package replica

import (
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/model/op"
)

// Base identifies the log that a new incarnation of a partition inherits from the previous one.
type Base struct {
	// From is the latest earlier incarnation that started. Its log up to op Last, of term
	// Term, is on Machine. Machine is 0 if no log survived.
	From    op.Incarnation
	Machine int
	Term    uint64
	Last    op.Number
	// Forced is true if an operator did not wait for all machines to report.
	Forced bool
	// Past lists the earlier incarnations, latest first. From is one of them.
	Past []Past
}

// Past names an earlier incarnation of the partition, and the path at which this disk may still
// hold its directory.
type Past struct {
	Incarnation op.Incarnation
	Dir         string
}

// BasePart is a message for copying the previous incarnation's log, from which a new incarnation
// starts. It serves as both request and response.
//
// A request has no Segments, and its field From is the first op wanted. A response carries entries,
// and its field First is the earliest op that the sender has. If that is above 2, the first op that
// any log stores, the earlier ops were compacted and must be fetched as a snapshot.
type BasePart struct {
	From     op.Number
	First    op.Number
	Segments []wireSpan
	Entries  []raftlog.Entry
}

// wireSpan is the form in which messages carry a datadir.Span, the range of ops that one earlier
// incarnation wrote.
type wireSpan datadir.Span
