package storelog

import (
	"context"
	"errors"
	"fmt"
	"math"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
)

const (
	// One commit takes changes until it reaches either limit.
	commitChanges = 4096
	commitBytes   = 4 << 20
	// maxBackoff is the longest pause, in ticks, between two attempts to fence or commit.
	maxBackoff = 50

	// StoreStatus.KeepingUp requires a buffer within both backlog limits, and a successful write in
	// the last confirmMillis. A writer that is fenced while it is idle therefore finds out before
	// it acknowledges anything.
	backlogChanges = commitChanges / 4
	backlogBytes   = commitBytes / 2
	confirmMillis  = 500
)

// writer tracks the log's writes to the store, of which only one runs at a time. A write either
// commits changes or locks out (fences) earlier writers. Changes that arrive during a write are
// collected for the next commit.
type writer struct {
	running bool
	commit  *commit // begun and not known to have taken effect; it is repeated unchanged
	outage  error   // of the last attempt
	backoff int64   // ticks
	retryAt int64

	startedAt   int64 // tick of the last attempt
	succeededAt int64 // milliseconds
}

// commit is one atomic write to the message database. It carries the oldest appends and deletions
// that are still buffered in memory. The fields prev and next are the log's state in the database
// before and after the write.
type commit struct {
	prev, next store.State
	batches    []store.Batch
	changes    int
	bytes      int
}

func (l *Log) fenced() bool { return l.stored.Version > 0 }

func (l *Log) writerID() int64 { return int64(l.o.Writer & math.MaxInt64) }

func (l *Log) pollWriter() {
	w := &l.writer
	switch {
	case w.running || l.now < w.retryAt:
	case !l.fenced():
		var state store.State
		l.write(func(ctx context.Context) (err error) {
			state, err = l.fence(ctx)
			return err
		}, func() { l.stored = state })
	case len(l.buffer) > 0 && !l.lingers():
		if w.commit == nil {
			w.commit = l.nextCommit()
		}
		c := w.commit
		l.write(func(ctx context.Context) error { return l.commit(ctx, c) }, l.committed)
	}
}

func (l *Log) keepingUp() bool {
	w := &l.writer
	return l.fenced() && w.outage == nil && l.o.Calls.Millis-w.succeededAt < confirmMillis &&
		len(l.buffer) <= backlogChanges && l.bytes <= backlogBytes
}

// lingers reports whether to delay the next database commit in order to batch more changes. While no
// caller is waiting for a commit and the buffer is small, at most one commit starts per tick.
// Frequent transactions would slow the journal's writes if the database runs on the same machine.
func (l *Log) lingers() bool {
	return l.o.Calls.Linger && l.now == l.writer.startedAt && len(l.buffer) < backlogChanges/2 && l.bytes < backlogBytes/2
}

// write runs do, a write to the store, in the background, and calls succeeded if do returns no error.
func (l *Log) write(do func(context.Context) error, succeeded func()) {
	w := &l.writer
	w.running, w.startedAt = true, l.now
	l.background(do, func(err error) error {
		w.running = false
		switch {
		case err == nil:
			w.outage, w.backoff, w.succeededAt = nil, 0, l.o.Calls.Millis
			succeeded()
		case fatal(err):
			w.retryAt = math.MaxInt64
			return err
		default:
			w.outage, w.backoff = err, min(2*w.backoff+1, maxBackoff)
			w.retryAt = l.now + w.backoff
		}
		return nil
	})
}

// fence checks the stored log and makes this replica its only writer, so that no commit of an
// earlier writer can take effect afterwards. It creates the log if that does not exist yet.
func (l *Log) fence(ctx context.Context) (store.State, error) {
	for exists := !l.o.New; ; exists = true {
		var state store.State
		if exists {
			var err error
			if state, err = l.load(ctx); err != nil || state.Version > 0 && state.Writer == l.writerID() {
				return state, err
			}
		}
		if state.Version == 0 {
			state = l.o.Checkpoint
		}
		state.Version, state.Writer = state.Version+1, l.writerID()
		if err := l.o.Store.Commit(ctx, l.name, state, nil); !errors.Is(err, store.ErrConflict) {
			return state, err
		}
		if err := ctx.Err(); err != nil {
			return state, err
		}
	}
}

