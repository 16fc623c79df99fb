package replica

import (
	"errors"
	"fmt"

	"purgelab/impl/observe"
)

// Close shuts the replica down cleanly and closes its files: it is Stop followed by Release.
func (r *Replica) Close() error {
	if err := errors.Join(r.Stop(), r.Release()); err != nil {
		return fmt.Errorf("replica %d: close: %w", r.cfg.ID, asDiskError(err))
	}
	return nil
}

// Stop makes every acknowledged op durable and records a clean shutdown, so that the replica can
// trust its disk even after a later power loss, and detects damage to its last write.
// The replica must not be used afterwards.
func (r *Replica) Stop() error {
	m := r.member()
	if m == nil {
		return nil // everything that it acknowledged is durable
	}
	if err := m.ops.jr.Prove(); err != nil || !r.cfg.Policy.acksBeforeSync() {
		return err
	}
	if r.cfg.Design.Agrees() {
		m.trace.emit(observe.Event{Action: observe.Shutdown})
	}
	return m.dir.RecordShutdown(r.cfg.BootID)
}

// Release closes all files without an fsync, as the exit of a process does.
func (r *Replica) Release() error { return r.mode.release() }

func (m *member) release() error {
	m.download.release()
	m.offers.withdraw()
	if m.eng != nil {
		m.eng.Close()
	}
	return m.ops.close()
}
