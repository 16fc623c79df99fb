package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// handles is a file system wrapper that tracks which files are open.
type handles struct {
	vfs.FS
	open     []*handle
	closeErr error // if not nil, what closing a journal file returns
}

type handle struct {
	vfs.File
	fs   *handles
	path string
}

// Create creates a file and tracks it as open.
func (h *handles) Create(l vfs.Label, path string) (vfs.File, error) {
	return h.opened(path)(h.FS.Create(l, path))
}

// Open opens a file and tracks it as open.
func (h *handles) Open(path string) (vfs.File, error) { return h.opened(path)(h.FS.Open(path)) }

func (h *handles) opened(path string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}
		o := &handle{f, h, path}
		h.open = append(h.open, o)
		return o, nil
	}
}

// Close closes the file and removes it from the list of open files.
func (f *handle) Close() error {
	f.fs.open = slices.DeleteFunc(f.fs.open, func(o *handle) bool { return o == f })
	if err := f.File.Close(); err != nil || !strings.Contains(f.path, "/journal/") {
		return err
	}
	return f.fs.closeErr
}

// Replica.Close leaves no file open, even if the replica has a log inherited from an earlier
// incarnation and is sending a snapshot.
func TestCloseLetsAllFilesGo(t *testing.T) {
	c := newClusterOf(t, 1, moving)
	c.elect()
	c.history(30, 0)
	c.cfg.Compact = Compaction{} // the base stays
	c.begin()
	c.reach("a base", c.copied)
	c.elect()
	c.history(3, 0)
	cfg := c.replicas[0].cfg
	c.crash(1, false)
	h := &handles{FS: c.disks[0].FS()}
	cfg.FS = h
	r, err := Open(cfg)
	require.NoError(t, err)
	_, err = r.member().ops.base.Entries(r.member().ops.base.First(), r.member().ops.base.Last()+1, 1<<20)
	require.NoError(t, err)
	r.member().offers.sender = transfer.NewSender(transfer.SenderOptions{})
	m, err := r.member().offers.sender.Offer(2, r.member().eng, func(n op.Number) (uint64, error) { return r.member().offers.termOf(n, false) })
	require.NoError(t, err)
	before := len(h.open)
	require.Nil(t, r.member().offers.sender.Request(2, &transfer.Request{Offer: m.ID(), At: segment.FirstByte, Chunks: 1}))
	_, chunk, err := r.member().offers.sender.Next()
	require.NoError(t, err)
	require.NotNil(t, chunk.Chunk)
	require.Greater(t, len(h.open), before)
	require.NoError(t, r.Close())
	for _, o := range h.open {
		t.Errorf("%s is open", o.path)
	}
}

// Copying the previous incarnation's log or snapshot, from the local disk or another machine, leaks
// no open file. Neither does an interrupted copy.
func TestCopyLetsAllFilesGo(t *testing.T) {
	for _, moves := range []bool{false, true} {
		c := newClusterOf(t, 3, func(cfg *Config) {
			if cfg.Policy, cfg.JournalBytes = allReplicated, 600; moves {
				moving(cfg)
			}
		})
		for range 2 { // the second base goes on from another one
			c.elect()
			c.history(30, 0)
			c.powerLoss()
			who := c.begin()
			for _, id := range []int{who, who%3 + 1} {
				cfg := c.replicas[id-1].cfg
				c.crash(id, false)
				h := &handles{FS: c.disks[id-1].FS()}
				cfg.FS = h
				r, err := Open(cfg)
				require.NoError(t, err)
				require.Equal(t, id == who, len(h.open) > 0, "the chosen log")
				require.NoError(t, r.Release())
				require.Empty(t, h.open, "machine %d", id)
				c.replicas[id-1], err = Open(cfg)
				require.NoError(t, err)
				c.reach("a base", func() bool { return c.replicas[id-1].copier() == nil })
				n := len(h.open)
				require.NoError(t, c.replicas[id-1].Release())
				require.Empty(t, h.open, "machine %d, of %d", id, n)
				require.NoError(t, c.boot(id))
			}
			c.reach("a base everywhere", c.copied)
			c.reach("whole", c.whole)
		}
	}
}
