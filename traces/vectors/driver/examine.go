package driver

import (
	"context"
	"slices"

	"purgelab/traces/vectors/adapter"
)

// This file asks a log on the driver's disk what no case does: whether it uses its directory, and when it begins a new file.

func (d *directory) examine(ctx context.Context, suite string, segmentLimit int) examination {
	d.begin(runSetup{})
	d.suite = suite
	if d.storesElsewhere(ctx) {
		return examination{storesElsewhere: true}
	}
	found := examination{maps: d.traits.maps.Load()}
	f, err := d.findFilling(ctx, segmentLimit)
	if err == nil {
		found.filling = f
	} else if err != errSmallSegments {
		d.restartAdapter(ctx)
		found.unfilled = err.Error()
	}
	return found
}

// restartAdapter ends an adapter that has failed to take a long message. That may have overflowed a buffer of its own,
// after which its replies would no longer match the requests. The next request starts it again.
func (d *directory) restartAdapter(ctx context.Context) {
	if process, ok := d.log.(*Process); ok {
		_ = d.closeLog(ctx, subject) // nothing reads its disk again
		process.Close()
	}
}

// storesElsewhere appends a message, and then opens the directory as it was before. If a request fails, the cases show that too.
func (d *directory) storesElsewhere(ctx context.Context) bool {
	w := &fillWriter{dir: d, ctx: ctx, filling: &filling{checkpoints: true}}
	w.writeBulk()
	if w.failed() || d.host.WriteBack() != nil {
		return false
	}
	empty := &sharedDisk{snapshot: d.machines[subject].disk.Snapshot()}
	w.append(1)
	if w.failed() {
		return false
	}
	w.reply, w.err = d.openSubject(ctx, empty)
	w.send(adapter.Request{Do: adapter.GetView})
	return w.reply.View != nil && slices.Equal(w.reply.View.Messages, w.batch(1, 0))
}
