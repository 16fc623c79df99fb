package server

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
	"purgelab/traces"
)

// member returns the Raft member ID of a node's replica. For an original member of the group, it
// equals the node's ID.
func (c *cluster) member(id int, topic string) uint64 {
	return c.node(id).catalog.Load().partition(topic, 0).running().State().View.Member
}

func TestLostDiskRejoinsBySnapshot(t *testing.T) {
	c := startCluster(t, 3, func(c *Config) { c.Compact = replica.Compaction{Ops: 20} })
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(100)...)
	c.stop(1)
	require.NoError(t, os.RemoveAll(c.configs[0].Dir))
	c.start(1)
	c.awaitEnd(1, "a", 100)
	require.NotEqualValues(t, 1, c.member(1, "a"), "it does not vote under the lost identity")
	require.NotZero(t, c.node(1).Status().SnapshotsInstalled)
	require.Equal(t, c.node(2).Status().Cluster, c.node(1).Status().Cluster)

	c.stop(2)
	require.Equal(t, numbered(100), c.read("a", 0))
	c.create(1, TopicConfig{Name: "later"})
	c.put("later", 0, "x")
	require.EqualValues(t, 1, c.member(1, "later"))
}

// A node's trace ends before it installs a snapshot, which cannot be validated without the
// sender's events.
func TestTraceEndsBeforeASnapshot(t *testing.T) {
	c := startCluster(t, 3, func(c *Config) { c.Compact = replica.Compaction{Ops: 20} })
	c.stop(3)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(100)...)
	var text bytes.Buffer
	c.configs[2].Trace = &text
	c.start(3)
	c.awaitEnd(3, "a", 100)
	require.NotZero(t, c.node(3).Status().SnapshotsInstalled)
	c.stop(3)
	trace, err := traces.Read(&text, "trace")
	require.NoError(t, err)
	require.Equal(t, traces.Boot, trace.Lines[0].Action)
	for _, l := range trace.Lines {
		require.NotEqual(t, traces.StageManifest, l.Action)
		require.Zero(t, l.End)
	}
}

// Two of three nodes lose their data directories. Although they are a majority, they must not form a
// new cluster or elect a leader.
func TestEmptyMajorityDoesNotStartOver(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.create(1, TopicConfig{Name: "a"})
	original := c.node(1).Status().Cluster
	c.stop(1, 2, 3)
	require.NoError(t, errors.Join(os.RemoveAll(c.configs[0].Dir), os.RemoveAll(c.configs[1].Dir)))
	c.start(1, 2)
	c.eventually("the empty nodes have met", func() bool { return c.node(1).Nodes()[1].HTTPAddr != "" })
	formed, err := c.node(1).form()
	require.NoError(t, err)
	require.False(t, formed)
	c.start(3)
	for id := 1; id <= 2; id++ {
		c.eventually("it joins the old cluster as a new member", func() bool {
			plane, _ := c.node(id).plane.watch()
			return c.node(id).Status().Cluster == original && plane.joining
		})
		require.False(t, c.node(id).Status().Ready)
	}
}

func TestPowerLossStartsAnIncarnation(t *testing.T) {
	for name, nodes := range map[string]int{"alone": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, nodes, func(c *Config) { c.Policy.Messages = replica.Replicated })
			c.create(1, TopicConfig{Name: "a"})
			c.put("a", 0, numbered(3)...)
			c.cutPower(c.ids()...)
			c.start(c.ids()...)
			require.Equal(t, numbered(3), c.read("a", 0))
			for _, kind := range []op.Kind{op.ListOffsets, op.Purge} {
				reply := c.do("a", 0, op.Request{Kind: kind, Incarnation: 1})
				require.Equal(t, []any{op.StaleIncarnation, op.Incarnation(2)}, []any{reply.Code, reply.Position.Incarnation})
			}
			for _, id := range c.ids() {
				c.eventually("the old directory is removed", func() bool { return slices.Equal(c.entries(id, "partitions/0"), []string{"lock", "p0-i2", "topic"}) })
			}
			session := c.do("a", 0, op.Request{Kind: op.Register}).Session
			require.Equal(t, op.NewSession(2, session.Op()), session, "no lost session can have had this number")
			require.Greater(t, c.local(1, "a", 0).Epoch, int32(1<<termBits))
		})
	}
}

func TestForcedIncarnation(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	c.awaitEnd(1, "a", 1)
	c.awaitEnd(2, "a", 1)
	_, err := c.node(1).ForceIncarnation(c.ctx, "a", 0, 0)
	require.ErrorIs(t, err, ErrNotSealed)
	c.stop(3)
	require.NoError(t, c.node(2).SealPartition(c.ctx, "a", 0, 1))
	c.eventually("it is sealed", func() bool { return c.local(1, "a", 0).State == "sealed" })
	a, err := c.node(1).Do(c.ctx, "a", 0, &op.Request{Kind: op.ListOffsets})
	require.NoError(t, err)
	require.Equal(t, op.NotReady, a.Reply.Code)
	c.eventually("a replica has reported", func() bool {
		next, err := c.node(1).ForceIncarnation(c.ctx, "a", 0, 1)
		return err == nil && next.Incarnation == 2
	})
	c.put("a", 0, "next")
	c.start(3)
	c.awaitEnd(3, "a", 2)
	require.Equal(t, []string{"kept", "next"}, c.read("a", 0))
}

