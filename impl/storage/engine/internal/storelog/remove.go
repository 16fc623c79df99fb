package storelog

import (
	"context"
	"slices"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// The removal of deleted batches from the store is best effort, and no request waits for it. It runs
// one chunk at a time, with a pause after each, so that a database with a single writer is never locked
// for long. During appends the chunks are smaller and rarer, but they grow with the rate of appends, so
// that removal keeps up. A failed chunk is followed by a smaller one, in case it was too large for the
// database. Nothing records its progress: after a restart it begins again at offset 0.
const (
	idleChunk, idlePause = 1024, 1 // chunks are in batches, pauses in ticks
	busyChunk, busyPause = 256, 10
	maxChunk             = 4096
	failurePause         = 100
	// sweepTicks is the interval between periodic listings of the replica's logs.
	sweepTicks = 6000
	// recheckTicks is the time from a drop to a further listing, because commits of unknown outcome
	// that were still under way can create the log again, and fill it. The first listing is repeated
	// after that time too, because a drop may have preceded the restart.
	recheckTicks = 200
	// estimateTicks is the interval between estimates of the bytes that remain to be removed.
	estimateTicks = 300
	// maxShrink is the number of halvings that take maxChunk to one batch.
	maxShrink = 12
)

// cleaner is the state of the background work that frees space in the database, by removing deleted
// batches and dropping obsolete logs.
type cleaner struct {
	running  bool
	nextAt   int64 // earliest tick of the next call
	appended int   // batches committed since the last chunk

	removed, deleted op.Offset // batches that end in (removed, deleted] are still to be removed
	sweepAt          int64     // tick at which the logs are listed again
	recheckAt        int64     // tick of a listing that no earlier one replaces; 0 before the first listing
	unneeded         []string  // logs to drop

	shrink     int   // number of times that the chunk size is halved
	estimateAt int64 // tick at which status.Bytes is estimated again
	status     engine.Removal
}

// Reclaim schedules the removal of the batches below the offset start, which a durable checkpoint
// must already record. It always returns false ("nothing removed"), because the removal happens
// later in the background.
func (l *Log) Reclaim(start op.Offset) (bool, error) {
	l.cleaner.deleted = max(l.cleaner.deleted, start)
	return false, nil
}

// Sweep schedules a background search of the database for message logs that are no longer needed,
// such as those of purged generations. The logs that it finds are dropped.
func (l *Log) Sweep() { l.cleaner.sweepAt = 0 }

func (l *Log) pollCleaner() {
	c := &l.cleaner
	if len(c.unneeded) == 0 && c.removed >= c.deleted {
		c.status.Bytes, c.estimateAt = 0, l.now+failurePause
	}
	switch {
	case c.running || l.now < c.nextAt || !l.fenced() || l.o.InUse == nil:
	case l.now >= c.sweepAt:
		l.list()
	case l.now >= c.estimateAt:
		l.estimate()
	case len(c.unneeded) > 0:
		l.dropChunk()
	case c.removed < c.deleted:
		l.removeChunk()
	}
}

// clean starts one database call of the garbage collector in the background. The first callback
// makes the call, and the second runs if it succeeds. The first argument is the number of ticks to
// wait after a success before the next such call.
func (l *Log) clean(pause int64, do func(context.Context) error, then func() error) {
	c := &l.cleaner
	c.running = true
	l.background(do, func(err error) error {
		if c.running, c.nextAt, c.status.Err = false, l.now+pause, err; err != nil {
			c.nextAt, c.shrink = l.now+failurePause, min(c.shrink+3, maxShrink)
			c.status.Failures++
			return nil
		}
		c.shrink = max(c.shrink-1, 0)
		return then()
	})
}

// chunk returns how many deleted batches to remove in the next store call, and the pause after it.
func (c *cleaner) chunk() (limit int, pause int64) {
	appended := c.appended
	if c.appended = 0; appended == 0 {
		return max(idleChunk>>c.shrink, 1), idlePause
	}
	return max(min(busyChunk+appended, maxChunk)>>c.shrink, 1), busyPause
}

// estimate starts to compute, in the background, how many bytes of deleted batches and obsolete logs
// remain in the store. If that fails, the last estimate stays.
func (l *Log) estimate() {
	c := &l.cleaner
	c.running, c.estimateAt = true, l.now+estimateTicks
	removed, deleted, unneeded := c.removed, c.deleted, slices.Clone(c.unneeded)
	var bytes int64
	l.background(func(ctx context.Context) (err error) {
		bytes, err = store.EstimateBytes(ctx, l.o.Store, l.name, removed, deleted)
		for i := 0; i < len(unneeded) && err == nil; i++ {
			var more int64
			more, err = store.EstimateLog(ctx, l.o.Store, unneeded[i])
			bytes += more
		}
		return err
	}, func(err error) error {
		if c.running = false; err == nil {
			c.status.Bytes = bytes
		}
		return nil
	})
}

// removeChunk physically removes from the database the next few batches that lie below the log's
// start offset. It selects them by end offset, so a batch that contains the start offset stays.
func (l *Log) removeChunk() {
	c := &l.cleaner
	limit, pause := c.chunk()
	after, upTo := l.defectReverseRange(c.removed, c.deleted)
	deleted := c.deleted
	l.clean(pause, func(ctx context.Context) (err error) {
		after, err = l.o.Store.Remove(ctx, l.name, after, upTo, limit)
		return err
	}, func() error {
		c.removed = min(after, deleted)
		return nil
	})
}

func (l *Log) dropChunk() {
	c := &l.cleaner
	limit, pause := c.chunk()
	name, done := c.unneeded[0], false
	l.clean(pause, func(ctx context.Context) (err error) {
		done, err = l.o.Store.Drop(ctx, name, limit)
		return err
	}, func() error {
		if done {
			c.unneeded = c.unneeded[1:]
			c.recheckAt = l.now + recheckTicks
			c.sweepAt = min(c.sweepAt, c.recheckAt)
		}
		return nil
	})
}

// list finds the obsolete message logs in the database. A log's name includes its generation and the
// ID of the local data directory that created it. The log is obsolete if that generation was purged
// or that directory is no longer in use.
//
// The logs are listed before the IDs in use are read. A directory records its ID before it creates a
// log, and IDs are never reused, so a listed log with an unknown ID is obsolete for good. list also
// checks that no other writer has taken over this log, because a stale writer must not drop its
// successor's logs.
func (l *Log) list() {
	c, own := &l.cleaner, l.stored
	c.sweepAt = l.now + failurePause
	begun, due := l.now, c.sweepAt
	var names []string
	var state store.State
	l.clean(0, func(ctx context.Context) (err error) {
		if names, err = l.o.Store.Logs(ctx, l.o.Name.Prefix()); err == nil {
			state, err = l.state(ctx)
		}
		return err
	}, func() error {
		if state.Writer != own.Writer || state.Version < own.Version {
			return l.lost(state, own)
		}
		inUse, err := l.o.InUse()
		if err != nil {
			return nil // a failure of the local disk; the listing is repeated
		}
		c.unneeded = slices.DeleteFunc(names, func(name string) bool { return l.needs(name, inUse) })
		if c.sweepAt == due { // Sweep was not called meanwhile
			c.sweepAt = l.now + sweepTicks
		}
		if c.recheckAt == 0 {
			c.recheckAt = begun + recheckTicks
		}
		if begun < c.recheckAt {
			c.sweepAt = min(c.sweepAt, c.recheckAt)
		}
		return nil
	})
}

func (l *Log) needs(name string, inUse []uint64) bool {
	n, ok := store.ParseName(name)
	if ok && n.Directory == l.o.Name.Directory {
		return n.Generation >= l.o.Name.Generation
	}
	return !ok || slices.Contains(inUse, n.Directory)
}
