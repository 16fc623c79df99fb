package inject

import (
	"context"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// A real crash ends the log's process, and with it whatever a failed Open has leaked or left behind. This file starts a
// new adapter at such a point. One that starts slowly goes on, but no failure of its own state counts.

// renewal is the part of a Directory that decides when its adapter gets a new process.
type renewal struct {
	// replaced is set if the adapter has been ended during the current request.
	replaced bool
	// stalePID is that of a process that has gone on after a failed Open.
	stalePID int
	// confirmed holds the errors with which an Open has failed in a process that was not stale.
	confirmed map[string]bool
}

func renewIfGrown(log client.Adapter) {
	if process, ok := log.(*client.Process); ok {
		process.RenewIfGrown()
	}
}

// endAfterFailedOpen follows the Close of a log that has not opened.
func (d *Directory) endAfterFailedOpen() {
	if process, ok := d.log.(*client.Process); ok && process.StartsSlowly() {
		d.stalePID = process.PID()
	} else {
		d.replaceAdapter()
	}
}

// doubts reports whether an Open has failed in a stale process, without a fault, and in a way that no other has.
func (d *Directory) doubts(reply adapter.Reply) bool {
	process, ok := d.log.(*client.Process)
	stale := ok && d.stalePID != 0 && process.PID() == d.stalePID
	return stale && reply.Result != adapter.OK && !reply.Reached && !d.confirmed[FilePattern(reply.Why)]
}

// noteFailedOpen takes note of a reply that is beyond doubt.
func (d *Directory) noteFailedOpen(reply adapter.Reply) {
	if !reply.Reached {
		d.confirmed[FilePattern(reply.Why)] = true
	}
}

// replaceAdapter ends the adapter's process, and with it both replicas. The next request starts another.
func (d *Directory) replaceAdapter() {
	if process, ok := d.log.(*client.Process); ok {
		process.Close()
		d.machines[client.Subject].open, d.machines[client.Peer].open, d.replaced = false, false, true
	}
}

// RestartAdapter ends an adapter that has failed to take a long message. That may have overflowed a buffer of its own,
// after which its replies would no longer match the requests.
func (d *Directory) RestartAdapter(ctx context.Context) {
	_ = d.closeLog(ctx, client.Subject) // nothing reads its disk again
	d.replaceAdapter()
}
