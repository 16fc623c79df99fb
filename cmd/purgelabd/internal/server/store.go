package server

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/overflow"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/model/op"
)

// drainEvery is the interval between attempts to move commits to a database that was full.
const drainEvery = 500 * time.Millisecond

// engine returns the factory of every partition's storage engine, or nil for the default, which
// uses segment files.
func (b *Broker) engine() engine.Factory {
	if b.cfg.Store == nil {
		return nil
	}
	return tagged.Factory{Store: b.store(), Kind: b.cfg.StoreKind}
}

// store returns the database that holds the messages. It wraps a durable database in a checkedStore,
// which guards against modifying a database that no longer belongs to this data directory.
func (b *Broker) store() store.Store {
	if !b.pairing.durable() {
		return b.cfg.Store
	}
	return checkedStore{b.overflow, b.pairing}
}

// openOverflow opens the commits that wait in the data directory for room in the database.
func (b *Broker) openOverflow() (err error) {
	if b.pairing.durable() {
		b.overflow, err = overflow.Open(overflow.Options{
			Store: b.cfg.Store, FS: b.disk, Dir: overflowDir, NewLock: func() overflow.Lock { return new(sync.Mutex) },
			Room: func() int64 { s := b.reserve.Space(); return s.Spare + s.Reserve/2 },
		})
	}
	return err
}

// drainOverflow moves those commits to the database as soon as they fit, until the broker stops.
func (b *Broker) drainOverflow() {
	for full := false; ; {
		if _, err := await(b.ctx, b, time.After(drainEvery)); err != nil {
			return
		}
		if b.overflow.Full() != full {
			if full = !full; full {
				b.log.Warn("the database is full, refusing appends")
			} else {
				b.log.Info("the database has room again")
			}
		}
		// Nothing is written to a database that another data directory has taken over.
		if full && (checkedStore{pairing: b.pairing}).mayChange(b.ctx) != nil {
			continue
		}
		moved, err := b.overflow.Drain(b.ctx)
		if overflow.Fatal(err) {
			b.fail(err)
		} else if err != nil {
			b.log.Debug("failed to move commits to the database, will retry", "error", err)
		}
		if moved {
			signal(b.pairing.changed)
		}
	}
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

// mayChange is called before a write to the database. It returns an error if the database no longer
// belongs to this data directory, for example after a restore from a backup. It skips the check if
// one has just succeeded, so a burst of writes needs only one.
func (s checkedStore) mayChange(ctx context.Context) error {
	if at := s.pairing.verifiedAt.Load(); at != nil && time.Since(*at) < stampEvery && !s.pairing.broken.Load() {
		return nil
	}
	return s.verify(ctx)
}

// confirm runs a database read, and guards against a "not found" that comes from a swapped or
// emptied database. It tries the read up to twice. After each miss, it checks that the database
// still belongs to this data directory.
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

// Commit writes to a log in the database. Before it creates a log, it checks that the database belongs to
// this data directory. Other writes need no such check: they are a compare-and-swap on the log's version,
// which fails in the wrong database. The engine then reloads the log, and Load reports the mismatch.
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
