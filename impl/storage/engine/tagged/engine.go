// Package tagged is the storage engine that keeps each generation's messages and bookmarks in a
// separate directory.
//
//	<dir>/marker                      the progress of the last purge, and so the current generation
//	<dir>/store                       only if a database replaces the segments (see Factory)
//	<dir>/gen-<G>/checkpoint          offsets and other state as of an applied op
//	<dir>/gen-<G>/seg-<base>.log      messages (package segment)
//	<dir>/gen-<G>/bookmarks-<n>.log   bookmarks (package bookmark)
//
// It adds two invariants to those of package engine:
//   - A checkpoint record is written only after everything that it covers is durable.
//   - Reads see the old generation until a purge's last step, and the new, empty one afterwards.
//     Ops up to the purge's own op (its boundary) are never applied to the new generation.
//
// Open reads the marker, the checkpoint of the generation that it names, and then segments and
// bookmarks. The caller replays the ops above Facts.Applied, and finishes an interrupted purge
// when replay reaches that purge's op. It serves once it has applied the highest op on disk.
//
// The checkpoint is a record (package record) of this value, little endian:
//
//	+0   generation  u32
//	+4   settled     u32   highest purge settled
//	+8   boundary    u64   op of the purge that began the generation
//	+16  applied     u64
//	+24  start       i64
//	+32  end         i64
//	+40  timestamp   i64   of the last message ever appended
//	+48  number      u32   of the bookmark log
//	+52  storage     u32   0: segment files, 1: a store
//	+56  length      i64   of the bookmark log that is durable
//	+64  extra             the caller's
package tagged

import (
	"fmt"

	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/model/op"
)

// Engine implements engine.Engine. It is not safe for concurrent use.
type Engine struct {
	o         engine.Options
	factory   Factory
	directory uint64   // ID of the data directory in the store
	kept      []string // see engine.Remote.Keep
	retained  bool     // see engine.Retainer

	facts engine.Facts
	cp    checkpoint // the last durable one
	skip  op.Number  // ops up to skip have no effect on this generation

	msgs  messageStore
	marks *bookmark.Log

	task           *Task // checkpoint under way
	unclaimed      bool  // Reclaim may have files to remove
	opened         engine.Facts
	purgedBytes    int64  // segment bytes of generations purged since Open and not yet removed
	failedRemovals uint64 // failed removal attempts in the logs of purged generations

	mark mark // the end of the message log as of cp
}

// Facts summarizes the partition's state as of the last applied op.
func (e *Engine) Facts() engine.Facts {
	if e.defectStartFromRecords() {
		return e.factsFromRecords()
	}
	f := e.facts
	if e.msgs.log != nil {
		f.Front = max(f.Front, e.msgs.log.LastOp())
	}
	return f
}

// Extra returns the opaque bytes that the replica asked the engine to store with the last durable
// checkpoint.
func (e *Engine) Extra() []byte { return e.cp.Extra }

// Bookmark returns the position that bookmark k stores, and whether that bookmark exists.
func (e *Engine) Bookmark(k op.Key) (op.Position, bool) { return e.marks.Get(k) }

// Bookmarks lists all bookmarks by key.
func (e *Engine) Bookmarks() []engine.BookmarkEntry { return e.marks.All() }

// Read returns at most max records from disk, beginning at the offset from. An offset outside the
// range from the start to the end offset gives a *RangeError, even if the disk still holds it.
func (e *Engine) Read(from op.Offset, max int) ([]op.Record, error) {
	return e.ReadBytes(from, max, 0)
}

// ReadBytes implements engine.BoundedReader. It is like Read, but also limits the result by size.
func (e *Engine) ReadBytes(from op.Offset, max, maxBytes int) ([]op.Record, error) {
	if err := e.facts.Check(from); err != nil {
		return nil, err
	}
	return e.msgs.ReadBytes(from, e.facts.End, max, maxBytes)
}

// FirstAt finds the first record with a timestamp of at least ts.
func (e *Engine) FirstAt(ts op.Timestamp) (op.Offset, op.Timestamp, bool, error) {
	return e.msgs.FirstAt(ts, e.facts.Start, e.facts.End)
}

