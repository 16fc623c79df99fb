package flat

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// save is a checkpoint in progress.
type save struct {
	e        *Engine
	o        *Options // a failed fsync returns vfs.ErrUnsure; see fence
	next     func(*save) (bool, error)
	cp       checkpoint
	mark     segment.Mark // the end of the segment log as of cp
	syncFrom op.Offset
}

// Checkpoint implements engine.Engine. It returns a task that makes the current state durable,
// together with the caller's data extra.
func (e *Engine) Checkpoint(extra []byte) engine.Task {
	f := &e.facts
	t := &save{e: e, o: e.o.fenced(), next: (*save).segments, cp: checkpoint{
		applied: f.Applied, start: f.Start, end: f.End, timestamp: f.LastTimestamp, previous: f.Previous, resetting: f.Resetting, extra: extra,
	}}
	if e.o.InPlace {
		t.cp.setInPlace(f.Settled, f.Boundary, e.marks.sumOfOps())
	}
	for _, m := range e.marks.list {
		if m.now.set {
			t.cp.marks++
		}
	}
	e.marks.keepCurrent(e.cp.applied)
	t.mark = e.segs.Mark()
	e.task = t
	return t
}

// Step implements engine.Task. It takes the next step of writing the checkpoint, unless that was
// cancelled.
func (t *save) Step() (done bool, did observe.Action, err error) {
	if t.e.task != t {
		return true, "", nil // the checkpoint was cancelled
	}
	if done, err = t.next(t); err != nil {
		return false, "", fmt.Errorf("flat: checkpoint of op %d: %w", t.cp.applied, err)
	}
	if done {
		did = observe.Checkpoint
	}
	return done, did, nil
}

func (t *save) segments() (bool, error) {
	next, done, err := t.e.segs.SyncNext(t.syncFrom, t.cp.end)
	if err != nil {
		return false, err
	}
	if t.syncFrom = next; done {
		t.next = (*save).bookmarks
	}
	return false, nil
}

func (t *save) bookmarks() (bool, error) {
	if err := t.e.marks.sync(t.o); err != nil {
		return false, err
	}
	t.next = (*save).names
	return false, nil
}

// names is the step of a checkpoint that makes new file names durable. Each call fsyncs one segment
// or bookmark directory in which files were created. When none is left, it goes on to write the
// checkpoint file.
func (t *save) names() (bool, error) {
	e := t.e
	if e.segs.NewNames() {
		if err := t.o.FS.SyncDir("checkpoint.segments", t.o.segments()); err != nil {
			return false, err
		}
		e.segs.Named()
		return false, nil
	}
	for _, kind := range []op.ConsumerKind{op.Consumer, op.Group} {
		if e.marks.newNames[kind] {
			if err := t.o.FS.SyncDir("checkpoint.bookmarks", t.o.bookmarks(kind)); err != nil {
				return false, err
			}
			e.marks.newNames[kind] = false
			return false, nil
		}
	}
	t.next = (*save).record
	return t.record()
}

func (t *save) record() (bool, error) {
	e := t.e
	if err := writeCheckpoint(t.o, &t.cp, false); err != nil {
		return false, err
	}
	e.cp, e.mark, e.task, e.unclaimed = t.cp, t.mark, nil, true
	return true, nil
}

// wipe is a purge in progress.
type wipe struct {
	e     *Engine
	steps []func(*wipe) (bool, observe.Action, error)
	o     *Options // a failed fsync returns vfs.ErrUnsure, unless RetrySync is set
	reset reset
	cp    checkpoint
	kind  op.ConsumerKind // whose directory is synced next
}

// Purge implements engine.Engine. It returns a task that purges the partition and starts generation
// g. Op n is the purge boundary: ops up to n belong to the purged data. Some of them may not be
// applied yet, and will have no effect on g when they are. A retry of the same purge keeps the
// boundary of the first attempt. With Options.InPlace, n is the purge's own op and must be the next.
func (e *Engine) Purge(n op.Number, g op.Generation, extra []byte) engine.Task {
	if e.o.InPlace {
		return e.purgeInPlace(n, g, extra)
	}
	f := &e.facts
	o := e.o.fenced()
	if o.RetrySync {
		o.FS = durable.Unfence(e.o.FS)
	}
	t := &wipe{e: e, o: o, reset: reset{g, n}}
	t.cp = checkpoint{
		applied: f.Applied, timestamp: f.LastTimestamp, resetting: g, extra: extra,
		previous: engine.Era{Generation: f.Generation, Start: f.Start, End: f.End, Boundary: f.Boundary, Bookmarks: e.Bookmarks()},
	}
	if f.Resetting > 0 {
		// The reset began before a crash, and f.Previous already describes the purged generation.
		t.cp.previous = f.Previous
	}
	if !e.resetAlready(g) {
		t.steps = append(t.steps, (*wipe).frontier, (*wipe).unlinkSegments, (*wipe).syncSegments, (*wipe).record)
	}
	t.steps = append(t.steps, (*wipe).unlinkBookmarks, (*wipe).syncBookmarks, (*wipe).complete)
	t.defectCompleteFirst()
	return t
}

