// Package store is the interface of a database that holds messages in place of segment
// files: a SQL database, an object store or an ordered key-value store.
//
// A store holds named logs. A log is one State and a sequence of batches. The store makes
// no decisions: the engine validates cutoffs, fences writers, hides deleted records,
// verifies checksums and schedules removal, once for all stores.
//
//	batches    [0,4)  [4,9)  [9,12)  [12,13)
//	                    ▲                   ▲
//	State             Start = 6           End = 13
//
// Here Remove may delete [0,4). The batch [4,9) straddles the start and stays.
//
// Package memstore is the reference implementation, and package storetest the tests that
// every implementation must pass.
package store

import (
	"context"
	"errors"

	"purgelab/model/op"
)

// Store is a database that holds message logs, each with its batches and a versioned state. It must
// be safe for concurrent use, unless its caller has a single thread, as the simulator does. For one
// log, a writer runs at most one Commit at a time, beside any number of other calls.
//
// The name of a log has 1 to 128 characters from a-z, 0-9 and "-". Every method returns
// soon after its context ends. No method changes or keeps the slices that it is given, and
// the slices that it returns belong to the caller.
type Store interface {
	// Load returns the latest state of a log, or the zero State if it does not exist.
	// A store that fences a whole process returns ErrConflict from then on.
	Load(ctx context.Context, log string) (State, error)

	// Commit atomically replaces the state and appends batches, provided that the stored
	// Version is next.Version-1. Otherwise it returns ErrConflict and has no visible effect.
	// When it returns nil, the change is durable.
	//
	// The batches are contiguous from the stored End to next.End, and there may be none.
	// Version 1 creates the log and has no batches; its Start and End are equal.
	//
	// After any other error a writer repeats the identical commit, so (log, Writer, Version)
	// identifies the contents. A store without transactions writes the batches first, and
	// then the state with a conditional write. Batches of a commit that never took effect
	// must not be returned, and must not replace committed ones.
	Commit(ctx context.Context, log string, next State, batches []Batch) error

	// Read returns, in order, the committed batches with End > from and Base < to. It may
	// stop after any batch, and should stop once their Data reaches maxBytes, but it returns
	// at least one if there is one. It ignores Start. Missing batches are not an error.
	Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) ([]Batch, error)

	// Find returns the first committed batch with End > from and Timestamp >= ts.
	// Timestamps never fall within a log.
	Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (b Batch, found bool, err error)

	// Remove deletes batches with after < End <= upTo, lowest first, in one short transaction
	// of at most limit rows, keys or objects. It returns the offset to pass as after in the
	// next call, which is upTo when nothing is left. It does not change the state.
	//
	// A store that keeps the batches of a commit in one object treats them as one batch.
	Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (next op.Offset, err error)

	// Logs returns, sorted, the names with that prefix of all logs of which anything is stored.
	Logs(ctx context.Context, prefix string) ([]string, error)

	// Drop deletes at most limit rows, keys or objects of a log that is no longer needed, and
	// its state last. It returns true when nothing is left, also if the log does not exist.
	Drop(ctx context.Context, log string, limit int) (done bool, err error)
}

// Volatile reports whether the message database s loses its contents when the process ends. An
// implementation declares that through an optional method, also named Volatile. A replica with such
// a database never compacts its journal, and replays all of it at startup to restore the messages.
func Volatile(s Store) bool {
	v, ok := s.(interface{ Volatile() bool })
	return ok && v.Volatile()
}

// State holds a log's metadata, such as its start and end offsets. Every field fits a signed 64-bit
// column.
type State struct {
	// Version counts the commits. It is 0 only for a log that does not exist.
	Version int64
	// Writer identifies the engine that made the last commit. An engine fences its
	// predecessors by committing an otherwise unchanged state under its own ID.
	Writer int64
	// Applied is the last op that changed the log.
	Applied op.Number
	// Start and End are the low and the high watermark: 0 <= Start <= End.
	Start, End op.Offset
	// Timestamp is that of the last batch.
	Timestamp op.Timestamp
}

// Batch holds the records at offsets Base to End-1, which one op appended.
type Batch struct {
	Base, End op.Offset
	Timestamp op.Timestamp
	// Data is opaque to the store and never empty. It has its own format tag and checksum.
	Data []byte
}

// The classes of errors, to be matched with errors.Is. A store that finds its own data
// malformed returns a *corrupt.Error, which stops the replica. After any error outside these
// classes the outcome is unknown: the call may have taken effect, or may still do so.
var (
	// ErrConflict means that Commit found another version of the state.
	ErrConflict = errors.New("store: the log has another version")
	// ErrNoEffect marks a call that changed nothing and never will, for example because no
	// connection could be made.
	ErrNoEffect = errors.New("store: the call had no effect")
	// ErrFull marks a call that failed because the database has no room. It says nothing about the
	// outcome. A store that returns it must still read and remove, and must accept a commit that
	// lacks its first batches because they were deleted meanwhile; see package overflow.
	ErrFull = errors.New("store: the database is full")
)
