package replica

import (
	"purgelab/impl/storage/engine"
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

// messageStore is the database that holds a replica's messages in place of segment files, if there is one.
type messageStore struct {
	remote        engine.Remote // nil if the messages are in files
	ops           *opLog
	storageErrors bool // see Config
}

// status returns the status of the store, such as the last op that it has stored. With segment files,
// all applied ops count as stored.
func (s *messageStore) status() engine.StoreStatus {
	status := engine.StoreStatus{Fenced: true, Accepts: true, Stored: s.ops.applied}
	if s.remote != nil {
		status = s.remote.Status()
	}
	if status.Outage == nil && s.storageErrors {
		status.Outage = s.ops.applyErr
	}
	return status
}

// sweep deletes obsolete messages from the external database. Each of the replica's data
// directories has its own set of messages there, which becomes obsolete when the directory is
// replaced, as by a snapshot install.
func (s *messageStore) sweep() {
	if s.remote != nil {
		s.remote.Sweep()
	}
}

// finishCall passes the result of a store's call to the storage engine.
func finishCall(c *engine.Call, log *logger) error {
	if err := c.Finish(); err != nil {
		return err
	}
	if err := c.Err(); err != nil {
		log.warnRetry("store call failed", err)
	}
	return nil
}

// callFinished takes the result of a store's call, and resumes the work that has waited for it.
func (m *member) callFinished(c *engine.Call) error {
	if m.store.remote != nil {
		m.store.remote.Keep(m.dir.OtherPaths())
		if retainer, ok := m.store.remote.(engine.Retainer); ok {
			retainer.Retain(m.dir.Member.Joining)
		}
	}
	if err := finishCall(c, &m.log); err != nil {
		return err
	}
	m.sched.apply.wake()
	m.sched.upkeep.wake()
	m.wakePending()
	m.answers.sendStored()
	m.checkServing()
	m.download.requestNext()
	return nil
}

// wakePending retries the reads and snapshot transfers that have got engine.ErrPending.
func (m *member) wakePending() {
	m.reads.wake()
	m.offers.wake()
}

// storeMayLinger reports whether nothing waits for the store's next commit, which may then gather more ops.
func (m *member) storeMayLinger() bool {
	return len(m.answers.unsent) == 0 && len(m.reads.active) == 0 && m.upkeep.checkpoint == nil && !m.purger.Running()
}
