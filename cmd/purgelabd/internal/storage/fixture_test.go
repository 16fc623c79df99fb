package storage_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/layout"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/framed"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// segments stands for the default engine, which has no database.
var segments = storagetest.Engine{Name: "segments"}

// backend is the storage of one node, with the faults that a test can inject into it.
type backend struct {
	engine storagetest.Engine
	db     storagetest.Database // nil for segment files
	dir    string               // the node's data directory
	seen   int64                // the records below this offset have been seen in the storage
	// replayed is the end of the records that a replay of the journal has written again.
	// They may share an object, which stays until all its records are deleted.
	replayed int64

	removalFails   atomic.Bool
	failedRemovals atomic.Int64
	segmentsDown   atomic.Bool
}

func newBackend(t testing.TB, e storagetest.Engine) *backend {
	if e.New == nil {
		return &backend{engine: e}
	}
	return &backend{engine: e, db: e.New(t)}
}

func (b *backend) args() []string {
	if b.db == nil {
		return nil
	}
	return storageArgs(b.db.URL())
}

// storageArgs returns the flags of a node that uses the database at url.
func storageArgs(url string) []string { return append(policyArgs(url), "--storage", url) }

// policyArgs returns the flags that lower a node's default durability to what its database can keep.
func policyArgs(url string) []string {
	if storage.SkipsFsync(url) {
		return []string{"--messages=replicated", "--bookmarks=replicated"}
	}
	return nil
}

func (b *backend) inMemory() bool { return b.engine.Name == "memory" }

// configure sets up a node so that the test can inject storage faults. With segment files, it also
// gives each batch its own file and takes a checkpoint after every op. Appends are buffered until a
// checkpoint, so the test would otherwise not find them in the files.
func (b *backend) configure(t testing.TB, c *server.Config) {
	if b.db == nil {
		c.SegmentBytes, c.CheckpointOps = 128, 1
		c.WrapDisk = func(disk vfs.FS) vfs.FS { return faultyDisk{disk, b} }
		return
	}
	if b.inMemory() { // the test cannot look into the bucket that the URL opens
		c.Store = open(t, b.db)
	}
	c.Store = faultyStore{c.Store, b}
}

// contents returns the stored messages. The journal, which has its own copy, is left out.
func (b *backend) contents(t testing.TB) (contents []byte) {
	if b.db != nil {
		return b.db.Contents(t)
	}
	for _, file := range b.segmentFiles(t) {
		data, err := os.ReadFile(file)
		if !errors.Is(err, fs.ErrNotExist) {
			require.NoError(t, err)
		}
		contents = append(contents, data...)
	}
	return contents
}

func (b *backend) segmentFiles(t testing.TB) (files []string) {
	require.NoError(t, filepath.WalkDir(b.dir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasPrefix(filepath.Base(path), "seg-") {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // removal runs meanwhile
			return nil
		}
		return err
	}))
	return files
}

// setSchema raises the format version of the database, or of each segment file, if change is +1,
// and restores it if change is -1.
func (b *backend) setSchema(t testing.TB, change int) {
	if b.db != nil {
		b.db.SetSchema(t, layout.Schema+max(change, 0))
		return
	}
	const versionAt, checksumAt = 3, 72
	for _, file := range b.segmentFiles(t) {
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		data[versionAt] += byte(change)
		binary.LittleEndian.PutUint32(data[checksumAt:], framed.Sum(data[:checksumAt]))
		require.NoError(t, os.WriteFile(file, data, 0o644))
	}
}

func (b *backend) interrupt(t testing.TB) (heal func()) {
	if b.db != nil {
		return b.db.Interrupt(t)
	}
	b.segmentsDown.Store(true)
	return func() { b.segmentsDown.Store(false) }
}

func (b *backend) failRemoval() bool {
	fails := b.removalFails.Load()
	if fails {
		b.failedRemovals.Add(1)
	}
	return fails
}

type faultyStore struct {
	store.Store
	*backend
}

func (s faultyStore) Volatile() bool { return store.Volatile(s.Store) }

func (s faultyStore) Remove(ctx context.Context, log string, after, upTo op.Offset, limit int) (op.Offset, error) {
	if s.failRemoval() {
		return after, errors.New("injected failure of a removal")
	}
	return s.Store.Remove(ctx, log, after, upTo, limit)
}

type faultyDisk struct {
	vfs.FS
	*backend
}

func (d faultyDisk) Create(label vfs.Label, path string) (vfs.File, error) {
	if strings.HasPrefix(string(label), "segment.") && d.segmentsDown.Load() {
		return nil, &os.PathError{Op: "create", Path: path, Err: syscall.EIO}
	}
	return d.FS.Create(label, path)
}

func (d faultyDisk) Remove(label vfs.Label, path string) error {
	if label == "segment.reclaim" && d.failRemoval() {
		return &os.PathError{Op: "remove", Path: path, Err: syscall.EIO}
	}
	return d.FS.Remove(label, path)
}

// fixture is one node with a topic of two partitions. Partition 0 has the offsets 0 to 19.
type fixture struct {
	*client
	*backend
	tb   *testing.T // for the set-up; the checks of a scenario report to client.t
	node *servertest.Node
}

func newFixture(t *testing.T, checks require.TestingT, e storagetest.Engine, args ...string) *fixture {
	f := &fixture{backend: newBackend(t, e), tb: t}
	f.node = f.newNode(args...)
	f.dir = f.node.Dir
	f.node.Start()
	f.client = f.connect(checks, f.node)
	f.createTopic(2)
	f.produce(0, 0, 20)
	f.expectStored(t, t, 0, 20)
	return f
}

// newNode returns a stopped node on the fixture's database.
func (f *fixture) newNode(args ...string) *servertest.Node {
	node := servertest.New(f.tb, servertest.Options{
		Args:      func(int) []string { return append(f.args(), args...) },
		Configure: func(c *server.Config) { f.configure(f.tb, c) },
	}).Nodes[0]
	f.tb.Cleanup(func() { require.NotContains(f.tb, node.Log(), storagetest.Password) })
	return node
}

func (f *fixture) connect(checks require.TestingT, node *servertest.Node) *client {
	c := newClient(checks, node)
	f.tb.Cleanup(c.kafka.Close)
	return c
}

// restart restarts the node. As in a new process, the in-memory engine is empty then.
func (f *fixture) restart() {
	f.node.Stop()
	if f.inMemory() {
		f.db, f.replayed = f.engine.New(f.tb), f.seen
	}
	f.node.Start()
}

// expectStored waits until the stored records of partition 0 are exactly those from offset first up
// to end. It fails at once if one of them was stored earlier and has disappeared.
func (b *backend) expectStored(t testing.TB, checks require.TestingT, first, end int64) {
	eventually(checks, func() (pending error) {
		contents := b.contents(t)
		for offset := range end {
			stored := bytes.Contains(contents, []byte(value(0, offset)))
			switch {
			case stored && offset < first && first >= b.replayed:
				pending = fmt.Errorf("record %d is still in the storage", offset)
			case stored || offset < first:
			case offset >= b.seen:
				pending = fmt.Errorf("record %d is not in the storage yet", offset)
			default:
				require.Failf(checks, "lost from the storage", "record %d", offset)
			}
		}
		return pending
	})
	b.seen = end
}

// expectAll checks what clients see of partition 0, and what is physically left of it.
func (f *fixture) expectAll(start, end int64) {
	f.expectStored(f.tb, f.t, start-start%batchSize, end)
	f.expect(0, start, end)
}
