package storagetest

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/slatedb"
)

type slateDatabase struct {
	location
	at    slatedb.Location
	proxy *proxy // nil for a directory
}

func newLocalSlateDB(t testing.TB) Database {
	loadSlateDB(t)
	dir := t.TempDir()
	return slateDatabase{location("slatedb:" + dir), slatedb.Location{Dir: dir}, nil}
}

func newSlateDBOnS3(t testing.TB) Database {
	loadSlateDB(t)
	p, prefix := newProxy(t, seaweedFS.get(t).Addr), newName()
	return slateDatabase{location("slatedb:" + s3URL(p.addr, prefix)), slatedb.Location{Path: prefix, S3: map[string]string{
		"endpoint": "http://" + p.addr, "allow_http": "true", "region": region, "bucket": bucket,
		"access_key_id": User, "secret_access_key": Password,
	}}, p}
}

func loadSlateDB(t testing.TB) {
	require.NoError(t, loadLibrary(), "make engines installs SlateDB and sets %s", storage.SlateDBVariable)
}

var loadLibrary = sync.OnceValue(func() error { return slatedb.Load(os.Getenv(storage.SlateDBVariable)) })

// Contents returns the values of the live keys. Deleted values remain in SlateDB's objects until
// SlateDB compacts them.
func (d slateDatabase) Contents(t testing.TB) (contents []byte) {
	db, err := slatedb.OpenReader(t.Context(), d.at)
	require.NoError(t, err)
	defer db.Close(t.Context())
	require.NoError(t, db.Scan(t.Context(), []byte{0}, []byte{0xff}, 256, func(e slatedb.Entry) bool {
		contents = append(contents, e.Value...)
		return true
	}))
	return contents
}

func (d slateDatabase) SetSchema(t testing.TB, version int) {
	db, err := slatedb.Open(t.Context(), d.at, nil)
	require.NoError(t, err)
	require.NoError(t, db.Write(t.Context(), nil, []slatedb.Entry{{Key: []byte("schema"), Value: []byte(strconv.Itoa(version))}}))
	require.NoError(t, db.Close(t.Context()))
}

// Interrupt simulates an outage until the returned function is called. It cuts the connections to S3 or,
// for a local database, makes writes fail by replacing the write-ahead log's directory with a file.
func (d slateDatabase) Interrupt(t testing.TB) func() {
	if d.proxy != nil {
		return d.proxy.interrupt()
	}
	wal := filepath.Join(d.at.Dir, "wal")
	require.NoError(t, os.Rename(wal, wal+".away"))
	require.NoError(t, os.WriteFile(wal, nil, 0o644))
	return func() {
		require.NoError(t, os.Remove(wal))
		require.NoError(t, os.Rename(wal+".away", wal))
	}
}

func (d slateDatabase) Bare(t testing.TB) func([][]byte) {
	db, err := slatedb.Open(t.Context(), d.at, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close(context.Background())) })
	var id uint64
	return func(values [][]byte) {
		entries := make([]slatedb.Entry, len(values))
		for i, value := range values {
			id++
			entries[i] = slatedb.Entry{Key: binary.BigEndian.AppendUint64(nil, id), Value: value}
		}
		require.NoError(t, db.Write(t.Context(), nil, entries))
		require.NoError(t, db.Flush(t.Context()))
	}
}
