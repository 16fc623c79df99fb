// Package storelog keeps the messages of one generation in a store, as package segment keeps
// them in files. It holds the log logic that all stores share.
//
//	log.go      the buffer of changes that the store has not committed
//	commit.go   fencing, group commit, and unknown outcomes
//	read.go     verified reads and timestamp look-ups
//	remove.go   removal of deleted batches, and of logs that nothing needs
//	export.go   the pieces of a snapshot
//
// The journal is the source of truth, and the local checkpoint says what the store must hold:
//
//	checkpoint.Start <= stored Start, checkpoint.End <= stored End
//	stored Applied   <= last op of the journal
//	batches are removed only below checkpoint.Start
//
// A store that breaks the first two rules is corrupt. Within them, replay skips what the store
// has and commits the rest.
//
// A Log does no I/O on the caller's goroutine, except in Check and ReadNow. It starts calls
// (engine.Calls), whose I/O part may use only the immutable fields of the Log.
package storelog

import (
	"context"
	"errors"
	"fmt"

	"purgelab/impl/defect"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// Limits of the buffer of changes that the store has not committed yet. The buffer is full at
// either limit, which bounds memory while the store is slow or down.
const (
	bufferChanges = 4 * commitChanges
	bufferBytes   = 2 * commitBytes
)

// Options configures Open.
type Options struct {
	Store store.Store
	Name  store.Name
	Calls *engine.Calls
	// Checkpoint is the state of the log as of the local checkpoint, without Version and Writer.
	Checkpoint store.State
	// New is true if the log is known not to exist yet.
	New bool
	// HighestOp is the last op of the journal. It is not used if New is set.
	HighestOp op.Number
	// Writer is a random ID, different at each Open.
	Writer uint64
	// Inspect makes the log read-only, and makes it wait for every call.
	Inspect bool
	// InUse returns the Name.Directory of the replica's other data directories. If it is nil,
	// the log drops no other logs.
	InUse func() ([]uint64, error)
	// PieceBytes is the size at which a piece of a snapshot ends.
	PieceBytes int
	Defects    defect.Set
}

// Log holds the messages of one purge generation of a partition in a database (a store.Store). It
// buffers changes and commits them in the background. It is not safe for concurrent use.
type Log struct {
	// Immutable.
	o    Options
	name string
	seed uint32 // initial value of each batch's checksum

	now    int64
	closed bool

	applied store.State // as of the last applied op; Applied is that op
	stored  store.State // as last seen in the store; Version is 0 until the log is fenced
	buffer  []change    // applied and not known to be committed, oldest first
	bytes   int         // of the batches in buffer

	writer  writer  // commit.go
	lookups lookups // read.go
	cleaner cleaner // remove.go
	table   table   // export.go
	defects defects // defects.go
}

// change is the effect of one op, buffered until the database commits it: an appended batch, a new
// start offset, or a purge that ends this generation's log.
type change struct {
	after store.State    // without Version and Writer
	batch *segment.Batch // nil if the op appended nothing
}

// Open returns a Log at once, without any call to the database. The Log later makes itself the only
// writer in the background, so that commits of earlier writers fail.
func Open(o Options) *Log {
	name := o.Name.String()
	l := &Log{o: o, name: name, seed: framed.Sum([]byte(name)), applied: o.Checkpoint}
	l.table.reset(o.Checkpoint.Start, o.Checkpoint.End)
	if !o.Inspect {
		o.Calls.Attach(l)
	}
	return l
}

// Close discards the changes that are not yet committed to the database. The results of database
// calls that are still running are ignored.
func (l *Log) Close() {
	l.closed = true
	l.o.Calls.Detach(l)
}

// Poll implements engine.Poller. It starts the background database calls that are due at tick now,
// such as commits and the removal of deleted batches.
func (l *Log) Poll(now int64) {
	l.now = now
	l.pollWriter()
	l.pollCleaner()
	l.pollTable()
	l.lookups.expire(now)
}

// Status reports the store's progress in committing this log's changes.
func (l *Log) Status() engine.StoreStatus {
	s := engine.StoreStatus{Fenced: l.fenced(), Accepts: l.fenced() && !l.Full(), KeepingUp: l.keepingUp()}
	s.Outage, s.Removal = l.writer.outage, l.cleaner.status
	switch {
	case !s.Fenced:
	case len(l.buffer) > 0:
		s.Stored = l.buffer[0].after.Applied - 1
	default:
		s.Stored = l.applied.Applied
	}
	return s
}

// Full reports whether the buffer has reached its limit.
func (l *Log) Full() bool { return len(l.buffer) >= bufferChanges || l.bytes >= bufferBytes }

// LastOp returns the last op that the store is known to hold.
func (l *Log) LastOp() op.Number { return l.stored.Applied }

// Append buffers the batch of messages of op n, for a later commit to the database. If the log
// already existed in the database, the caller must first wait until earlier writers are fenced off.
// A new log (Options.New) has no earlier writers.
func (l *Log) Append(n op.Number, base op.Offset, ts op.Timestamp, payloads []op.Payload) error {
	a := &l.applied
	if base != a.End || len(payloads) == 0 || ts < a.Timestamp && a.Start < a.End {
		return fmt.Errorf("log %s: cannot append op %d (%d messages, offset %d, timestamp %d) at end offset %d and timestamp %d", l.name, n, len(payloads), base, ts, a.End, a.Timestamp)
	}
	b := segment.NewBatch(l.seed, n, base, ts, payloads)
	a.Applied, a.End, a.Timestamp = n, b.End(), ts
	l.table.add(&b, l.o.PieceBytes)
	l.record(&b)
	return nil
}

// Applied tells the log that op n has been applied, and gives the resulting start offset.
//
// After a restart, journal replay repeats ops that the database already holds. When replay reaches
// the last of them, Applied compares the two states, and returns a corruption error if they differ.
func (l *Log) Applied(n op.Number, start op.Offset) error {
	a := &l.applied
	if a.Applied = n; start != a.Start {
		a.Start = start
		l.table.trim(start)
		l.record(nil)
	}
	if n == l.stored.Applied && !sameRecords(l.stored, *a) {
		return l.mismatch("does not match the journal", l.stored, *a)
	}
	return nil
}

// End closes this generation's log by committing the purge, op n, to the database as its last op. It
// returns engine.ErrPending until that is done.
//
// The commit doubles as a fencing check: it fails if another process has taken over the log. Without
// it, the old process could finish the purge and drop a log that its successor still uses.
func (l *Log) End(n op.Number) error {
	if !l.fenced() {
		return engine.ErrPending
	}
	if l.applied.Applied < n {
		l.applied.Applied = n
		l.record(nil)
	}
	return l.Sync(Mark{applied: n})
}

// record adds the change that was just applied to the buffer of the next database commit. b is the
// appended batch, or nil. A replayed change that the database already has is skipped.
func (l *Log) record(b *segment.Batch) {
	if l.applied.Applied <= l.stored.Applied {
		return
	}
	l.buffer = append(l.buffer, change{l.applied, b})
	if b != nil {
		l.bytes += len(b.Bytes())
	}
}

// background starts the store call do. Unless the log was closed meanwhile, the callback "then"
// receives the result, converted by classify. An error from the callback stops the replica.
func (l *Log) background(do func(context.Context) error, then func(error) error) {
	l.o.Calls.Start(do, func(err error) error {
		if l.closed {
			return nil
		}
		return then(l.classify(err))
	})
}

func (l *Log) wait(do func(context.Context) error) error { return l.classify(l.o.Calls.Wait(do)) }

// classify converts a store's error to engine.ErrUnavailable, unless it is fatal (corruption, a
// takeover by another writer, or an unknown format). The result keeps only the text of the store's
// error, so that errors.Is cannot mistake it for a failure of the local disk.
func (l *Log) classify(err error) error {
	if err == nil || fatal(err) {
		return err
	}
	return fmt.Errorf("%w: log %s: %s", engine.ErrUnavailable, l.name, err.Error())
}

func fatal(err error) bool {
	return errors.Is(err, corrupt.ErrCorrupt) || errors.Is(err, engine.ErrFenced) || errors.Is(err, framed.ErrVersion)
}

func sameRecords(a, b store.State) bool {
	return a.Start == b.Start && a.End == b.End && (a.Timestamp == b.Timestamp || a.Start == a.End)
}

// mismatch returns the corruption error for a store whose state differs from the expected one.
func (l *Log) mismatch(what string, got, want store.State) error {
	if got.Version == 0 {
		return fmt.Errorf("%w: log %s is missing from the store, but had %s; the store was emptied or is the wrong one", corrupt.ErrCorrupt, l.name, describe(want))
	}
	return fmt.Errorf("%w: log %s %s: expected %s, found %s", corrupt.ErrCorrupt, l.name, what, describe(want), describe(got))
}

func describe(s store.State) string {
	return fmt.Sprintf("offsets %d to %d and timestamp %d at op %d", s.Start, s.End, s.Timestamp, s.Applied)
}
