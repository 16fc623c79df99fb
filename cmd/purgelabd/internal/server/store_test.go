package server

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/storage/objectstore"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
)

func TestStoreHoldsTheMessages(t *testing.T) {
	s, err := objectstore.Open(context.Background(), new(objectstore.Memory))
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	c := startCluster(t, 3, func(c *Config) { c.Store, c.StoreKind = s, "memory" })
	logs := func() int {
		names, err := s.Logs(c.ctx, "")
		require.NoError(t, err)
		return len(names)
	}
	_, err = c.node(1).CreateTopic(c.ctx, TopicConfig{Name: "a", Design: new(replica.ResetRecord)})
	require.ErrorIs(t, err, ErrInvalid)
	for _, name := range []string{"a", "b"} {
		c.create(1, TopicConfig{Name: name})
		c.put(name, 0, numbered(3)...)
	}
	c.eventually("each replica has a log of its own", func() bool { return logs() == 6 })
	require.NoError(t, c.node(2).DeleteTopic(c.ctx, "a"))
	c.eventually("the deleted topic's logs are dropped", func() bool { return logs() == 3 })
	c.stop(1, 2, 3)
	c.start(1, 2)
	require.Equal(t, numbered(3), c.read("b", 0))
	segments, err := filepath.Glob(filepath.Join(c.configs[0].Dir, "partitions/*/*/*/seg-*"))
	require.NoError(t, err)
	require.Empty(t, segments)

	c.configs[2].Store = nil
	b, err := c.open(3)
	require.NoError(t, err)
	<-b.Done()
	var mismatch *engine.StorageError
	require.ErrorAs(t, b.Close(), &mismatch, "a node does not run on another kind of storage")
}

// fillable is a database that a test can declare full.
type fillable struct {
	store.Store
	full *atomic.Bool
}

func (f fillable) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	if f.full.Load() && len(batches) > 0 {
		return store.ErrFull
	}
	return f.Store.Commit(ctx, log, next, batches)
}

func TestCorruptWaitingCommitStopsTheNode(t *testing.T) {
	var full atomic.Bool
	d := newDatabase(t)
	c := startCluster(t, 1, func(c *Config) { c.Store, c.StoreKind = fillable{d.open(), &full}, "test" })
	c.create(1, TopicConfig{Name: "a"})
	full.Store(true)
	c.put("a", 0, numbered(1)...)
	b := c.node(1)
	c.eventually("the commit waits in a file", b.overflow.Full)
	file := filepath.Join(overflowDir, c.entries(1, overflowDir)[0])
	require.NoError(t, os.Truncate(filepath.Join(c.configs[0].Dir, file), 40))
	c.eventually("the node stops", func() bool { return b.ctx.Err() != nil })
	c.brokers[0] = nil
	require.ErrorContains(t, b.Close(), file)

	full.Store(false)
	c.start(1)
	require.Equal(t, numbered(1), c.read("a", 0), "the journal still has the message")
}
