package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

func TestOlderDirectoryIsRefused(t *testing.T) {
	c, d := startOnDatabase(t, 1)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "old")
	c.stop(1)
	own, stopped := c.configs[0].Dir, c.copyOf(1)
	c.start(1)
	c.awaitEnd(1, "a", 1)
	running := c.copyOf(1)
	c.create(1, TopicConfig{Name: "b"})
	c.put("b", 0, "new")

	for _, c.configs[0].Dir = range []string{stopped, running} {
		_, err := c.open(1)
		require.ErrorContains(t, err, "the directory is older", "beside the running node")
	}
	c.put("b", 0, "newer")
	require.Equal(t, []string{"new", "newer"}, c.read("b", 0))
	c.stop(1)
	rows := d.dump("-p1-")

	c.configs[0].AcceptStore = "00000000"
	c.configs[0].AcceptStore = c.mismatch(1, d, "the directory is older").Token
	c.start(1)
	require.Equal(t, []string{"old"}, c.read("a", 0))
	require.NoError(t, c.node(1).DeleteTopic(c.ctx, "a"))
	c.eventually("the store was swept", func() bool { return len(d.dump("-p0-")) == 0 })
	require.Equal(t, rows, d.dump("-p1-"), "only a committed deletion removes a log")
	_, err := c.node(1).CreateTopic(c.ctx, TopicConfig{Name: "c"})
	require.ErrorContains(t, err, "remove such leftovers first")

	left, err := c.node(1).Leftovers(c.ctx)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Equal(t, []any{"p1", "", 1}, []any{left[0].Name, left[0].Topic, len(left[0].Logs)})
	require.NoError(t, c.node(1).RemoveLeftover(c.ctx, "p1"))
	require.Empty(t, d.dump("-p1-"))
	c.create(1, TopicConfig{Name: "c"})
	require.Empty(t, c.read("c", 0))
	c.stop(1)
	c.configs[0].Dir = own
	c.mismatch(1, d, "counter")
}

func TestAppendsOutdateACopy(t *testing.T) {
	c, _ := startOnDatabase(t, 1)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "old")
	p := c.node(1).pairing
	for range 2 { // the first raise may be for the changes above
		before := p.record.Load().Current.Counter
		c.put("a", 0, "new")
		c.eventually("the counter rises", func() bool { return p.record.Load().Current.Counter > before })
	}
}

func TestClusterOutlivesAStartOnTheWrongDatabase(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	c.create(1, TopicConfig{Name: "a"})
	older := d.dump("")
	c.put("a", 0, numbered(30)...)
	c.stop(1, 2, 3)
	c.start(1, 2, 3)
	c.stop(1, 2, 3)
	intact := d.dump("")
	for cause, contents := range map[string]objects{"it was emptied or is the wrong one": nil, "the store is older": older} {
		d.restore(contents)
		for _, id := range c.ids() {
			c.mismatch(id, d, cause)
		}
	}
	c.database, c.configs[0].StoreKind = nil, ""
	c.mismatch(1, d, "are in test, not in segment files")
	c.database, c.configs[0].StoreKind = d, "test"

	d.restore(intact)
	c.start(1, 2, 3)
	require.Equal(t, numbered(30), c.read("a", 0))
	require.EqualValues(t, 1, c.local(1, "a", 0).Incarnation)
}

func TestStoreThatIsEmptiedStopsTheNode(t *testing.T) {
	for name, req := range map[string]op.Request{
		"poll":   {Kind: op.Poll, Strategy: op.First, Max: 100},
		"append": {Kind: op.Append, Payloads: []op.Payload{"last"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, d := startOnDatabase(t, 1)
			c.create(1, TopicConfig{Name: "a"})
			c.put("a", 0, numbered(30)...)
			c.stop(1)
			c.start(1)
			require.Equal(t, numbered(30), c.read("a", 0))
			b := c.node(1)
			b.pairing.raising <- struct{}{} // no raise may come between the dump and the loss
			intact := d.dump("")
			d.restore()
			a, err := b.Do(c.ctx, "a", 0, &req)
			acknowledged := err == nil && a.Reply.Code == op.OK
			require.False(t, acknowledged && req.Kind == op.Poll)
			_, err = await(c.ctx, b, b.Done())
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorContains(t, b.Close(), "it was emptied")
			c.brokers[0] = nil
			require.Empty(t, d.dump(".state"))
			require.NotContains(t, c.files(1), "partitions/0/p0/doubt", "no replica has believed it")

			d.restore(intact)
			c.start(1)
			records := c.read("a", 0)
			require.Equal(t, numbered(30), records[:30])
			require.True(t, !acknowledged || len(records) == 31, "the journal has kept the append")
		})
	}
}

