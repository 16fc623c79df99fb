package powerfs

import "cmp"

// The kinds of call to a store. The path of a statement is its verb and its first table, as in delete/record. That of
// an HTTP request is its method and its own path, as in PUT/bucket/key.
const (
	SQL  = "sql"
	HTTP = "http"
)

// StoreKinds lists the kinds of call to a store.
var StoreKinds = []string{SQL, HTTP}

// The failures of a call to a store. Only after FailsAfter has it taken effect.
const (
	FailsBefore Failure = "before"
	FailsAfter  Failure = "after"
	Aborts      Failure = "abort" // an SQL error, which aborts the transaction
	SlowsDown   Failure = "503"
	FailsKeys   Failure = "keys" // DeleteObjects answers 200, with an error for each key
)

// Store applies traps to the calls that a proxy passes on to an external store. Its zero value is ready for use.
type Store struct{ watchList }

// Watch begins to record the store's calls, until the result is closed. A store has no snapshots.
func (s *Store) Watch(t Trap) *Watch {
	t.Records = false
	return s.add(&Watch{trap: t})
}

// Intercept must precede each call, and may block. The call must fail without effect unless failure is empty. If answered
// is not nil, the proxy must call it once the store has answered, and pass the answer on only if it returns true.
func (s *Store) Intercept(c Call) (failure Failure, answered func() bool) {
	s.mu.Lock()
	w := s.watchOf(c)
	killed := w != nil && w.hit && w.trap.Kill != nil
	hit := w != nil && !killed && w.record(c)
	if hit && w.trap.Kill != nil {
		w.trap.Kill() // under the lock, so that the node sees no other call fail
	}
	s.mu.Unlock()
	switch {
	case killed:
		return FailsBefore, nil
	case !hit:
		return "", nil
	case w.trap.Suspend != nil && w.trap.After:
		return "", func() bool { w.trap.Suspend(); return true }
	case w.trap.Suspend != nil:
		w.trap.Suspend()
		return "", nil
	case w.trap.Failure == FailsAfter:
		return "", func() bool { return false }
	}
	return cmp.Or(w.trap.Failure, FailsBefore), nil
}
