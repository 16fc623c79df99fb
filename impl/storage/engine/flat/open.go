package flat

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/purge"
	"purgelab/impl/vfs/durable"
	"purgelab/model/op"
)

// Open recovers the engine of a partition from disk. Corrupt or inconsistent data gives a typed
// error.
func Open(o Options) (*Engine, engine.Report, error) {
	var r engine.Report
	fail := func(err error) (*Engine, engine.Report, error) { return nil, r, fmt.Errorf("flat: open: %w", err) }
	if err := engine.RefuseLayout(o.FS, "tagged", purge.File(o.Dir)); err != nil {
		return fail(err)
	}
	if o.InPlace {
		if err := engine.RefuseLayout(o.FS, "flat", o.resetFile()); err != nil {
			return fail(err)
		}
	}
	for _, d := range []string{o.segments(), o.bookmarks(op.Consumer), o.bookmarks(op.Group)} {
		if err := durable.Mkdir(o.FS, "flat.open", d); err != nil {
			return fail(err)
		}
	}
	e := &Engine{o: o, unclaimed: true}
	var err error
	if e.cp, err = readCheckpoint(&o); err != nil {
		return fail(err)
	}
	marks := e.cp.marks
	if o.InPlace {
		err = e.openInPlace(&r)
		marks = e.cp.marks
	} else {
		err = e.openReset(&r)
	}
	if err != nil {
		return fail(err)
	}
	f := &e.facts
	err = e.marks.load(&e.o, f, f.Applied, marks)
	if err == nil && o.InPlace {
		err = e.checkMarkOps()
	}
	if err != nil {
		e.Close()
		return fail(err)
	}
	f.Front = max(f.Front, e.marks.lastOp())
	r.Front = f.Front
	return e, r, nil
}

// openReset opens the messages of the generation in purge.reset, and finishes a pending cleanup.
func (e *Engine) openReset(r *engine.Report) error {
	o, cp := &e.o, e.cp
	reset, err := readReset(o)
	if err != nil {
		return err
	}
	done, err := readGen(o)
	if err != nil {
		return err
	}
	if done > reset.generation && !o.defectIgnoreCorruptRecord() {
		return &corrupt.Error{File: o.genFile(), What: "last completed generation", Want: fmt.Sprintf("at most %d, the last reset generation", reset.generation), Got: done}
	}
	if err := o.syncDirs(); err != nil {
		return err
	}
	f := &e.facts
	*f = engine.Facts{
		Incarnation: o.Identity.Incarnation, Generation: reset.generation, Boundary: reset.floor, Settled: done,
		Applied: cp.applied, Start: cp.start, End: cp.end, LastTimestamp: cp.timestamp, Previous: cp.previous,
	}
	e.defectWrongFloor()
	if cp.resetting > reset.generation {
		f.Resetting = cp.resetting
	}
	if err := e.loadSegments(r); err != nil {
		return err
	}
	if reset.generation > done {
		e.pending()
		r.Marker = *f.Pending
		r.Did, err = runAll(e.Purge(o.HighestOp(), reset.generation, cp.extra))
	} else if done > 0 {
		r.Marker = engine.Marker{State: purge.Complete, Generation: done, Incarnation: f.Incarnation, Boundary: reset.floor}
	}
	return err
}

// syncDirs fsyncs all directories, in which a process crash may have left entries that are not durable.
func (o *Options) syncDirs() error {
	for _, d := range []string{o.Dir, o.segments(), o.bookmarks(op.Consumer), o.bookmarks(op.Group)} {
		if err := o.FS.SyncDir("flat.open.dirsync", d); err != nil {
			return err
		}
	}
	return nil
}

// loadSegments opens the messages of the checkpoint, and those that follow it.
func (e *Engine) loadSegments(r *engine.Report) (err error) {
	if e.segs, r.Segments, err = e.openSegments(e.cp); err != nil {
		return err
	}
	e.mark, e.facts.Front = e.segs.Found(), max(e.cp.applied, e.segs.LastOp())
	return nil
}

// runAll runs a task to its end, and returns the steps that it has traced.
func runAll(t engine.Task) (steps []observe.Action, err error) {
	for done := false; !done; {
		var did observe.Action
		if done, did, err = t.Step(); err != nil {
			return nil, err
		}
		if did != "" {
			steps = append(steps, did)
		}
	}
	return steps, nil
}
