package node

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// BenchmarkPurgeWait measures how long an append waits for a purge on one replica, with a directory
// per generation and in place. Each round fills a partition of each kind, and then appends without a
// pause from the purge request until the old files are gone. It reports the median over the rounds of
// the longest wait, and the median ratio of the two.
func BenchmarkPurgeWait(b *testing.B) {
	for _, size := range []struct{ messages, bookmarks int }{{10_000, 10}, {1_000_000, 10}, {10_000, 1000}} {
		b.Run(fmt.Sprintf("messages=%d/bookmarks=%d", size.messages, size.bookmarks), func(b *testing.B) {
			var directories, inPlace, ratios []float64
			for b.Loop() {
				apart := longestWait(b, replica.Variants{}, size.messages, size.bookmarks)
				within := longestWait(b, replica.Variants{InPlace: true}, size.messages, size.bookmarks)
				directories, inPlace, ratios = append(directories, apart), append(inPlace, within), append(ratios, within/apart)
			}
			b.ReportMetric(median(directories), "ms-directories")
			b.ReportMetric(median(inPlace), "ms-in-place")
			b.ReportMetric(median(ratios), "ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// longestWait returns the milliseconds of the slowest append during one purge.
func longestWait(b *testing.B, v replica.Variants, messages, bookmarks int) float64 {
	const batch = 1000
	o := benchOptions(b)
	o.Replica.Variants = v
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
