package broker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"purgelab/impl/engine"
	"purgelab/impl/engine/store"
	"purgelab/impl/engine/tagged"
	"purgelab/model/op"
)

// engine returns the factory of every partition's storage engine, or nil for the default, which
// uses segment files.
func (b *Broker) engine() engine.Factory {
	if b.cfg.Store == nil {
		return nil
	}
	return tagged.Factory{Store: b.store(), Kind: b.cfg.StoreKind}
}

// store returns the database that holds the messages. A durable one is wrapped so that, before a
// change, it is checked to still belong to the data directory.
func (b *Broker) store() store.Store {
	if !b.pairing.durable() {
		return b.cfg.Store
	}
	return checkedStore{b.cfg.Store, b.pairing}
}

// checkedStore wraps the message database. Before it reports that something is missing, and before
// it creates or removes anything, it verifies that the database still matches the data directory. A
// database that was emptied, restored or swapped under the running node therefore stops the node,
// and no replica concludes that it has lost data.
type checkedStore struct {
	store.Store
	pairing *pairing
}

func (s checkedStore) verify(ctx context.Context) error {
	_, err := s.pairing.verify(ctx)
	return s.pairing.judge(err)
}

// mayChange verifies, before a change, that the database still matches the data directory. It skips
// the check if one has just succeeded, so a burst of changes needs only one.
func (s checkedStore) mayChange(ctx context.Context) error {
	if at := s.pairing.verifiedAt.Load(); at != nil && time.Since(*at) < stampEvery && !s.pairing.broken.Load() {
		return nil
	}
	return s.verify(ctx)
}

// confirm runs a read of the database, and makes sure that a "not found" does not come from a
// database that was swapped or emptied. After a miss, it verifies that the database matches the data
// directory, reads again, and verifies again if that read misses too.
func (s checkedStore) confirm(ctx context.Context, read func() (miss bool, err error)) error {
	for range 2 {
		if miss, err := read(); err != nil || !miss {
			return err
		}
		if err := s.verify(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Load returns a log's state. It verifies that the database matches the data directory even if the
// log is found, because a database restored from a backup would return an outdated state. Loads are
// rare, so the extra check costs little.
func (s checkedStore) Load(ctx context.Context, log string) (state store.State, err error) {
	err = s.confirm(ctx, func() (_ bool, err error) {
		state, err = s.Store.Load(ctx, log)
		return state.Version == 0, err
	})
	if err == nil && state.Version > 0 || errors.Is(err, store.ErrConflict) {
		err = cmp.Or(s.verify(ctx), err)
	}
	return state, err
}

func (s checkedStore) Read(ctx context.Context, log string, from, to op.Offset, maxBytes int) (batches []store.Batch, err error) {
	err = s.confirm(ctx, func() (gap bool, err error) {
		batches, err = s.Store.Read(ctx, log, from, to, maxBytes)
		next := from
		for _, b := range batches {
			gap, next = gap || b.Base > next, b.End
		}
		return gap || len(batches) == 0, err
	})
	return batches, err
}

func (s checkedStore) Find(ctx context.Context, log string, from op.Offset, ts op.Timestamp) (b store.Batch, found bool, err error) {
	err = s.confirm(ctx, func() (_ bool, err error) {
		b, found, err = s.Store.Find(ctx, log, from, ts)
		return !found, err
	})
	return b, found, err
}

// Commit writes to a log. Only when it creates the log does it verify that the database matches the
// data directory. A write to an existing log is conditional on the log's version, so it conflicts in
// a mismatched database. The engine then calls Load, which detects the mismatch.
func (s checkedStore) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	if next.Version == 1 {
		if err := s.mayChange(ctx); err != nil {
			return err
		}
		if name, _ := store.ParseName(log); name.Generation == 0 {
			if err := s.pairing.judge(s.pairing.raise(ctx)); err != nil {
				return err
			}
		}
	}
	defer signal(s.pairing.changed)
	return s.Store.Commit(ctx, log, next, batches)
}

func (s checkedStore) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	if err := s.mayChange(ctx); err != nil {
		return after, err
	}
	defer signal(s.pairing.changed)
	return s.Store.Remove(ctx, log, after, upTo, limit)
}

func (s checkedStore) Drop(ctx context.Context, log string, limit int) (bool, error) {
	if err := s.mayChange(ctx); err != nil {
		return false, err
	}
	defer signal(s.pairing.changed)
	return s.Store.Drop(ctx, log, limit)
}
