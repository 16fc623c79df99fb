package server

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// awaitSeal waits until topic a is sealed (stopped for recovery) and every node has reported the
// state of its replica.
func (c *cluster) awaitSeal() {
	c.t.Helper()
	c.eventually("all replicas have reported", func() bool {
		p := c.node(1).catalog.Load().partition("a", 0)
		return p != nil && p.currentTarget().Sealed && len(p.currentTarget().Standings) == len(c.brokers)
	})
}

// loseLogs fills topic a, removes all message logs from the database, and restarts every node. It
// waits until the partition has stopped for recovery, and returns the removed logs.
func (c *cluster) loseLogs(d *database) objects {
	c.create(1, TopicConfig{Name: "a"})
	view := func(id int) replica.View { return c.node(id).catalog.Load().partition("a", 0).running().State().View }
	c.awaitEnd(1, "a", 0)
	firstHome := view(1).Home
	c.put("a", 0, numbered(40)...)
	for _, id := range c.ids() {
		c.awaitEnd(id, "a", 40)
		// A replica would restore its log from a whole journal. A slow follower installs a snapshot, and begins a new journal.
		c.eventually("a checkpoint or a snapshot has replaced the first journal file", func() bool {
			v := view(id)
			return v.JournalFile > 1 || v.Home != firstHome
		})
	}
	c.stop(c.ids()...)
	logs := d.dump("-p0-")
	d.restore(d.dump(stampPrefix))
	c.start(c.ids()...)
	c.awaitSeal()
	return logs
}

func (d *database) add(logs objects) {
	for key, data := range logs {
		_, err := d.Put(context.Background(), key, []byte(data), "*")
		require.NoError(d.t, err)
	}
}

func TestSealedPartitionResumesWhenItsLogsAreBack(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	logs := c.loseLogs(d)
	preview, err := c.node(1).PreviewForce(c.ctx, "a", 0, 1)
	require.NoError(t, err)
	require.Len(t, preview.Discards, 3)
	require.EqualValues(t, 1, c.local(1, "a", 0).Incarnation)

	d.add(logs)
	require.Equal(t, numbered(40), c.read("a", 0))
	require.EqualValues(t, 2, c.local(1, "a", 0).Incarnation)
	c.eventually("the first incarnation is removed", func() bool { return len(d.dump("-i1-")) == 0 })
}

func TestForceKeepsWhatItDiscards(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	c.awaitEnd(3, "a", 1)
	c.eventually("the database has node 3's batch", func() bool { return len(d.dump("-r3-p0-i1-d0-g0.batches")) > 0 })
	c.stop(3)
	require.NoError(t, c.node(1).SealPartition(c.ctx, "a", 0, 1))
	var preview Forced
	c.eventually("two replicas have reported", func() bool {
		preview, _ = c.node(1).PreviewForce(c.ctx, "a", 0, 1)
		return slices.Equal(slices.Collect(maps.Keys(preview.Discards)), []int{3})
	})
	forced, err := c.node(1).ForceIncarnation(c.ctx, "a", 0, 1)
	require.NoError(t, err)
	require.Equal(t, preview, forced)
	batches := d.dump("-r3-p0-i1-d0-g0.batches")
	require.NotEmpty(t, batches)

	// Neither a later incarnation nor a restart nor a sweep removes it.
	c.start(3)
	c.awaitEnd(3, "a", 1)
	c.put("a", 0, "next")
	c.awaitEnd(3, "a", 2)
	require.NoError(t, c.node(1).SealPartition(c.ctx, "a", 0, 2))
	c.eventually("the second incarnation is removed", func() bool { return len(d.dump("-i2-")) == 0 })
	c.stop(3)
	c.start(3)
	c.awaitEnd(3, "a", 2)
	require.Equal(t, batches, d.dump("-r3-p0-i1-d0-g0.batches"))
	left, err := c.node(3).Leftovers(c.ctx)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Equal(t, []any{"p0", "a", 1}, []any{left[0].Name, left[0].Topic, len(left[0].Logs)})
	require.DirExists(t, filepath.Join(left[0].Directory, "journal"))

	require.ErrorIs(t, c.node(3).RemoveLeftover(c.ctx, "p0-i3"), ErrUnknownLeftover, "it is in use")
	require.NoError(t, c.node(3).RemoveLeftover(c.ctx, "p0"))
	require.Empty(t, d.dump("-r3-p0-i1-"))
	require.NoDirExists(t, left[0].Directory)
	require.NotEmpty(t, d.dump("-r1-p0-i1-"), "each node removes its own")
	require.Equal(t, []string{"kept", "next"}, c.read("a", 0))

	require.NoError(t, c.node(1).DeleteTopic(c.ctx, "a"))
	c.eventually("deleting the topic removes the rest", func() bool { return len(d.dump("-p0-")) == 0 })
}

// If the partitions' directories are missing, as when their volume is not mounted, no log is
// dropped from the database.
func TestMissingDirectoriesCostNoLog(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(40)...)
	c.stop(1, 2, 3)
	for _, cfg := range c.configs {
		require.NoError(t, os.Rename(filepath.Join(cfg.Dir, partitionsDir), filepath.Join(cfg.Dir, "away")))
	}
	batches := d.dump(".batches")
	c.start(1, 2, 3)
	c.awaitSeal()
	require.Equal(t, batches, d.dump(".batches"))

	c.stop(1, 2, 3)
	for _, cfg := range c.configs {
		require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, partitionsDir)))
		require.NoError(t, os.Rename(filepath.Join(cfg.Dir, "away"), filepath.Join(cfg.Dir, partitionsDir)))
	}
	c.start(1, 2, 3)
	require.Equal(t, numbered(40), c.read("a", 0))
}

func TestRebuildReplica(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(40)...)
	c.stop(3)
	brief, cancel := context.WithTimeout(c.ctx, time.Second)
	defer cancel()
	require.ErrorIs(t, c.node(1).RebuildReplica(brief, "a", 0), ErrNotReady, "node 2 alone is no majority")
	c.awaitEnd(1, "a", 40)
	require.EqualValues(t, 1, c.member(1, "a"))

	c.start(3)
	require.NoError(t, c.node(1).RebuildReplica(c.ctx, "a", 0))
	c.awaitEnd(1, "a", 40)
	require.NotEqualValues(t, 1, c.member(1, "a"))
	c.eventually("the old log is dropped", func() bool { return len(d.dump("-r1-p0-i1-d0-")) == 0 })
	c.stop(2)
	require.Equal(t, op.OK, c.do("a", 0, op.Request{Kind: op.Register}).Code)
	require.Equal(t, numbered(40), c.read("a", 0))
}

func TestElect(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.create(1, TopicConfig{Name: "t"})
	for _, id := range c.ids() {
		c.eventually("the node leads", func() bool { return c.node(id).Elect(c.ctx, "t", 0) == nil && c.local(id%3+1, "t", 0).Leader == id })
		c.put("t", 0, "a")
	}
	require.Len(t, c.read("t", 0), 3)
	require.ErrorIs(t, c.node(1).Elect(c.ctx, "t", 1), ErrUnknownTopic)
	c.stop(2, 3)
	c.eventually("the node forgets its leader", func() bool { return c.local(1, "t", 0).Leader == 0 })
	require.ErrorIs(t, c.node(1).Elect(c.ctx, "t", 0), ErrNotReady)
}
