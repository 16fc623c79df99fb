package fill

import (
	"context"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/inject"
)

// This file asks a log on the driver's disk what no case does: whether it uses its directory, and when it begins a new file.

// An Examination is what the driver has found out about a log apart from the cases.
type Examination struct {
	// StoredElsewhere, unless it is empty, is an op whose effect the log keeps outside its directory.
	StoredElsewhere vectors.Kind
	// Filling is nil if short messages fill a segment, or if the driver has filled none. Unfilled then says why not.
	Filling  *Filling
	Unfilled string
	// Rolls is set if an append has made the log begin a new file. Otherwise Unrolled holds the fullest logs, with long
	// messages and with many.
	Rolls    bool
	Unrolled []*Segments
	// Failing, unless it is nil, holds the appends of which the last has failed.
	Failing *Segments
	// NeedsLarger is set, and nothing else, if ExamineSmall has found no roll.
	NeedsLarger bool

	// found is the filler that has found the roll.
	found filler
	limit fillLimit
}

// Examine finds out what no case shows. A request that fails only ends it.
func Examine(ctx context.Context, d *inject.Directory, suite string, segmentLimit int) Examination {
	return examine(ctx, d, suite, segmentLimit, false)
}

// ExamineSmall is Examine for a log that rolls, or fails, within a small part of the limit. It costs little for any other.
func ExamineSmall(ctx context.Context, d *inject.Directory, suite string, segmentLimit int) Examination {
	return examine(ctx, d, suite, segmentLimit, true)
}

func examine(ctx context.Context, d *inject.Directory, suite string, segmentLimit int, onlySmall bool) Examination {
	d.Begin(inject.Setup{})
	w := writer{dir: d, ctx: ctx, suite: suite}
	if op := w.storedElsewhere(); op != "" {
		return Examination{StoredElsewhere: op}
	}
	t := filler{writer: w}
	f, err := t.find(segmentLimit, onlySmall)
	if err == errNeedsLarger {
		return Examination{NeedsLarger: true}
	}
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
