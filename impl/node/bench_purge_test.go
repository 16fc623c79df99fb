package node

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// BenchmarkPurgeWait measures how long an append waits for a purge on one replica, with a directory
// per generation and in place. Each round fills a partition of each kind, and then appends without a
// pause from the purge request until the old files are gone. It reports the median over the rounds of
// the longest wait, and the median ratio of the two. It also reports the unlinks and fsyncs of the
// purge that appends wait for, which do not depend on the machine.
func BenchmarkPurgeWait(b *testing.B) {
	for _, size := range []struct{ messages, bookmarks int }{{10_000, 10}, {1_000_000, 10}, {10_000, 1000}} {
		b.Run(fmt.Sprintf("messages=%d/bookmarks=%d", size.messages, size.bookmarks), func(b *testing.B) {
			var directories, inPlace, ratios []float64
			var apartCalls, withinCalls purgeCalls
			for b.Loop() {
				apart := longestWait(b, replica.Variants{}, size.messages, size.bookmarks, &apartCalls)
				within := longestWait(b, replica.Variants{InPlace: true}, size.messages, size.bookmarks, &withinCalls)
				directories, inPlace, ratios = append(directories, apart), append(inPlace, within), append(ratios, within/apart)
			}
			b.ReportMetric(median(directories), "ms-directories")
			b.ReportMetric(median(inPlace), "ms-in-place")
			b.ReportMetric(median(ratios), "ratio")
			apartCalls.report(b, "directories")
			withinCalls.report(b, "in-place")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// longestWait returns the milliseconds of the slowest append during one purge, and adds to calls.
func longestWait(b *testing.B, v replica.Variants, messages, bookmarks int, calls *purgeCalls) float64 {
	const batch = 1000
	o := benchOptions(b)
	o.Replica.Variants, o.Replica.SegmentBytes = v, 8<<20 // the server's default
	o.Disk = func(fs vfs.FS) vfs.FS { return purgeCallsFS{fs, calls} }
	p, err := OpenPartition(o, 1)
	require.NoError(b, err)
	defer p.Close()
	do := func(req *op.Request) op.Reply {
		r, err := p.Do(context.Background(), req)
		if err != nil || r.Code != op.OK {
			b.Errorf("%s: %v %v", req.Kind, r.Code, err)
		}
		return r
	}
	payloads := slices.Repeat([]op.Payload{op.Payload(strings.Repeat("m", benchPayload))}, batch)
	var at op.Position
	for range messages / batch {
		at = do(&op.Request{Kind: op.Append, Payloads: payloads}).Position
	}
	for id := range uint32(bookmarks) {
		do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{ID: id + 1}, At: at})
	}
	syncAll(b, o.Root)
	var old []string
	require.NoError(b, filepath.WalkDir(o.Root, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Base(path) == "gen-0" {
			old = append(old, path)
		}
		return err
	}))
	require.Equal(b, v.InPlace, old == nil)

	gone := make(chan struct{})
	go func() {
		defer close(gone)
		do(&op.Request{Kind: op.Purge, Intent: 1})
		for _, dir := range old {
			for _, err := os.Stat(dir); err == nil; _, err = os.Stat(dir) {
				time.Sleep(time.Millisecond)
			}
		}
	}()
	var longest time.Duration
	for {
		begun := time.Now()
		do(&op.Request{Kind: op.Append, Payloads: payloads[:1]})
		longest = max(longest, time.Since(begun))
		select {
		case <-gone:
			return float64(longest) / float64(time.Millisecond)
		default:
		}
	}
}

// purgeCalls counts the disk calls of purges, except those that remove old directories afterwards.
type purgeCalls struct{ unlinks, fsyncs atomic.Int64 }

func (c *purgeCalls) report(b *testing.B, layout string) {
	b.ReportMetric(float64(c.unlinks.Load())/float64(b.N), "unlinks-"+layout)
	b.ReportMetric(float64(c.fsyncs.Load())/float64(b.N), "fsyncs-"+layout)
}

func countIfPurge(n *atomic.Int64, l vfs.Label) {
	if strings.HasPrefix(string(l), "purge.") && !strings.HasPrefix(string(l), "purge.reclaim") {
		n.Add(1)
	}
}

type purgeCallsFS struct {
	vfs.FS
	calls *purgeCalls
}

func (c purgeCallsFS) Create(l vfs.Label, path string) (vfs.File, error) {
	f, err := c.FS.Create(l, path)
	if err != nil {
		return nil, err
	}
	return purgeCallsFile{f, c.calls}, nil
}

func (c purgeCallsFS) Remove(l vfs.Label, path string) error {
	countIfPurge(&c.calls.unlinks, l)
	return c.FS.Remove(l, path)
}

func (c purgeCallsFS) SyncDir(l vfs.Label, path string) error {
	countIfPurge(&c.calls.fsyncs, l)
	return c.FS.SyncDir(l, path)
}

type purgeCallsFile struct {
	vfs.File
	calls *purgeCalls
}

func (c purgeCallsFile) Sync(l vfs.Label) error {
	countIfPurge(&c.calls.fsyncs, l)
	return c.File.Sync(l)
}
