package engine

import (
	"context"
	"errors"
	"slices"

	"purgelab/model/op"
)

// The errors of an engine that keeps its messages in an external database (package store). If the
// database has lost data or contradicts the journal, the engine returns corrupt.ErrCorrupt instead.
var (
	// ErrPending means that the engine waits for a store call. Nothing has changed, and the
	// caller tries again after a call has finished or a tick has passed.
	ErrPending = errors.New("engine: waiting for the store")
	// ErrUnavailable means that a store call failed. Nothing has changed, and the caller may
	// try again.
	ErrUnavailable = errors.New("engine: the store is unavailable")
	// ErrFenced means that another writer has taken over the log. The engine is unusable, and
	// opening it again would fence that writer in turn.
	ErrFenced = errors.New("engine: fenced by another writer")
)

// Remote is an Engine that keeps its messages in a database (a store). Only ReadNow and Check wait
// for the store; other methods that need it start a background call and return ErrPending. Apply
// buffers its change, and the engine commits the buffer in the background.
type Remote interface {
	// Status returns the store's progress and health.
	Status() StoreStatus
	// ReadNow is Read, but waits for the store.
	ReadNow(from op.Offset, max int) ([]op.Record, error)
	// Keep names the replica's other data directories that are in use, whose logs must stay. The
	// list must be up to date whenever a store call finishes.
	Keep(dirs []string)
	// Sweep drops, in the background, the logs of data directories that are no longer in use.
	Sweep()
}

// StoreStatus reports how far a Remote engine has come in committing changes to its database.
type StoreStatus struct {
	// Fenced is true once the engine has checked its log and become its only writer. Until
	// then Facts.Front may be too low.
	Fenced bool
	// Accepts is true if Apply would not return ErrPending.
	Accepts bool
	// Stored is the last op up to which the store has committed every effect.
	Stored op.Number
	// KeepingUp is true if the store has recently accepted a commit of this engine, and lacks
	// only a small backlog.
	KeepingUp bool
	// Outage, if not nil, is the error of the last attempt to commit. The engine keeps trying.
	Outage error
	// Removal is the progress of removing deleted batches and unneeded logs.
	Removal Removal
}

// StoreOptions are the options that only an engine with its messages in a database (a Remote) needs.
type StoreOptions struct {
	Calls *Calls
	// NewID returns a random number.
	NewID func() uint64
	// First is true for the data directory that a replica is created with.
	First bool
	// Inspect opens the engine only for Facts, Check and Export. It then writes nothing to the
	// store, and waits for every call.
	Inspect bool
}

// Call is one I/O task on the message store. The engine creates it, and the code that drives the
// replica (the server or the simulator) runs it.
type Call struct {
	do   func(context.Context) error
	then func(error) error
	err  error
}

// Run performs this queued call to the message database, and saves the result. It may run on any
// goroutine, concurrently with other calls and with the replica. The caller sets the timeout through ctx.
func (c *Call) Run(ctx context.Context) { c.err = c.do(ctx) }

// Err returns the error of the database call, or nil if it succeeded. It is valid once Call.Run has
// returned.
func (c *Call) Err() error { return c.err }

// Finish passes the result of this database call to the storage engine's callback. It must be called
// after Run, on the replica's goroutine. An error stops the replica.
func (c *Call) Finish() error { return c.then(c.err) }

// Poller is a part of a storage engine that does background work in the message database, such as
// committing buffered writes. It has no goroutine of its own. Instead, Calls.Take polls it, and it
// then queues the database calls that are due.
type Poller interface {
	// Poll starts the calls that are due. now counts ticks.
	Poll(now int64)
}

// Calls queues one replica's calls to its message store, until the code that drives the replica (the
// server or the simulator) takes and runs them.
type Calls struct {
	// Blocking runs a call to completion. If it is nil, the call runs without a deadline.
	Blocking func(*Call)
	// Linger is true while nothing waits for a commit. The engine may then collect changes until
	// the next tick.
	Linger bool
	// Millis is the time of the replica's current step. Unlike ticks, it advances while the
	// process is paused.
	Millis int64

	now     int64
	pollers []Poller
	started []*Call
}

// Attach registers p as a source of background database calls. Until Detach, p.Poll is called each
// time the queued calls are collected (Calls.Take), so that p can add those that are due.
func (q *Calls) Attach(p Poller) { q.pollers = append(q.pollers, p) }

// Detach undoes Attach.
func (q *Calls) Detach(p Poller) {
	q.pollers = slices.DeleteFunc(q.pollers, func(x Poller) bool { return x == p })
}

// Start queues an asynchronous call to the message database. The first function performs the call.
// It may run on another goroutine, so it must not touch the storage engine's state. The second
// function receives the result on the replica's goroutine.
func (q *Calls) Start(do func(context.Context) error, then func(error) error) {
	q.started = append(q.started, &Call{do: do, then: then})
}

// Wait makes a synchronous call to the message database: it runs the given function at once and
// returns its error. Start is the asynchronous form.
func (q *Calls) Wait(do func(context.Context) error) error {
	if q.Blocking == nil {
		return do(context.Background())
	}
	c := &Call{do: do}
	q.Blocking(c)
	return c.err
}

// Tick advances the logical clock that schedules the storage engine's background database calls,
// such as commits and garbage collection.
func (q *Calls) Tick() { q.now++ }

// Take removes and returns the queued calls to the message database. For each, the caller must
// invoke Call.Run to do the I/O, and then Call.Finish to deliver the result.
func (q *Calls) Take() []*Call {
	for _, p := range q.pollers {
		p.Poll(q.now)
	}
	calls := q.started
	q.started = nil
	return calls
}
