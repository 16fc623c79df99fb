package tagged

import (
	"fmt"

	"purgelab/impl/storage/bookmark"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// Open recovers the engine of a partition from disk, in the order that the package comment gives.
// Corrupt or inconsistent data gives a typed error.
func Open(o engine.Options) (*Engine, engine.Report, error) { return Factory{}.open(o) }

func (f Factory) open(o engine.Options) (*Engine, engine.Report, error) {
	var r engine.Report
	if err := engine.RefuseLayout(o.FS, "flat", o.Dir+"/purge.reset", o.Dir+"/purge.gen"); err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	if err := durable.Mkdir(o.FS, "engine.open", o.Dir); err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	if err := f.startOver(o); err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	m, err := purge.Read(o.FS, o.Dir, o.Identity)
	if err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	r.Marker = m
	// A process crash may have left directory entries that were never fsynced. Fsync them now, so
	// that a later power loss cannot undo what Open reads.
	if err := o.FS.SyncDir("engine.open.dirsync", o.Dir); err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	var present op.Generation
	switch m.State {
	case purge.Begun:
		present = m.Before
	case purge.Complete:
		present = m.Generation
	}
	e := &Engine{o: o, factory: f, unclaimed: true}
	cp, err := e.bootCheckpoint(present, m)
	if err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	e.msgs, e.marks, r.Segments, r.Bookmarks, err = e.openGeneration(&cp, false)
	if err != nil {
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	if err := defectLoadOldBookmarks(o, &cp, e.marks); err != nil {
		e.Close()
		return nil, r, fmt.Errorf("engine: open: %w", err)
	}
	e.facts.Incarnation = o.Identity.Incarnation
	e.use(&cp)
	e.mark = e.msgs.found()
	e.defectReplayPurgedOps(m)
	if m.State == purge.Begun {
		e.facts.Pending = &m
	}
	e.facts.Front = max(cp.Applied, e.msgs.LastOp(), e.marks.LastOp(), m.Boundary)
	e.opened = e.facts
	r.Front = e.facts.Front
	return e, r, nil
}

// bootCheckpoint reads the current generation's checkpoint and makes sure that it is durable.
// Only generation 0 may lack one.
func (e *Engine) bootCheckpoint(g op.Generation, m engine.Marker) (checkpoint, error) {
	o := e.o
	generationDir := purge.Folder(o.Dir, g)
	if g == 0 {
		if err := durable.Mkdir(o.FS, "engine.open", generationDir); err != nil {
			return checkpoint{}, err
		}
	}
	cp, found, err := readCheckpoint(o.FS, o.Dir, o.Identity, g)
	switch {
	case err != nil:
		return cp, err
	case !found && g == 0:
		cp = checkpoint{Applied: engine.Bootstrap, Bookmarks: bookmark.Capture{Number: 1}}
	case !found:
		return cp, mismatch(checkpointFile(o.Dir, g), "checkpoint of "+m.String(), "a record", "no file")
	case m.State == purge.Complete && cp.Boundary != m.Boundary:
		return cp, mismatch(checkpointFile(o.Dir, g), "boundary of the generation", m.Boundary, cp.Boundary)
	}
	if err := o.FS.SyncDir("engine.open.dirsync", generationDir); err != nil {
		return cp, err
	}
	if e.directory, err = e.factory.bind(o, &cp, found); err != nil {
		return cp, err
	}
	return defectDiscardCheckpoint(o, cp, m)
}

// openGeneration opens the messages and the bookmarks of the generation that checkpoint cp describes. The
// parameter purged is true if a purge has just created the generation. Its log then cannot exist in an
// external database yet, so appends need not wait for earlier writers to be fenced.
func (e *Engine) openGeneration(cp *checkpoint, purged bool) (messageStore, *bookmark.Log, segment.Report, bookmark.Report, error) {
	msgs, sr, err := e.openMessages(cp, purged)
	if err != nil {
		return messageStore{}, nil, sr, bookmark.Report{}, err
	}
	marks, br, err := bookmark.Open(bookmarkOptions(e.o, cp))
	if err != nil {
		msgs.Close()
		return messageStore{}, nil, sr, br, err
	}
	return msgs, marks, sr, br, nil
}

func segmentOptions(o engine.Options, cp *checkpoint) segment.Options {
	return segment.Options{
		FS: o.FS, Dir: purge.Folder(o.Dir, cp.Generation), Identity: o.Identity, Generation: cp.Generation,
		SegmentBytes: o.SegmentBytes, IndexEvery: o.IndexEvery, RemoveLast: o.RemoveLast,
		Start: cp.Start, End: cp.End, Applied: cp.Applied, Timestamp: cp.Timestamp, Defects: o.Defects,
	}
}

func bookmarkOptions(o engine.Options, cp *checkpoint) bookmark.Options {
	return bookmark.Options{
		FS: o.FS, Dir: purge.Folder(o.Dir, cp.Generation), Identity: o.Identity, Generation: cp.Generation,
		Number: cp.Bookmarks.Number, Length: cp.Bookmarks.Length, Applied: cp.Applied, Slack: o.BookmarkSlack,
		Defects: o.Defects,
	}
}

// use sets the engine's summary of the partition's state (Facts) from checkpoint cp.
func (e *Engine) use(cp *checkpoint) {
	e.cp = *cp
	f := &e.facts
	f.Generation, f.Boundary, f.Settled = cp.Generation, cp.Boundary, cp.Settled
	f.Applied, f.Start, f.End, f.LastTimestamp = cp.Applied, cp.Start, cp.End, cp.Timestamp
	f.Pending = nil
	e.skip = cp.Boundary
}
