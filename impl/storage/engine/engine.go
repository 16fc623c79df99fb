// Package engine defines the interface between a replica and the storage of one partition's
// messages and bookmarks. There are two implementations:
//
//	tagged  a directory per generation; a purge writes a marker, and old files are removed later
//	flat    one directory of segments and one file per bookmark: a purge empties them
//
// The tagged engine can keep its messages in a database instead of segment files: see Remote and
// package store.
//
// Package enginetest checks the rules that every engine must follow:
//   - Facts, Read, FirstAt and Bookmark show the state as of Applied, even if the disk holds
//     later ops. Front is the highest op on disk, and a replica serves only once Applied has
//     reached it.
//   - Apply is idempotent by op number. After a restart the journal is replayed from the
//     checkpoint, and data that is already on disk is verified or skipped.
//   - Corruption of checkpointed data is reported by Open or, for old messages that Open does
//     not read, by Check or the first read. The time that Open takes hardly depends on the
//     number of messages.
//   - Start and end are stored, never derived from the remaining records. The end never falls
//     within a generation, and a read below the start is refused even before the data is
//     removed.
//   - A deletion only moves the start. Reclaim removes the files below it, one per call, and
//     only after the new start is durable.
//   - Export returns the last durable checkpoint, and importing it gives the same state. An
//     export never returns messages that were purged or deleted, even after it was made.
//   - A step that fails changes nothing and can be retried.
package engine

