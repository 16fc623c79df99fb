package slatestore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage/slatedb"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine/store"
	"purgelab/internal/suite"
	"purgelab/model/op"
)

const patience = 3 * time.Minute

var loadLibrary = sync.OnceValue(func() error { return slatedb.Load(os.Getenv("PURGELABD_SLATEDB")) })

func open(t testing.TB, dir string) *Store {
	suite.E2E(t, "slatedb")
	require.NoError(t, loadLibrary())
	s, err := Open(t.Context(), slatedb.Location{Dir: dir})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

// fill creates a log of batches of 1 MiB that cannot be compressed.
func fill(t testing.TB, s *Store, log string, batches op.Offset) (state store.State) {
	state.Version = 1
	require.NoError(t, s.Commit(t.Context(), log, state, nil))
	for data := make([]byte, 1<<20); state.End < batches; {
		rand.Read(data)
		state.Version, state.End = state.Version+1, state.End+1
		require.NoError(t, s.Commit(t.Context(), log, state, []store.Batch{{Base: state.End - 1, End: state.End, Data: data}}))
	}
	return state
}

func drop(t testing.TB, s *Store, log string) {
	for done := false; !done; {
		var err error
		done, err = s.Drop(t.Context(), log, 1024)
		require.NoError(t, err)
	}
}

func size(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error { // files vanish meanwhile
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

// hurry shortens the store's waits from minutes to seconds, for tests.
func hurry(t *testing.T) {
	oldSettings, oldEvery := settings, reclaimEvery
	t.Cleanup(func() { settings, reclaimEvery = oldSettings, oldEvery })
	settings, reclaimEvery = maps.Clone(settings), time.Second
	for _, name := range []string{"checkpoint_lifetime", "poll_interval", "worker.compactions_poll_interval"} {
		settings["compactor_options."+name] = `"2s"`
	}
	for _, kind := range []string{"compacted", "manifest", "wal"} {
		settings["garbage_collector_options."+kind+"_options.interval"] = `"1s"`
		settings["garbage_collector_options."+kind+"_options.min_age"] = `"2s"`
	}
}

func TestDeletedBatchesLeaveTheDisk(t *testing.T) {
	hurry(t)
	dir := t.TempDir()
	s := open(t, dir)
	fill(t, s, "kept", 2)
	want, err := s.Read(t.Context(), "kept", 0, 2, 1<<30)
	require.NoError(t, err)
	for _, restart := range []bool{false, true} {
		fill(t, s, "deleted", 20)
		require.NoError(t, s.session.FlushMemtable(t.Context())) // from here on only a compaction frees them
		drop(t, s, "deleted")
		if restart {
			require.NoError(t, s.Close())
			s = open(t, dir)
		}
		require.Greater(t, size(dir), int64(20<<20))
		require.Eventually(t, func() bool { return size(dir) < 3<<20 && s.garbage.Load() < minGarbage }, patience, 100*time.Millisecond)
		got, err := s.Read(t.Context(), "kept", 0, 2, 1<<30)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

// BenchmarkReclaim waits, with the server's settings, for the space of a deleted log to return.
func BenchmarkReclaim(b *testing.B) {
	for b.Loop() {
		dir := b.TempDir()
		s := open(b, dir)
		fill(b, s, "log", 115)
		drop(b, s, "log")
		b.ReportMetric(float64(size(dir))/(1<<20), "MiB-before")
		began := time.Now()
		require.Eventually(b, func() bool { return size(dir) < 1<<20 }, 30*time.Minute, time.Second)
		b.ReportMetric(time.Since(began).Minutes(), "minutes")
		b.ReportMetric(float64(size(dir))/(1<<20), "MiB-after")
	}
}

// stop makes SlateDB shut down, by planting an unreadable file as its next manifest. The returned
// function removes that file.
func stop(t *testing.T, s *Store, dir string) (heal func()) {
	junk, text := "", filepath.Join(t.TempDir(), "text")
	require.NoError(t, os.WriteFile(text, []byte("not a manifest"), 0o644))
	require.Eventually(t, func() bool {
		if manifests, _ := filepath.Glob(filepath.Join(dir, "manifest", "*.manifest")); junk == "" {
			last, _ := strconv.Atoi(strings.TrimSuffix(filepath.Base(manifests[len(manifests)-1]), ".manifest"))
			next := filepath.Join(dir, "manifest", fmt.Sprintf("%020d.manifest", last+1))
			if os.Link(text, next) == nil { // fails if SlateDB was faster
				junk = next
			}
		}
		return s.session.Stopped() != nil
	}, patience, 10*time.Millisecond)
	return func() { require.NoError(t, os.Remove(junk)) }
}

func TestReopensAfterAPassingError(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	state := fill(t, s, "log", 1)
	requireOutage := func() {
		_, err := s.Load(t.Context(), "log")
		require.Error(t, err)
		require.False(t, errors.Is(err, corrupt.ErrCorrupt) || errors.Is(err, store.ErrConflict), "%v", err)
	}
	heal := stop(t, s, dir)
	requireOutage()
	requireOutage()
	heal()

	// An empty database must not take the place of one that is missing.
	require.NoError(t, os.Rename(dir, dir+".away"))
	require.NoError(t, os.Mkdir(dir, 0o755))
	requireOutage()
	require.NoError(t, os.Remove(dir))
	require.NoError(t, os.Rename(dir+".away", dir))

	got, err := s.Load(t.Context(), "log")
	require.NoError(t, err)
	require.Equal(t, state, got)
	state.Version++
	require.NoError(t, s.Commit(t.Context(), "log", state, nil))
	require.NoError(t, s.Close())
}

func TestReopeningDoesNotFenceASuccessor(t *testing.T) {
	dir := t.TempDir()
	first := open(t, dir)
	stop(t, first, dir)()
	second := open(t, dir)
	_, _ = first.Load(t.Context(), "log") // finds that the database has stopped
	_, err := first.Load(t.Context(), "log")
	require.ErrorIs(t, err, store.ErrConflict)
	fill(t, second, "log", 1)
}
