package powerfs

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

// zeros is a source of random numbers that makes LosePower drop every unsynced change.
type zeros struct{}

func (zeros) Uint64() uint64 { return 0 }

func TestOnlySyncedChangesSurvive(t *testing.T) {
	dir := t.TempDir()
	d, err := Mount(dir)
	if errors.Is(err, ErrUnavailable) {
		suite.Unsupported(t, err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Unmount()) })
	at := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string) { require.NoError(t, os.WriteFile(at(name), []byte(text), 0o644)) }
	fsync := func(name string) {
		f, err := os.Open(at(name))
		require.NoError(t, err)
		require.NoError(t, errors.Join(f.Sync(), f.Close()))
	}
	// The same changes happen in two directories, and only one is synced afterwards.
	for _, side := range []string{"synced", "unsynced"} {
		require.NoError(t, os.MkdirAll(at(side+"/segments"), 0o755))
		for _, name := range []string{"log", "bookmark", "old", "segments/1"} {
			write(side+"/"+name, "before")
		}
	}
	require.NoError(t, d.Sync())
	for _, side := range []string{"synced", "unsynced"} {
		write(side+"/log", "after")
		require.NoError(t, os.Remove(at(side+"/bookmark")))
		require.NoError(t, os.Rename(at(side+"/old"), at(side+"/new")))
		require.NoError(t, os.Rename(at(side+"/segments"), at(side+"/purged")))
	}
	fsync("synced/log")
	fsync("synced")

	loss, err := d.LosePower(State{}, rand.New(zeros{}))
	require.NoError(t, err)
	require.Positive(t, loss.DroppedCount)
	found := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		found[path[len(dir)+1:]] = string(text)
		return err
	}))
	require.Equal(t, map[string]string{
		"synced/log": "after", "synced/new": "before", "synced/purged/1": "before",
		"unsynced/log": "before", "unsynced/old": "before", "unsynced/segments/1": "before", "unsynced/bookmark": "before",
	}, found)
}

func TestAFailedFsyncSavesNothing(t *testing.T) {
	dir := t.TempDir()
	d, err := Mount(dir)
	if errors.Is(err, ErrUnavailable) {
		suite.Unsupported(t, err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Unmount()) })
	name := filepath.Join(dir, "log")
	require.NoError(t, os.WriteFile(name, []byte("before"), 0o644))
	require.NoError(t, d.Sync())

	d.FailFsyncs(true)
	require.NoError(t, os.WriteFile(name, []byte("after"), 0o644))
	for _, path := range []string{name, dir} {
		f, err := os.Open(path)
		require.NoError(t, err)
		require.ErrorIs(t, f.Sync(), syscall.EIO)
		require.NoError(t, f.Close())
	}
	require.Equal(t, 2, d.FailFsyncs(false))
	_, err = d.LosePower(State{}, rand.New(zeros{}))
	require.NoError(t, err)
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, "before", string(text))
}