import (
	"errors"
	"fmt"

	"purgelab/impl/defect"
	"purgelab/impl/observe"
	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Bootstrap is the number of the implicit first entry of every Raft log. That entry does not change
// the partition's state.
const Bootstrap op.Number = 1

// ErrNotSynced means that a purge step failed to fsync a directory after unlinking files in it.
var ErrNotSynced = errors.New("files were unlinked, but the directory fsync failed")

// Engine stores the messages and bookmarks of one partition on one disk. It is not safe for
// concurrent use.
type Engine interface {
	// Facts returns the state as of the last applied op.
	Facts() Facts
	// Extra returns the caller's data in the last durable checkpoint.
	Extra() []byte
	// Bookmark looks a bookmark up.
	Bookmark(k op.Key) (op.Position, bool)
	// Bookmarks lists all bookmarks by key.
	Bookmarks() []BookmarkEntry
	// CountBookmarks returns their number.
	CountBookmarks() int
	// Read returns at most max records from an offset on, from disk. An offset
	// outside of start and end is a *RangeError, whatever the disk still holds.
	Read(from op.Offset, max int) ([]op.Record, error)
	// FirstAt finds the first record with a timestamp of at least ts.
	FirstAt(ts op.Timestamp) (op.Offset, op.Timestamp, bool, error)
	// Apply applies the validated effect of op n, which must follow Applied, without an fsync. An
	// error leaves the state unchanged.
	Apply(n op.Number, eff Effect) error
	// Checkpoint begins to make the current state durable, together with extra, which the caller
	// must not modify. Ops applied between its steps are not included. It cancels any checkpoint
	// in progress.
	Checkpoint(extra []byte) Task
	// Purge begins the empty generation g. n is the purge's op (tagged) or the floor (flat).
	// extra is stored in the new generation's checkpoint and must not be modified.
	Purge(n op.Number, g op.Generation, extra []byte) Task
	// Reclaim removes one obsolete file or directory. Neither a crash during it nor a lost unlink
	// has a visible effect.
	Reclaim() (Reclaimed, error)
	// Check verifies some of the old messages that Open did not read; more reports whether any
	// remain.
	Check() (more bool, err error)
	// Export returns the last durable checkpoint, for a state transfer. It returns ErrNoPoint if
	// there is no usable checkpoint, or if messages in it have since been deleted.
	Export() (Export, error)
	// Close closes all files without an fsync.
	Close()
}

// Task is a checkpoint, purge or import that takes several durable steps. Other engine calls may
// occur between them.
type Task interface {
	// Step performs the next step; did names it if it is traced. After an error nothing has
	// changed and Step may be retried. After a failed fsync it fails until the engine is
	// reopened, because a repeated fsync may falsely succeed.
	Step() (done bool, did observe.Action, err error)
}

// Reclaimed says which obsolete segment or directory a call of Engine.Reclaim removed, if any, and
// whether to call it again.
type Reclaimed struct {
	// More tells whether to call again.
	More bool
	// Folder is true if this call removed the directory of Generation.
	Folder     bool
	Generation op.Generation
	// Segment is true if this call removed a segment file. Lowest is then where the first
	// remaining one begins.
	Segment bool
	Lowest  op.Offset
}

// Options configures the opening of an engine.
type Options struct {
	FS       vfs.FS
	Dir      string // of the partition
	Identity record.Identity
	// SegmentBytes is the size of a segment file, and IndexEvery the distance between entries of
	// its index; 0 means the defaults of package segment.
	SegmentBytes, IndexEvery int
	// BookmarkSlack is how many obsolete frames a bookmark log may hold before it is rewritten; 0
	// means the default of package bookmark.
	BookmarkSlack int
	// RemoveLast removes the last segment file too, once all its messages are deleted. Later messages begin a new file.
	RemoveLast bool
	Defects    defect.Set
	// HighestOp is the last op of the journal.
	HighestOp func() op.Number
	// Store is used only by an engine whose messages are in a store.
	Store StoreOptions
}

// Report says what opening an engine found on disk, and which steps it took to finish an interrupted
// purge.
type Report struct {
	Marker Marker // the purge marker on disk; its state is None if there is no marker
	// Did lists the steps with which Open finished an interrupted purge.
	Did []observe.Action
	// Resumed is set if those steps have changed Facts: it holds the state of the checkpoint before them.
	Resumed   *Facts
	Segments  segment.Report
	Bookmarks bookmark.Report
	Front     op.Number
}

// Marker is the record on disk that says whether the latest purge has begun or completed, so that a
// restart can finish an interrupted purge.
type Marker = purge.Marker

// BookmarkEntry is one bookmark and the op that set it.
type BookmarkEntry = bookmark.Entry

// Facts summarize the state of the partition as of op Applied.
type Facts struct {
	Incarnation op.Incarnation
	Generation  op.Generation
	Boundary    op.Number // of the purge that began Generation; 0 for generation 0
	// Pending is a purge begun and not complete, nil if there is none.
	Pending       *Marker
	Applied       op.Number
	Front         op.Number // highest op recorded in the stored data; may exceed Applied
	Start, End    op.Offset
	LastTimestamp op.Timestamp // of the last message appended, in any generation
	// Previous is the state of the generation before the purge. It is set only while Applied is
	// below the boundary.
	Previous Era
	// Resetting is the generation of an unfinished reset that may have removed messages, or 0.
	// Nothing may be served until that purge is repeated.
	Resetting op.Generation
	Settled   op.Generation
}

// Check returns an error if a read from the given offset would begin outside the range from the
// start offset to the end offset.
func (f *Facts) Check(from op.Offset) error {
	if from < f.Start || from > f.End {
		return &RangeError{From: from, Start: f.Start, End: f.End}
	}
	return nil
}

// Take updates f, the summary of the partition's state, after the effect of op n has been stored.
func (f *Facts) Take(n op.Number, eff Effect) {
	switch eff.Kind {
	case Append:
		f.End += op.Offset(len(eff.Payloads))
		f.LastTimestamp = eff.Timestamp
	case Advance:
		if eff.Start < f.Start || eff.Start > f.End {
			panic(fmt.Sprintf("engine: new start offset %d is outside the range %d to %d", eff.Start, f.Start, f.End))
		}
		f.Start = eff.Start
	case Settle:
		f.Settled = max(f.Settled, eff.Settled)
	}
	f.Applied, f.Front = n, max(f.Front, n)
}

// Era describes one purge generation of a partition: its start and end offsets, its bookmarks, and
// the op number of the purge that began it.
type Era struct {
	Generation op.Generation
	Start, End op.Offset
	Boundary   op.Number
	// Bookmarks is sorted by key, and never modified in place.
	Bookmarks []BookmarkEntry
}

// EffectKind says how an op (an entry of the replicated log) changes the partition's state.
type EffectKind uint8

const (
	// None changes nothing but the applied op.
	None EffectKind = iota
	// Append stores Payloads at the end, with Timestamp.
	Append
	// Store sets the bookmark of Key to Position.
	Store
	// Delete removes the bookmark of Key.
	Delete
	// Advance moves the start up to Start.
	Advance
	// Settle records that the purge intent Settled was resolved without a purge.
	Settle
)

// Effect is the change that an op makes to a partition's messages or bookmarks. The caller has
// already validated it.
type Effect struct {
	Kind      EffectKind
	Payloads  []op.Payload
	Timestamp op.Timestamp
	Key       op.Key
	Position  op.Position
	Start     op.Offset
	Settled   op.Generation
	// Purge marks the Advance of a purge in the advance design.
	Purge bool
}

// RangeError means that a read began at an offset outside the range from the partition's start offset
// to its end offset.
type RangeError struct{ From, Start, End op.Offset }

func (e *RangeError) Error() string {
	return fmt.Sprintf("engine: offset %d is outside the range %d to %d", e.From, e.Start, e.End)
}