// MarkerMismatchError means that the disk and the Raft log disagree about an interrupted purge: the
// purge's progress file names an op, but the committed op with that number is not that purge.
type MarkerMismatchError struct {
	Want engine.Marker
	Got  op.Number
}

func (e *MarkerMismatchError) Error() string {
	return fmt.Sprintf("engine: marker %v is not finished: want the purge at op %d, got op %d", e.Want, e.Want.Boundary, e.Got)
}

// Apply stores the effect of op n, which must directly follow the last applied op. After an error
// nothing has changed.
func (e *Engine) Apply(n op.Number, eff engine.Effect) error {
	f := &e.facts
	if n != f.Applied+1 {
		panic(fmt.Sprintf("engine: op %d is out of order; the last applied op is %d", n, f.Applied))
	}
	if f.Pending != nil && n > f.Pending.Boundary {
		return &MarkerMismatchError{Want: *f.Pending, Got: n}
	}
	if log := e.msgs.log; log != nil && !log.Status().Accepts {
		return engine.ErrPending
	}
	if n <= e.skip {
		f.Applied = n
		return nil
	}
	var err error
	switch eff.Kind {
	case engine.Append:
		err = e.msgs.Append(n, f.End, eff.Timestamp, eff.Payloads)
	case engine.Store:
		err = e.marks.Store(n, eff.Key, eff.Position)
	case engine.Delete:
		err = e.marks.Delete(n, eff.Key)
	}
	if err == nil && e.msgs.segs != nil {
		err = e.msgs.segs.Passed(n)
	}
	if err == nil {
		err = e.marks.Passed(n)
	}
	if err != nil {
		return fmt.Errorf("engine: apply op %d: %w", n, err)
	}
	f.Take(n, eff)
	if eff.Kind == engine.Advance && f.Start == f.End && e.msgs.segs != nil {
		e.msgs.segs.Emptied(f.End, eff.Purge)
	}
	e.defectDeleteTooMuch(eff.Kind)
	if e.msgs.log != nil {
		return e.msgs.log.Applied(n, f.Start)
	}
	return nil
}

// Reclaim frees disk space by removing one obsolete file or directory per call. It starts with those
// of other generations. Next come the segments below the last checkpoint's start offset. Last are
// old bookmark files, whose live entries have been rewritten to a new file.
func (e *Engine) Reclaim() (engine.Reclaimed, error) {
	if !e.unclaimed || e.defectKeepLeftovers() {
		return engine.Reclaimed{}, nil
	}
	more := engine.Reclaimed{More: true}
	if e.facts.Pending == nil && !e.defectKeepOldGenerations() {
		gens, err := purge.Folders(e.o.FS, e.o.Dir)
		if err != nil {
			return more, err
		}
		for _, g := range gens {
			if g == e.facts.Generation {
				continue
			}
			more.Generation = g
			more.Folder, err = purge.RemoveSome(e.o.FS, e.o.Dir, g)
			return more, err
		}
		e.purgedBytes = 0
	}
	if did, err := e.msgs.Reclaim(e.cp.Start); did || err != nil {
		more.Generation, more.Segment, more.Lowest = e.facts.Generation, did, e.msgs.segs.Lowest()
		return more, err
	}
	if did, err := e.marks.Reclaim(e.cp.Bookmarks.Number); did || err != nil {
		return more, err
	}
	e.unclaimed = e.facts.Pending != nil
	return engine.Reclaimed{}, nil
}

// Backlog implements engine.Backlogger. It returns how many bytes Reclaim has left to remove from the
// local disk.
func (e *Engine) Backlog() int64 {
	if e.msgs.segs == nil {
		return 0
	}
	return e.purgedBytes + e.msgs.segs.BytesBelow(e.facts.Start)
}

// CountBookmarks returns the number of bookmarks.
func (e *Engine) CountBookmarks() int { return e.marks.Len() }

// Check verifies some of the old messages that Open did not read.
func (e *Engine) Check() (more bool, err error) { return e.msgs.Check() }

// Close closes all files without an fsync.
func (e *Engine) Close() {
	e.msgs.Close()
	e.marks.Close()
}

func (e *Engine) generationDir() string { return purge.Folder(e.o.Dir, e.facts.Generation) }

func mismatch(file, what string, want, got any) error {
	return &corrupt.Error{File: file, What: what, Want: want, Got: got}
}
