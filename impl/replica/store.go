package replica

import (
	"slices"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// With Config.Engine, the messages may be in a store (engine.Remote). The replica hands every
// store call to its driver, so consensus continues however slow the store is. Work that needs
// a result gets engine.ErrPending, and is retried when a call has finished.
//
//	commit ─ apply to the engine's buffer ─┬─ answer an append
//	                                       └─ store commit of many ops ─ answer anything else
//
// While the store keeps up, the journal alone suffices to answer an append, as it does with
// segment files. A checkpoint waits for the store, so the journal keeps every op that the store
// lacks, and replay commits those after a crash. Any other answer, and that of an append while
// the store lags, leaves only when the store has committed the state that it shows.
//
// While commits fail, new requests are refused with StorageError. Mutations that are already in
// the log will take effect, so their clients wait. A leader whose outage lasts lets another
// replica lead.
//
// A store that has lost data is handled like a corrupt file. The replica also stops if another
// writer has fenced it (engine.ErrFenced), and if a call fails that it had to wait for
// (engine.ErrUnavailable); after the latter it may be opened again.

// storeDelay is the number of ticks before work that waits for the message database is retried. The
// work is retried sooner if a database call finishes.
const storeDelay = 1

// storeState is the replica's state for working with a store, a database that holds its messages in
// place of segment files.
type storeState struct {
	remote engine.Remote  // nil if the messages are in files
	unsent []unsentAnswer // in the order in which they were made
}

// unsentAnswer is an answer to a client that is held back until the database that holds the
// messages has committed the ops that the answer depends on.
type unsentAnswer struct {
	Answer
	needs  op.Number
	read   bool // the request has no effect
	append bool // the answer may be sent earlier, if the store keeps up
}

// storeStatus returns the status of the external database that stores the messages, such as the
// last op that it has stored. If segment files are used instead, all applied ops count as stored.
func (r *Replica) storeStatus() engine.StoreStatus {
	s := engine.StoreStatus{Fenced: true, Accepts: true, Stored: r.applied}
	if r.store.remote != nil {
		s = r.store.remote.Status()
	}
	if s.Outage == nil && r.cfg.StorageErrors {
		s.Outage = r.sched.applyErr
	}
	return s
}

// refusesForOutage reports whether a request gets StorageError because the message store is down. A
// follower that knows the leader redirects the client instead. A purge that the metadata plane has
// already committed is not refused, because it takes effect whatever the answer.
func (r *Replica) refusesForOutage(req *op.Request) bool {
	if r.storeStatus().Outage == nil || req.Kind == op.Purge && r.design.UsesIntents {
		return false
	}
	return r.raft.leading || r.node.Status().Leader == 0
}

func (r *Replica) answerOnceStored(a unsentAnswer) {
	if r.store.remote == nil {
		r.sendAnswer(a.Answer)
	} else if !r.tryAnswer(&a, r.store.remote.Status()) {
		r.store.unsent = append(r.store.unsent, a)
	}
}

// tryAnswer sends a delayed client reply if it can, and reports whether the client was answered. A
// reply waits until the external message database has committed the ops that it depends on. The
// reply to an append goes out earlier if the database is accepting commits and its backlog is
// small. During a database outage, a read gets an error instead of waiting.
func (r *Replica) tryAnswer(a *unsentAnswer, status engine.StoreStatus) (done bool) {
	switch {
	case a.needs <= status.Stored, a.append && status.KeepingUp:
		r.sendAnswer(a.Answer)
	case a.read && status.Outage != nil:
		r.refuse(a.Token, op.StorageError)
	default:
		return false
	}
	return true
}

// takeCalls returns the queued requests to the external database, such as Postgres, that stores the
// messages. The replica does not run them itself; the caller of Replica.Step does.
func (r *Replica) takeCalls() []*engine.Call {
	r.dir.Calls.Linger = r.running() && len(r.store.unsent) == 0 && len(r.reads.active) == 0 &&
		r.upkeep.checkpoint == nil && !r.purger.Running()
	return r.dir.Calls.Take()
}

// callFinished passes the result of a call to the message database to the storage engine.
func (r *Replica) callFinished(c *engine.Call) error {
	if r.running() && r.store.remote != nil {
		r.store.remote.Keep(r.dir.OtherPaths())
		if retainer, ok := r.store.remote.(engine.Retainer); ok {
			retainer.Retain(r.group.joining)
		}
	}
	if err := c.Finish(); err != nil {
		return err
	}
	if err := c.Err(); err != nil {
		r.warnRetry("store call failed", err)
	}
	for _, delay := range []*int{&r.sched.applyDelay, &r.sched.upkeepDelay} {
		if *delay == storeDelay {
			*delay = 0
		}
	}
	r.wakePending()
	switch {
	case r.running():
		status := r.storeStatus()
		r.store.unsent = slices.DeleteFunc(r.store.unsent, func(a unsentAnswer) bool { return r.tryAnswer(&a, status) })
		r.checkServing()
		if f := r.fetch; f != nil && f.pull != nil {
			r.requestNext(memberid.Machine(f.from))
		}
	case r.copy.pull != nil && r.copy.pullFrom != 0:
		if q := r.copy.pull.Ask(false); q != nil {
			r.sendBaseRequest(q)
		}
	}
	return nil
}

// onlyBehindStore reports whether a restarted leader is ready to serve, except that it has yet to
// replay ops that its external message database already holds. Such a leader may still send
// snapshots. To commit those ops again, it may need a follower that must first install one.
func (r *Replica) onlyBehindStore() bool {
	return r.store.remote != nil && r.raft.leading && r.storeStatus().Fenced &&
		r.purger.CanServe() && r.applied >= r.lineage.baseLast()
}

// wakePending retries the reads and snapshot transfers that were waiting for the message database
// (engine.ErrPending).
func (r *Replica) wakePending() {
	for _, rd := range r.reads.active {
		rd.pending = false
	}
	if r.offers.sender != nil {
		r.offers.sender.Wake()
	}
	if r.copy != nil {
		r.copy.pending = false
	}
}

func (r *Replica) tickStore() {
	r.dir.Calls.Tick()
	r.wakePending()
}

// sweepStore deletes obsolete messages from the external database. Each of the replica's data
// directories has its own set of messages there, which becomes obsolete when the directory is
// replaced, as by a snapshot install.
func (r *Replica) sweepStore() {
	if r.store.remote != nil {
		r.store.remote.Sweep()
	}
}