func TestCorruptReplicaRejoins(t *testing.T) {
	c := startCluster(t, 3, func(c *Config) { c.CheckpointOps = 10 })
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(60)...)
	c.awaitEnd(2, "a", 60)
	c.stop(2)
	segments, err := filepath.Glob(filepath.Join(c.configs[1].Dir, "partitions/0/p0/*/seg-*"))
	require.NoError(t, err)
	require.Greater(t, len(segments), 3)
	b, err := os.ReadFile(segments[1]) // startup does not read it; the background scan does
	require.NoError(t, err)
	b[len(b)/2] ^= 1
	require.NoError(t, os.WriteFile(segments[1], b, 0o644))
	c.start(2)
	c.eventually("the replica is restarted", func() bool { return c.node(2).Status().Restarts > 0 })
	c.awaitEnd(2, "a", 60)
	require.NotEqualValues(t, 2, c.member(2, "a"))
}

// faultyDisk fails the writes or the fsyncs of the journal of partition 0.
type faultyDisk struct {
	vfs.FS
	writes, syncs *atomic.Bool
}

type faultyFile struct {
	vfs.File
	disk faultyDisk
}

func (d faultyDisk) wrap(path string, f vfs.File, err error) (vfs.File, error) {
	if err == nil && strings.HasPrefix(path, "p0/journal/") {
		f = faultyFile{f, d}
	}
	return f, err
}

func (d faultyDisk) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := d.FS.Create(label, path)
	return d.wrap(path, f, err)
}

func (d faultyDisk) Open(path string) (vfs.File, error) {
	f, err := d.FS.Open(path)
	return d.wrap(path, f, err)
}

func (f faultyFile) WriteAt(label vfs.Label, p []byte, at int64) (int, error) {
	if f.disk.writes.Load() {
		return 0, &os.PathError{Op: "write", Path: "journal", Err: syscall.ENOSPC}
	}
	return f.File.WriteAt(label, p, at)
}

func (f faultyFile) Sync(label vfs.Label) error {
	if f.disk.syncs.Load() {
		return &os.PathError{Op: "sync", Path: "journal", Err: syscall.EIO}
	}
	return f.File.Sync(label)
}

func TestFailedPartitionSparesItsSibling(t *testing.T) {
	var writes, syncs atomic.Bool
	c := startCluster(t, 1, func(c *Config) {
		c.WrapDisk = func(fs vfs.FS) vfs.FS { return faultyDisk{fs, &writes, &syncs} }
	})
	c.create(1, TopicConfig{Name: "a", Partitions: 2})
	c.put("a", 0, "kept")
	breakWith := func(fault *atomic.Bool) {
		fault.Store(true)
		_, err := c.node(1).Do(c.ctx, "a", 0, &op.Request{Kind: op.Register})
		require.Error(t, err, "the outcome is unknown")
		c.eventually("requests get a storage error", func() bool {
			a, err := c.node(1).Do(c.ctx, "a", 0, &op.Request{Kind: op.ListOffsets})
			return err == nil && a.Reply.Code == op.StorageError
		})
		c.put("a", 1, "sibling")
		fault.Store(false)
	}
	breakWith(&writes)
	require.Equal(t, []string{"kept"}, c.read("a", 0), "it restarts by itself")

	breakWith(&syncs)
	c.stop(1)
	c.start(1)
	c.eventually("a new process refuses it too", func() bool { return strings.Contains(c.local(1, "a", 0).Error, "reboot") })
	c.put("a", 1, "sibling")
	c.cutPower(1)
	c.start(1)
	require.Equal(t, []string{"kept"}, c.read("a", 0))
}

// After a power loss, a node's metadata replica may restart in an older state, because its journal
// may not show that the last ops were committed. The node must not act on that state, for example by
// re-creating a deleted topic.
func TestStaleStateIsNotUsed(t *testing.T) {
	c := startCluster(t, 3, nil)
	c.create(1, TopicConfig{Name: "a"})
	c.awaitEnd(1, "a", 0)
	c.stop(1)
	stale := filepath.Join(t.TempDir(), metaDir)
	dir := filepath.Join(c.configs[0].Dir, metaDir)
	require.NoError(t, os.CopyFS(stale, os.DirFS(dir)))
	c.start(1)
	require.NoError(t, c.node(1).DeleteTopic(c.ctx, "a"))
	c.eventually("the files are removed", func() bool { return len(c.entries(1, partitionsDir)) == 0 })
	c.stop(1, 2, 3)
	require.NoError(t, errors.Join(os.RemoveAll(dir), os.Rename(stale, dir)))
	c.start(1)
	b := c.node(1)
	_, err := b.plane.call(c.ctx, &meta.Request{Kind: meta.Barrier}) // the plane has published its state when it answers
	require.NoError(t, err)
	require.Empty(t, b.Topics())
	require.Empty(t, c.entries(1, partitionsDir))
}
