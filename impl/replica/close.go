package replica

import (
	"errors"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/impl/storage/journal"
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
	if !r.running() {
		return nil // everything that it acknowledged is durable
	}
	if err := r.jr.Prove(); err != nil || !r.cfg.Policy.acksBeforeSync() {
		return err
	}
	if r.cfg.Design.Agrees() {
		r.emit(observe.Event{Action: observe.Shutdown})
	}
	return r.dir.RecordShutdown(r.cfg.BootID)
}

// Release closes all files without an fsync, as the exit of a process does.
func (r *Replica) Release() error {
	if r.copy != nil {
		return r.copy.close()
	}
	if r.fetch != nil && r.fetch.pull != nil {
		r.fetch.pull.Close()
	}
	if r.offers.sender != nil {
		r.offers.sender.Close()
		r.offers.sender = nil
	}
	if r.eng != nil {
		r.eng.Close()
	}
	var err error
	for _, jr := range []*journal.Journal{r.jr, r.lineage.base} {
		if jr != nil {
			err = errors.Join(err, jr.Close())
		}
	}
	r.lineage.base = nil
	return err
}