// Step implements engine.Task. It takes the next step of the purge.
func (t *wipe) Step() (done bool, did observe.Action, err error) {
	over, did, err := t.steps[0](t)
	if err != nil {
		return false, "", fmt.Errorf("flat: purge of generation %d: %w", t.reset.generation, err)
	}
	if over {
		t.steps = t.steps[1:]
	}
	return len(t.steps) == 0, did, nil
}

func (t *wipe) frontier() (bool, observe.Action, error) {
	if err := writeCheckpoint(t.o, &t.cp, true); err != nil {
		return false, "", err
	}
	t.e.task = nil
	t.e.wiping = true
	t.e.wiped++
	return true, observe.ResetFrontier, nil
}

func (t *wipe) unlinkSegments() (bool, observe.Action, error) {
	more, err := t.e.unlinkOne("purge.segment.unlink", t.e.o.segments())
	if more || err != nil {
		return false, "", err
	}
	return true, observe.UnlinkSegments, nil
}

func (t *wipe) syncSegments() (bool, observe.Action, error) {
	if err := t.o.FS.SyncDir("purge.segment.dirsync", t.e.o.segments()); err != nil {
		return false, "", fmt.Errorf("%w: %w", engine.ErrNotSynced, err)
	}
	return true, observe.SyncSegments, nil
}

// record commits the purge by writing the file purge.reset, and switches the engine to the new
// generation.
func (t *wipe) record() (bool, observe.Action, error) {
	e, f := t.e, &t.e.facts
	t.defectAdvanceEarly()
	segs, _, err := e.openSegments(t.cp)
	if err != nil {
		return false, "", err
	}
	if err := writeReset(t.o, t.reset); err != nil {
		segs.Close()
		return false, "", err
	}
	e.segs.Close()
	e.segs, e.cp, e.mark, e.wiping = segs, t.cp, segs.Mark(), false
	e.marks.forget()
	f.Generation, f.Boundary, f.Previous = t.reset.generation, t.reset.floor, t.cp.previous
	f.Start, f.End, f.Resetting = 0, 0, 0
	if f.Applied >= f.Boundary {
		f.Previous.Bookmarks = nil // not read once the boundary is applied
	}
	e.pending()
	return true, observe.ResetRecord, nil
}

func (t *wipe) unlinkBookmarks() (bool, observe.Action, error) {
	for _, kind := range []op.ConsumerKind{op.Consumer, op.Group} {
		more, err := t.e.unlinkOne("purge.bookmark.unlink", t.e.o.bookmarks(kind))
		if t.defectIgnoreUnlinkError(err) {
			continue
		}
		if more || err != nil {
			return false, "", err
		}
	}
	return true, observe.UnlinkBookmarks, nil
}

func (t *wipe) syncBookmarks() (bool, observe.Action, error) {
	if !t.defectSkipDirSync() {
		err := t.o.FS.SyncDir("purge.bookmark.dirsync", t.e.o.bookmarks(t.kind))
		if err != nil && !t.defectIgnoreDirSyncError(err) {
			return false, "", fmt.Errorf("%w: %w", engine.ErrNotSynced, err)
		}
	}
	if t.kind == op.Consumer {
		t.kind = op.Group
		return false, "", nil
	}
	return true, observe.SyncBookmarks, nil
}

func (t *wipe) complete() (bool, observe.Action, error) {
	e, f := t.e, &t.e.facts
	if err := writeGen(t.o, t.reset.generation); err != nil && !t.defectIgnoreCompletionError(err) {
		return false, "", err
	}
	f.Settled, f.Pending = t.reset.generation, nil
	e.unclaimed = true
	return true, observe.PurgeComplete, nil
}
