package fill

import (
	"context"
	"slices"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
)

// This file asks a log on the driver's disk what no case does: whether it uses its directory, and when it begins a new file.

// An Examination is what the driver has found out about a log apart from the cases.
type Examination struct {
	// StoresElsewhere is set if the log keeps messages outside its directory, where no fault reaches them.
	StoresElsewhere bool
	// Filling is nil if short messages fill a segment, or if the driver has filled none. Unfilled then says why not.
	Filling  *Filling
	Unfilled string
	// Rolls is set if an append has made the log begin a new file. Otherwise Unrolled holds the fullest logs, with long
	// messages and with many.
	Rolls    bool
	Unrolled []*Segments
	// Failing, unless it is nil, holds the appends of which the last has failed.
	Failing *Segments

	// found is the filler that has found the roll.
	found filler
	limit fillLimit
}

// Examine finds out what no case shows. A request that fails only ends it.
func Examine(ctx context.Context, d *inject.Directory, suite string, segmentLimit int) Examination {
	d.Begin(inject.Setup{})
	w := writer{dir: d, ctx: ctx, suite: suite}
	if w.storesElsewhere() {
		return Examination{StoresElsewhere: true}
	}
	t := filler{writer: w}
	f, err := t.find(segmentLimit)
	e := Examination{Filling: f, Rolls: t.segment > 0, Failing: t.failing, found: t, limit: newFillLimit(segmentLimit)}
	if !e.Rolls {
		e.Unrolled = t.unrolled
	}
	e.found.unrolled = nil
	if t.failed() {
		d.RestartAdapter(ctx)
	}
	if err != nil && err != errSmallSegments {
		e.Unfilled = err.Error()
	}
	return e
}

// storesElsewhere appends a message, and then opens the directory as it was before. If a request fails, the cases show that too.
func (w writer) storesElsewhere() bool {
	w.Filling = &Filling{checkpoints: true}
	w.writeBulk()
	w.sync()
	if w.failed() {
		return false
	}
	empty := w.dir.Save()
	w.append(1)
	if w.failed() {
		return false
	}
	w.reply, w.err = w.dir.OpenOn(w.ctx, w.suite, empty)
	w.send(adapter.Request{Do: adapter.GetView})
	return w.reply.View != nil && slices.Equal(w.reply.View.Messages, w.batch(1, 0))
}
