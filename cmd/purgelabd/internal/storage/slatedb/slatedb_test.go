package slatedb

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
)

func TestLoadRefusesAnotherFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "libslatedb_uniffi.so")
	require.Error(t, Load(file))
	require.NoError(t, os.WriteFile(file, []byte("not the library"), 0o644))
	require.ErrorContains(t, Load(file), "SlateDB "+Version)
}

// Every object of the native library is freed, on every path that creates one, including those
// that fail.
func TestEveryHandleIsFreed(t *testing.T) {
	suite.E2E(t, "slatedb")
	require.NoError(t, Load(os.Getenv("PURGELABD_SLATEDB")))
	ctx, at := t.Context(), Location{Dir: t.TempDir()}

	_, err := OpenReader(ctx, at)
	require.Error(t, err, "the database does not exist")
	_, err = Open(ctx, at, map[string]string{"flush_interval": "not JSON"})
	require.Equal(t, Invalid, KindOf(err))
	_, err = Open(ctx, Location{Dir: filepath.Join(at.Dir, "missing")}, nil)
	require.Error(t, err)
	require.Zero(t, owned.Load())

	db, err := Open(ctx, at, nil)
	require.NoError(t, err)
	var entries []Entry
	for i := range 10 {
		entries = append(entries, Entry{fmt.Append(nil, i), fmt.Append(nil, "value ", i)})
	}
	require.NoError(t, db.Write(ctx, nil, entries))
	require.NoError(t, db.Write(ctx, [][]byte{[]byte("3")}, nil))
	require.Equal(t, Invalid, KindOf(db.Write(ctx, nil, []Entry{{Key: nil}})))
	require.NoError(t, db.Flush(ctx))

	var seen []Entry
	require.NoError(t, db.Scan(ctx, []byte("2"), []byte("6"), 2, func(e Entry) bool { seen = append(seen, e); return true }))
	require.Equal(t, []Entry{entries[2], entries[4], entries[5]}, seen)
	require.NoError(t, db.Scan(ctx, []byte("0"), []byte("9"), 2, func(Entry) bool { return false }))
	for wait := time.Duration(0); wait < time.Millisecond; wait += 20 * time.Microsecond {
		short, cancel := context.WithTimeout(ctx, wait)
		if err := db.Write(short, nil, entries[:1]); err != nil {
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		if err := db.Flush(short); err != nil {
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		cancel()
	}
	require.EqualValues(t, 1, owned.Load(), "only the database is left")

	successor, err := Open(ctx, at, nil)
	require.NoError(t, err)
	if err = db.Write(ctx, nil, entries); err == nil {
		err = db.Flush(ctx)
	}
	require.Equal(t, Fenced, KindOf(err))
	_, found, err := successor.Get(ctx, []byte("3"))
	require.NoError(t, err)
	require.False(t, found, "the fenced write took effect")

	_ = db.Close(ctx) // it reports the fence again
	require.NoError(t, successor.Close(ctx))
	require.Equal(t, Closed, KindOf(successor.Flush(ctx)))
	require.Zero(t, owned.Load())
}