// failingStamps is a file system on which writes of the node-stamp file fail, starting with write
// number from.
type failingStamps struct {
	vfs.FS
	from *atomic.Int64
}

func (d failingStamps) Create(label vfs.Label, path string) (vfs.File, error) {
	if strings.HasPrefix(string(label), "broker.storage") && d.from.Add(-1) <= 0 {
		return nil, &os.PathError{Op: "create", Path: path, Err: syscall.ENOSPC}
	}
	return d.FS.Create(label, path)
}

// unansweredCommits loses the request or the reply of every commit.
type unansweredCommits struct {
	store.Store
	takeEffect bool
}

func (s unansweredCommits) Commit(ctx context.Context, log string, next store.State, batches []store.Batch) error {
	if s.takeEffect {
		_ = s.Store.Commit(ctx, log, next, batches)
	}
	return errors.New("no answer")
}

func TestInterruptedRaiseIsNoMismatch(t *testing.T) {
	c, d := startOnDatabase(t, 1)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "kept")
	c.stop(1)
	for _, takeEffect := range []bool{false, true, true, false} {
		c.database, c.configs[0].Store = nil, unansweredCommits{d.open(), takeEffect}
		_, err := c.open(1)
		require.ErrorContains(t, err, "no answer")
	}
	c.database = d
	var from atomic.Int64
	c.configs[0].WrapDisk = func(fs vfs.FS) vfs.FS { return failingStamps{fs, &from} }
	for _, n := range []int64{1, 2, 3, 4, 100} { // a full disk stops neither the start nor a purge
		from.Store(n)
		c.start(1)
		c.put("a", 0, "more")
		require.Equal(t, op.OK, c.do("a", 0, op.Request{Kind: op.Purge}).Code)
		c.stop(1)
	}
}

func TestReplacementDirectoryTakesOverTheStore(t *testing.T) {
	c, d := startOnDatabase(t, 3)
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, numbered(30)...)
	c.stop(3)
	lost := c.configs[2].Dir
	c.configs[2].Dir = t.TempDir()
	c.start(3)
	c.awaitEnd(3, "a", 30)
	c.stop(1, 2, 3)
	c.configs[2].Dir = lost
	c.mismatch(3, d, "belongs to another data directory")
}

// If neither the data directory nor the database has the version stamp that pairs them, as after an
// upgrade, the first start compares their logs instead.
func TestFirstPairingComparesLogs(t *testing.T) {
	c, d := startOnDatabase(t, 1)
	unstamp := func(dir string) string {
		require.NoError(t, os.Remove(filepath.Join(dir, pairingFile)))
		return dir
	}
	c.create(1, TopicConfig{Name: "a"})
	c.put("a", 0, "a")
	c.stop(1)
	own, older, olderLogs := c.configs[0].Dir, unstamp(c.copyOf(1)), d.dump("-p0-")
	c.start(1)
	c.create(1, TopicConfig{Name: "b"})
	c.put("b", 0, "b")
	c.stop(1)
	logs := d.dump("-r1-p")

	c.configs[0].Dir = older
	c.mismatch(1, d, "the directory is older")
	d.restore(logs)
	c.mismatch(1, d, "a partition that the directory does not know")
	c.configs[0].Dir = unstamp(own)
	d.restore(olderLogs)
	c.mismatch(1, d, "no log of partition 1")
	d.restore(logs)
	c.start(1)
	require.Equal(t, []string{"b"}, c.read("b", 0))
}

func TestUnreadableStampIsRefused(t *testing.T) {
	c, _ := startOnDatabase(t, 1)
	c.stop(1)
	file := filepath.Join(c.configs[0].Dir, pairingFile)
	intact, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, intact[:len(intact)-1], 0o644))
	_, err = c.open(1)
	require.ErrorContains(t, err, "corrupt")
	require.NoError(t, os.WriteFile(file, record.Encode(record.Identity{}, []byte(`{"version":2,"kind":1}`)), 0o644))
	_, err = c.open(1)
	require.ErrorIs(t, err, framed.ErrVersion)
}

func TestStoreIsOpenedOnlyUnderTheLock(t *testing.T) {
	c, _ := startOnDatabase(t, 1)
	c.configs[0].OpenStore = func(func(context.Context, store.Reader) error) error {
		return errors.New("this would have fenced the running node")
	}
	_, err := c.open(1)
	require.ErrorContains(t, err, "in use")
}
