package storage_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/storetest"
	"purgelab/model/op"
)

// patience bounds every wait for a condition.
const patience = 90 * time.Second

func TestMain(m *testing.M) { os.Exit(storagetest.Main(m)) }

// eachDatabase runs a test on a new database of each engine.
func eachDatabase(t *testing.T, test func(*testing.T, storagetest.Database)) {
	t.Parallel()
	for _, e := range storagetest.Engines() {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			test(t, e.New(t))
		})
	}
}

func open(t testing.TB, db storagetest.Database) storage.Store {
	s, err := db.Open(t)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// eventually retries until attempt returns nil.
func eventually(t require.TestingT, attempt func() error) {
	deadline := time.Now().Add(patience)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		err := attempt()
		if err == nil || time.Now().After(deadline) {
			require.NoError(t, err)
			return
		}
		time.Sleep(pause)
	}
}

// appendOne returns the commit that appends one record.
func appendOne(state store.State, writer int64) (store.State, []store.Batch) {
	batch := store.Batch{Base: state.End, End: state.End + 1, Data: fmt.Appendf(nil, "%d by %d", state.End, writer)}
	state.Version, state.Writer, state.End = state.Version+1, writer, batch.End
	return state, []store.Batch{batch}
}

func readAll(t testing.TB, s store.Store, log string, from op.Offset) (all []store.Batch) {
	for {
		batches, err := s.Read(t.Context(), log, from, math.MaxInt64, 1<<20)
		require.NoError(t, err)
		if len(batches) == 0 {
			return all
		}
		all, from = append(all, batches...), batches[len(batches)-1].End
	}
}

func TestDriverConformance(t *testing.T) {
	eachDatabase(t, func(t *testing.T, db storagetest.Database) {
		var last storage.Store
		storetest.Run(t, func(inner *testing.T) store.Store {
			if last != nil {
				require.NoError(inner, last.Close())
			}
			s, err := db.Open(inner)
			require.NoError(inner, err)
			t.Cleanup(func() { s.Close() })
			last = s
			return s
		})
	})
}

// Of the writers that race to commit the same version of a log, exactly one wins, and only its batch
// is ever read, even while reads and removals run concurrently.
func TestDriverRace(t *testing.T) {
	const versions, writers = 12, 3
	eachDatabase(t, func(t *testing.T, db storagetest.Database) {
		s, ctx, state := open(t, db), t.Context(), store.State{Version: 1}
		require.NoError(t, s.Commit(ctx, "race", state, nil))
		for range versions {
			var winner atomic.Int64
			var group errgroup.Group
			for writer := int64(1); writer <= writers; writer++ {
				group.Go(func() error {
					next, batches := appendOne(state, writer)
					err := s.Commit(ctx, "race", next, batches)
					if err == nil && winner.Swap(writer) != 0 {
						return fmt.Errorf("two writers committed version %d", next.Version)
					} else if errors.Is(err, store.ErrConflict) {
						return nil
					}
					return err
				})
			}
			group.Go(func() error { _, err := s.Remove(ctx, "race", 0, state.End/2, 100); return err })
			group.Go(func() error { _, _, err := s.Find(ctx, "race", 0, 0); return err })
			require.NoError(t, group.Wait())
			var want []store.Batch
			state, want = appendOne(state, winner.Load())
			require.Equal(t, want, readAll(t, s, "race", state.End-1))
		}
	})
}

// A commit that meets an outage fails, is not mistaken for a conflict or for
// corruption, and takes effect exactly once when it is repeated.
func TestDriverOutage(t *testing.T) {
	eachDatabase(t, func(t *testing.T, db storagetest.Database) {
		s, state := open(t, db), store.State{Version: 1}
		require.NoError(t, s.Commit(t.Context(), "outage", state, nil))
		next, batches := appendOne(state, 1)

		heal := db.Interrupt(t)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		failure := s.Commit(ctx, "outage", next, batches)
		heal()
		require.Error(t, failure)
		require.NotErrorIs(t, failure, store.ErrConflict)
		require.NotErrorIs(t, failure, corrupt.ErrCorrupt)
		require.NotContains(t, failure.Error(), storagetest.Password)

		eventually(t, func() error {
			err := s.Commit(t.Context(), "outage", next, batches)
			if errors.Is(err, store.ErrConflict) && !errors.Is(failure, store.ErrNoEffect) {
				return nil
			}
			failure = err
			return err
		})
		require.Equal(t, batches, readAll(t, s, "outage", 0))
	})
}

func TestDriverLogNames(t *testing.T) {
	eachDatabase(t, func(t *testing.T, db storagetest.Database) {
		s := open(t, db)
		for _, name := range []string{"", "../schema", "a/b", "a.state", "x'); DROP TABLE purgelab_logs; --", "a\x00b", strings.Repeat("a", 129)} {
			require.ErrorIs(t, s.Commit(t.Context(), name, store.State{Version: 1}, nil), store.ErrNoEffect, "%q", name)
		}
		valid := []string{"-", "007", "1e3", "2024-01-02", strings.Repeat("a", 128), "schema"}
		for _, name := range valid {
			require.NoError(t, s.Commit(t.Context(), name, store.State{Version: 1}, nil))
		}
		logs, err := s.Logs(t.Context(), "")
		require.NoError(t, err)
		require.Equal(t, valid, logs)
	})
}
