package node_test

import (
	"archive/zip"
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/vfs/osfs"
	"purgelab/model/op"
)

// released describes a partition that release 30ce5cb wrote; see testdata/release/write.go.
// After a purge, it received the messages m0 to m50, the last one from a session.
type released struct {
	name     string
	design   replica.Design
	replicas int
	session  op.Session
	first    op.Position // of m0
	deleted  int         // messages removed by DeleteRecords
	extra    int         // one-byte messages after m50
}

var (
	restarted = op.Position{Incarnation: 1, Generation: 1}
	continued = op.Position{Incarnation: 1, Offset: 1}
	releases  = []released{
		{"ordered-stopped", replica.Ordered, 3, 58, restarted, 10, 0},
		{"ordered-killed", replica.Ordered, 3, 58, restarted, 10, 0},
		{"reset-record-stopped", replica.ResetRecord, 1, 56, restarted, 0, 0},
		{"reset-record-killed", replica.ResetRecord, 1, 56, restarted, 0, 0},
		{"advance-stopped", replica.Advance, 3, 58, continued, 10, 0},
		{"advance-killed", replica.Advance, 3, 58, continued, 10, 0},
		{"ordered-large-append", replica.Ordered, 3, 58, restarted, 10, 131_073},
	}
)

func (r released) unpack(t *testing.T) node.Options {
	archive, err := zip.OpenReader("testdata/release/" + r.name + ".zip")
	require.NoError(t, err)
	defer archive.Close()
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, archive))
	return node.Options{Root: root, Replica: replica.Config{Cluster: 7, Design: r.design}}
}

func (r released) position(message int) op.Position {
	p := r.first
	p.Offset += op.Offset(message)
	return p
}

func request(t *testing.T, p *node.Partition, req op.Request) op.Reply {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	reply, err := p.Do(ctx, &req)
	require.NoError(t, err)
	return reply
}

func TestReleasedDirectoriesOpenWhole(t *testing.T) {
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			p, err := node.OpenPartition(r.unpack(t), r.replicas)
			require.NoError(t, err)
			defer p.Close()

			var want, got []op.Payload
			for i := r.deleted; i <= 50; i++ {
				want = append(want, op.Payload(fmt.Sprintf("m%d", i)))
			}
			want = append(want, slices.Repeat([]op.Payload{"x"}, r.extra)...)
			polled := request(t, p, op.Request{Kind: op.Poll, Strategy: op.First, Max: 1 << 20})
			for _, record := range polled.Records {
				got = append(got, record.Payload)
			}
			require.Equal(t, r.position(r.deleted), polled.Position)
			require.True(t, slices.Equal(want, got), "expected %d messages, got %d", len(want), len(got))
			require.Equal(t, r.position(20), request(t, p, op.Request{Kind: op.GetBookmark, Key: op.Key{ID: 2}}).Position)
			retry := op.Request{Kind: op.Append, Session: r.session, Sequence: 1, Payloads: []op.Payload{"m50"}}
			require.Equal(t, r.position(50), request(t, p, retry).Position, "the session remembers its last append")

			for id := 1; id <= r.replicas; id++ {
				require.Eventually(t, func() bool {
					view, err := p.Replica(id).View()
					return err == nil && view.Facts.End == r.position(51+r.extra).Offset
				}, time.Minute, 10*time.Millisecond, "replica %d", id)
			}
		})
	}
}

// contents returns every file and directory below root.
func contents(t *testing.T, root string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		var b []byte
		if err == nil && !entry.IsDir() {
			b, err = os.ReadFile(name)
		}
		files[name] = string(b)
		return err
	}))
	return files
}

// nextVersion returns a file with the next version digit and a valid checksum.
func nextVersion(file string) []byte {
	b := []byte(file)
	b[3]++
	switch format := file[:4]; format {
	case "PLR1":
		binary.LittleEndian.PutUint32(b[28:], framed.Sum(slices.Concat(b[:28], b[32:])))
	case "PLK2":
		clear(b[28:32])
		binary.LittleEndian.PutUint32(b[28:], framed.Sum(b[:128]))
	default:
		size := map[string]int{"PLJ1": 40, "PLS3": 76, "PLK1": 36}[format]
		binary.LittleEndian.PutUint32(b[size-4:], framed.Sum(b[:size-4]))
	}
	return b
}

