// Package flat is the storage engine of the reset-record design. It keeps one directory of
// segments and one file per bookmark, and a purge deletes them. The last op that a purge covers
// is called the floor; ops up to it are never applied again. With Options.InPlace it serves the
// ordered design instead, and purges as inplace.go describes.
//
//	<dir>/checkpoint                offsets and other state as of an applied op
//	<dir>/segments/seg-<base>.log   messages (package segment)
//	<dir>/bookmarks/consumer/<id>   a bookmark (bookmark.go)
//	<dir>/bookmarks/group/<id>
//	<dir>/purge.reset               generation and floor of the last purge of messages
//	<dir>/purge.gen                 generation whose purge is complete
//
// A purge takes these durable steps, in this order:
//
//	ResetFrontier    the checkpoint says that the log is empty
//	UnlinkSegments   one file per step
//	SyncSegments     fsync the segment directory
//	ResetRecord      purge.reset := (G, floor): commits the purge of the messages
//	UnlinkBookmarks  one file per step
//	SyncBookmarks    fsync one bookmark directory per step
//	PurgeComplete    purge.gen := G
//
// Between ResetRecord and PurgeComplete the cleanup is pending: messages may be appended, but
// bookmarks may not be set. Repeating the purge of the generation in purge.reset keeps messages
// and floor, and only finishes the cleanup. A higher generation resets again. Open finishes a
// pending cleanup before it loads any bookmark.
//
// Segments do not record their generation, and bookmarks do so only if they are tagged. Without
// Options.InPlace, a file that survives its unlink, or returns after a power loss, is therefore taken for current data.
package flat

