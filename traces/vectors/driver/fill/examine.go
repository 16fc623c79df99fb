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
}

// Examine finds out what no case shows. A request that fails only ends it.
func Examine(ctx context.Context, d *inject.Directory, suite string, segmentLimit int) Examination {
	d.Begin(inject.Setup{})
	w := writer{dir: d, ctx: ctx, suite: suite}
	if w.storesElsewhere() {
		return Examination{StoresElsewhere: true}
	}
	var found Examination
	f, err := (&filler{writer: w}).find(segmentLimit)
	if err == nil {
		found.Filling = f
	} else if err != errSmallSegments {
		d.RestartAdapter(ctx)
		found.Unfilled = err.Error()
	}
	return found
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