func TestNewerFormatsAreRefused(t *testing.T) {
	formats := map[string]bool{}
	for _, r := range []released{releases[1], releases[3]} {
		o := r.unpack(t)
		o.Root, o.Replica.ID, o.Replica.Members = filepath.Join(o.Root, "replica-1"), 1, []int{1, 2, 3}[:r.replicas]
		want := contents(t, o.Root)
		for name, file := range want {
			if !strings.HasPrefix(file, "PL") {
				continue
			}
			formats[file[:4]] = true
			want[name] = string(nextVersion(file))
			require.NoError(t, os.WriteFile(name, []byte(want[name]), 0o600))
			_, err := node.Open(o)
			require.ErrorIs(t, err, framed.ErrVersion, name)
			require.NotErrorIs(t, err, corrupt.ErrCorrupt, name)
			require.ErrorContains(t, err, filepath.Base(name))
			require.Equal(t, want, contents(t, o.Root), name)
			want[name] = file
			require.NoError(t, os.WriteFile(name, []byte(file), 0o600))
		}
	}
	require.Equal(t, map[string]bool{"PLJ1": true, "PLR1": true, "PLS3": true, "PLK1": true, "PLK2": true}, formats)
}

// Opening a replica must refuse a file of a newer format, even if CheckVersions was not called
// first. It must not treat the file as torn or corrupt, which would remove the file or make the
// replica rejoin with an empty log. A changed version digit with a wrong checksum is still
// corruption.
func TestReadersTellNewerFormatsFromCorruption(t *testing.T) {
	r := releases[0]
	for _, pattern := range []string{"member", "marker", "journal/*.log", "gen-1/seg-*", "gen-1/bookmarks-*", "gen-1/checkpoint"} {
		for _, intact := range []bool{true, false} {
			root := filepath.Join(r.unpack(t).Root, "replica-1")
			names, err := filepath.Glob(filepath.Join(root, "data", pattern))
			require.NoError(t, err)
			name := names[len(names)-1]
			b := nextVersion(contents(t, root)[name])
			if !intact {
				b[4]++
			}
			require.NoError(t, os.WriteFile(name, b, 0o600))
			disk, err := osfs.New(root)
			require.NoError(t, err)
			require.Equal(t, intact, replica.CheckVersions(disk, "data") != nil, name)

			opened, err := replica.Open(replica.Config{
				ID: 1, Members: []int{1, 2, 3}, Cluster: 7, FS: disk, Dir: "data", Sessions: 1024,
				HeartbeatTicks: 1, ElectionTicks: 10, Rand: rand.New(rand.NewPCG(1, 1)),
			})
			if intact {
				require.ErrorIs(t, err, framed.ErrVersion, name)
				require.Equal(t, string(b), contents(t, root)[name])
				continue
			}
			require.NoError(t, err, name)
			require.ErrorIs(t, opened.Report().Suspect, corrupt.ErrCorrupt, name)
			require.NoError(t, opened.Release())
		}
	}
}

// The test's clock stands still while a replica works, so the largest append outlasts no election timeout.
func TestAppendLimits(t *testing.T) { synctest.Test(t, testAppendLimits) }

func testAppendLimits(t *testing.T) {
	config := replica.Config{Cluster: 7, ElectionTicks: 300}
	p, err := node.OpenPartition(node.Options{Root: t.TempDir(), Replica: config}, 3)
	require.NoError(t, err)
	defer p.Close()
	put := func(n int, payload op.Payload) op.Code {
		return request(t, p, op.Request{Kind: op.Append, Payloads: slices.Repeat([]op.Payload{payload}, n)}).Code
	}
	require.Equal(t, op.BadRequest, put(replica.MaxAppendMessages+1, "x"))
	require.Equal(t, op.BadRequest, put(replica.MaxAppendBytes>>10+1, op.Payload(strings.Repeat("x", 1<<10))))
	require.Equal(t, op.OK, put(replica.MaxAppendMessages, "x"))
	for id := 1; id <= 3; id++ {
		require.Eventually(t, func() bool {
			view, err := p.Replica(id).View()
			return err == nil && view.Facts.End == replica.MaxAppendMessages
		}, time.Minute, 10*time.Millisecond, "replica %d", id)
	}
}