// state loads this log's state from the store.
func (l *Log) state(ctx context.Context) (store.State, error) {
	state, err := l.o.Store.Load(ctx, l.name)
	if errors.Is(err, store.ErrConflict) {
		err = fmt.Errorf("%w: log %s: %w", engine.ErrFenced, l.name, err)
	}
	return state, err
}

// load reads this log's state from the database. It returns a corruption error if that state
// contradicts the replica's local checkpoint or journal.
func (l *Log) load(ctx context.Context) (store.State, error) {
	state, err := l.state(ctx)
	if err != nil || l.o.New {
		return state, err
	}
	switch cp := l.o.Checkpoint; {
	case state.Version == 0 && cp.End == 0:
	case state.Version == 0, state.Start < cp.Start, state.End < cp.End:
		return state, l.mismatch("is behind the checkpoint", state, cp)
	case state.Start > state.End, state.Applied <= cp.Applied && !sameRecords(state, cp):
		return state, l.mismatch("does not match the checkpoint", state, cp)
	case l.o.Inspect: // only the checkpoint is used, and a power loss may have cut the journal short
	case state.Applied > max(l.o.HighestOp, cp.Applied):
		return state, fmt.Errorf("%w: log %s is ahead of the journal, which ends at op %d: found %s", corrupt.ErrCorrupt, l.name, l.o.HighestOp, describe(state))
	}
	// A generation gets its log only after its purge is durable in the data directory.
	names, err := l.o.Store.Logs(ctx, l.o.Name.Prefix())
	for _, name := range names {
		if n, ok := store.ParseName(name); ok && n.Directory == l.o.Name.Directory && n.Generation > l.o.Name.Generation {
			return state, fmt.Errorf("%w: log %s is ahead of the data directory, which is in generation %d", corrupt.ErrCorrupt, name, l.o.Name.Generation)
		}
	}
	return state, err
}

func (l *Log) nextCommit() *commit {
	c := &commit{prev: l.stored}
	for ; c.changes < min(len(l.buffer), commitChanges) && c.bytes < commitBytes; c.changes++ {
		if b := l.buffer[c.changes].batch; b != nil {
			c.batches = append(c.batches, store.Batch{Base: b.Base(), End: b.End(), Timestamp: b.Timestamp(), Data: b.Bytes()})
			c.bytes += len(b.Bytes())
		}
	}
	c.next = l.buffer[c.changes-1].after
	c.next.Version, c.next.Writer = c.prev.Version+1, c.prev.Writer
	return c
}

// commit makes one attempt to write c to the store. If the outcome is unknown, the same commit is
// attempted again later; the store's version check lets at most one attempt take effect. A version
// conflict has three possible causes: an earlier attempt succeeded, another writer took over, or the
// store has lost commits.
func (l *Log) commit(ctx context.Context, c *commit) error {
	conflict := l.o.Store.Commit(ctx, l.name, c.next, c.batches)
	if !errors.Is(conflict, store.ErrConflict) {
		return conflict
	}
	state, err := l.state(ctx)
	switch {
	case err != nil || state == c.next:
		return err
	case state == c.prev:
		return conflict // an object store may report a conflict with a write that then fails
	}
	return l.lost(state, c.prev)
}

// lost returns the error for a log whose state in the database (the first argument) is not what this
// writer last committed (the second). Either another writer has taken over, or the database has lost
// commits.
func (l *Log) lost(state, own store.State) error {
	if state.Version > own.Version && state.Writer != own.Writer {
		return fmt.Errorf("%w: log %s", engine.ErrFenced, l.name)
	}
	return l.mismatch("has lost commits", state, own)
}

func (l *Log) committed() {
	c := l.writer.commit
	clear(l.buffer[:c.changes])
	l.stored, l.buffer, l.bytes, l.writer.commit = c.next, l.buffer[c.changes:], l.bytes-c.bytes, nil
	l.cleaner.appended += len(c.batches)
}