import (
	"errors"
	"fmt"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// Options extends engine.Options with the settings that only the flat engine has.
type Options struct {
	engine.Options
	// Tagged makes bookmark files record their generation.
	Tagged bool
	// RetrySync allows a purge step to be retried after a failed fsync. Otherwise the engine must
	// be reopened, as it always must after a checkpoint's fsync fails.
	RetrySync bool
	// InPlace makes a purge an op of the log that deletes all files under a marker. The other two
	// options must then be false.
	InPlace bool
}

// Engine implements engine.Engine. It is not safe for concurrent use.
type Engine struct {
	o     Options
	facts engine.Facts
	cp    checkpoint // the last durable one
	segs  *segment.Log
	marks marks

	task      *save // checkpoint under way
	unclaimed bool  // Reclaim may have files to remove

	mark   segment.Mark // the end of the segment log as of cp
	wiping bool         // a purge is removing messages, and has not yet written purge.reset
	wiped  int          // incremented whenever wiping is set; invalidates exports
}

var _ engine.Engine = (*Engine)(nil)

func (o *Options) segments() string { return o.Dir + "/segments" }

func (e *Engine) openSegments(cp checkpoint) (*segment.Log, segment.Report, error) {
	return segment.Open(e.o.segmentOptions(cp))
}

func (o *Options) segmentOptions(cp checkpoint) segment.Options {
	var floor op.Number
	if o.InPlace {
		floor = cp.boundary()
	}
	return segment.Options{
		FS: o.FS, Dir: o.segments(), Identity: o.Identity,
		SegmentBytes: o.SegmentBytes, IndexEvery: o.IndexEvery, RemoveLast: o.RemoveLast,
		Start: cp.start, End: cp.end, Applied: cp.applied, Timestamp: cp.timestamp, Floor: floor,
	}
}

// pending sets e.facts.Pending, which tells the engine's caller that a purge is half done: it has
// removed the messages but not yet the bookmarks.
func (e *Engine) pending() {
	f := &e.facts
	f.Pending = &engine.Marker{State: purge.Begun, Generation: f.Generation, Before: f.Settled, Incarnation: f.Incarnation, Boundary: f.Boundary}
}

// Facts implements engine.Engine. It summarizes the partition's state as of the last applied op.
func (e *Engine) Facts() engine.Facts { return e.facts }

// Extra implements engine.Engine. It returns the caller's data in the last durable checkpoint.
func (e *Engine) Extra() []byte { return e.cp.extra }

// Bookmark implements engine.Engine. It returns the position that bookmark k stores, if it exists.
func (e *Engine) Bookmark(k op.Key) (op.Position, bool) {
	if m := e.marks.find(k); m != nil && m.now.set {
		return m.now.at, true
	}
	return op.Position{}, false
}

// Bookmarks implements engine.Engine. It lists all bookmarks, sorted by key.
func (e *Engine) Bookmarks() []engine.BookmarkEntry {
	var out []engine.BookmarkEntry
	for _, m := range e.marks.list {
		if m.now.set {
			out = append(out, engine.BookmarkEntry{Key: m.key, Position: m.now.at, Op: m.now.op})
		}
	}
	return out
}

// CountBookmarks implements engine.Engine. It returns the number of bookmarks.
func (e *Engine) CountBookmarks() (n int) {
	for _, m := range e.marks.list {
		if m.now.set {
			n++
		}
	}
	return n
}

// Read implements engine.Engine. It returns at most max records, beginning at the offset from.
func (e *Engine) Read(from op.Offset, max int) ([]op.Record, error) {
	return e.ReadBytes(from, max, 0)
}

// ReadBytes implements engine.BoundedReader. It is like Read, but also limits the result by size.
func (e *Engine) ReadBytes(from op.Offset, max, maxBytes int) ([]op.Record, error) {
	if err := e.facts.Check(from); err != nil {
		return nil, err
	}
	return e.segs.ReadBytes(from, e.facts.End, max, maxBytes)
}

// FirstAt implements engine.Engine. It finds the first record with a timestamp of at least ts.
func (e *Engine) FirstAt(ts op.Timestamp) (op.Offset, op.Timestamp, bool, error) {
	return e.segs.FirstAt(ts, e.facts.Start, e.facts.End)
}

// Apply implements engine.Engine. It stores the effect of op n.
//
// In this engine, purges bypass the log, so an op that precedes a purge may be applied after it.
// Such an op must not change the new generation. It updates only Facts.Previous, the engine's record
// of the purged generation's offsets and bookmarks.
func (e *Engine) Apply(n op.Number, eff engine.Effect) error {
	f := &e.facts
	if n != f.Applied+1 {
		panic(fmt.Sprintf("flat: op %d is out of order; the last applied op is %d", n, f.Applied))
	}
	if n <= f.Boundary {
		switch {
		case eff.Kind == engine.Append:
			f.LastTimestamp = eff.Timestamp
			if n > f.Previous.Boundary { // otherwise the op belongs to an even older generation
				f.Previous.End += op.Offset(len(eff.Payloads))
			}
		case eff.Kind == engine.Advance && n > f.Previous.Boundary:
			f.Previous.Start = eff.Start
		case eff.Kind == engine.Store && n > f.Previous.Boundary:
			f.Previous.Bookmarks = setOld(f.Previous.Bookmarks, eff.Key, &engine.BookmarkEntry{Key: eff.Key, Position: eff.Position, Op: n})
		case eff.Kind == engine.Delete && n > f.Previous.Boundary:
			f.Previous.Bookmarks = setOld(f.Previous.Bookmarks, eff.Key, nil)
		}
		if n == f.Boundary {
			f.Previous.Bookmarks = nil // not read once the boundary is applied
		}
		f.Applied, f.Front = n, max(f.Front, n)
		return nil
	}
	var err error
	switch eff.Kind {
	case engine.Append:
		err = e.segs.Append(n, f.End, eff.Timestamp, eff.Payloads)
	case engine.Store, engine.Delete:
		if f.Pending != nil && !e.defectCommitDuringCleanup() {
			panic(fmt.Sprintf("flat: op %d changes a bookmark during a cleanup", n))
		}
		v := version{op: n, set: eff.Kind == engine.Store, at: eff.Position}
		err = e.marks.write(&e.o, eff.Key, v, e.versionsNeeded())
	}
	if err == nil {
		err = e.segs.Passed(n)
	}
	if err != nil {
		return fmt.Errorf("flat: apply op %d: %w", n, err)
	}
	f.Take(n, eff)
	if eff.Kind == engine.Advance && f.Start == f.End {
		e.segs.Emptied(f.End, eff.Purge)
	}
	return nil
}

// setOld returns a copy of the sorted list in which bookmark k is set to b, or removed if b is nil.
// The list holds the purged generation's bookmarks, which are kept until every op that precedes the
// purge has been applied.
func setOld(list []engine.BookmarkEntry, k op.Key, b *engine.BookmarkEntry) []engine.BookmarkEntry {
	kept := make([]engine.BookmarkEntry, 0, len(list)+1)
	for _, x := range list {
		if x.Key.Less(k) {
			kept = append(kept, x)
		}
	}
	if b != nil {
		kept = append(kept, *b)
	}
	for _, x := range list {
		if k.Less(x.Key) {
			kept = append(kept, x)
		}
	}
	return kept
}

// versionsNeeded returns the op numbers from which crash recovery could start: that of the durable
// checkpoint, and that of the checkpoint being written, if any. Each bookmark file must retain the
// value that its bookmark had at each of them.
func (e *Engine) versionsNeeded() [2]op.Number {
	if e.task != nil {
		return [2]op.Number{e.cp.applied, e.task.cp.applied}
	}
	return [2]op.Number{e.cp.applied, e.cp.applied}
}

// Reclaim implements engine.Engine. It frees disk space by removing one file: a segment that lies below
// the last checkpoint's start offset, or the file of a bookmark whose deletion that checkpoint covers.
func (e *Engine) Reclaim() (engine.Reclaimed, error) {
	if !e.unclaimed || e.facts.Pending != nil {
		return engine.Reclaimed{}, nil
	}
	did, err := e.segs.Reclaim(e.cp.start)
	if !did && err == nil {
		did, err = e.marks.reclaim(&e.o, e.cp.applied)
	}
	if !did && err == nil {
		e.unclaimed = false
	}
	return engine.Reclaimed{More: did || err != nil}, err
}

// Backlog implements engine.Backlogger. It returns the size of the segment files that lie wholly
// below the start offset.
func (e *Engine) Backlog() int64 { return e.segs.BytesBelow(e.facts.Start) }

// Check implements engine.Engine. Open skips checkpointed messages to start quickly, and each call
// of Check verifies the checksums of some of them. It reports whether more remain.
func (e *Engine) Check() (more bool, err error) {
	if e.wiping {
		return false, nil // the messages are being removed
	}
	return e.segs.Check()
}

// Close implements engine.Engine. It closes all files without an fsync.
func (e *Engine) Close() {
	e.segs.Close()
	e.marks.close()
}

// resetAlready reports whether the purge that starts generation g has already removed the old
// messages. If so, a retry of that purge must keep the messages that were appended since.
func (e *Engine) resetAlready(g op.Generation) bool {
	return e.facts.Generation == g && !e.defectResetAgain()
}

// unlinkOne removes one file from a directory, and returns false if the directory is empty.
func (e *Engine) unlinkOne(label vfs.Label, dir string) (bool, error) {
	names, err := e.o.FS.List(dir)
	if err != nil || len(names) == 0 {
		return false, err
	}
	if err := e.o.FS.Remove(label, dir+"/"+names[0]); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return false, err
	}
	return true, nil
}
