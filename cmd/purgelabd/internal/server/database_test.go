package server

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
	"purgelab/impl/replica"
)

// database is an in-memory object store that poses as a durable one. A test can save and replace its
// contents, also while it is in use.
type database struct {
	t       *testing.T
	current atomic.Pointer[objectstore.Memory]
}

// objects are the contents of a database, or the files of a directory.
type objects map[string]string

func newDatabase(t *testing.T) *database {
	d := &database{t: t}
	d.restore()
	return d
}

// startOnDatabase starts nodes that share a database and compact their journals, so that the
// database has the only copy of most messages.
func startOnDatabase(t *testing.T, nodes int) (*cluster, *database) {
	d := newDatabase(t)
	c := newCluster(t, nodes, func(c *Config) {
		c.StoreKind, c.Compact, c.JournalBytes = "test", replica.Compaction{Ops: 10}, 2<<10
	})
	c.database = d
	c.start(c.ids()...)
	c.ready()
	return c, d
}

func (d *database) open() *objectstore.Store {
	s, err := objectstore.Open(d.t.Context(), d)
	require.NoError(d.t, err)
	return s
}

func (d *database) Get(ctx context.Context, key string) ([]byte, string, error) {
	return d.current.Load().Get(ctx, key)
}

func (d *database) Put(ctx context.Context, key string, data []byte, ifMatch string) (string, error) {
	return d.current.Load().Put(ctx, key, data, ifMatch)
}

func (d *database) List(ctx context.Context, prefix, after string, limit int) ([]objectstore.Entry, error) {
	return d.current.Load().List(ctx, prefix, after, limit)
}

func (d *database) Delete(ctx context.Context, keys []string) error {
	return d.current.Load().Delete(ctx, keys)
}

// dump returns the objects whose keys contain part.
func (d *database) dump(part string) objects {
	entries, err := d.List(context.Background(), "logs/", "", math.MaxInt)
	require.NoError(d.t, err)
	all := objects{}
	for _, e := range entries {
		if data, _, err := d.Get(context.Background(), e.Key); err == nil && strings.Contains(e.Key, part) {
			all[e.Key] = string(data)
		}
	}
	return all
}

func (d *database) restore(dumps ...objects) {
	m := new(objectstore.Memory)
	for _, dump := range dumps {
		for _, key := range slices.Sorted(maps.Keys(dump)) {
			_, err := m.Put(context.Background(), key, []byte(dump[key]), objectstore.Any)
			require.NoError(d.t, err)
		}
	}
	d.current.Store(m)
}

// files returns the contents of a node's data directory.
func (c *cluster) files(id int) objects {
	all, dir := objects{}, os.DirFS(c.configs[id-1].Dir)
	require.NoError(c.t, fs.WalkDir(dir, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, path)
		all[path] = string(data)
		return err
	}))
	return all
}

// copyOf copies a node's data directory. If the node runs, it must be idle.
func (c *cluster) copyOf(id int) (dir string) {
	c.eventually("no file vanishes during the copy", func() bool {
		dir = filepath.Join(c.t.TempDir(), "copy")
		return os.CopyFS(dir, os.DirFS(c.configs[id-1].Dir)) == nil
	})
	return dir
}

// mismatch requires that a node refuses to start with a MismatchError of the given cause, and that
// it changes neither its data directory nor the database d.
func (c *cluster) mismatch(id int, d *database, cause string) *MismatchError {
	c.t.Helper()
	files, stored := c.files(id), d.dump("")
	b, err := c.open(id)
	if err == nil {
		b.Close()
	}
	m, ok := errors.AsType[*MismatchError](err)
	require.True(c.t, ok, "the node must refuse to start, got %v", err)
	require.Contains(c.t, m.Cause, cause)
	require.Equal(c.t, files, c.files(id))
	require.Equal(c.t, stored, d.dump(""))
	return m
}
