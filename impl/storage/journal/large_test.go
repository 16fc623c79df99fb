package journal

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// countingFS counts the bytes that are read from the files that it opens.
type countingFS struct {
	vfs.FS
	read *int
}

func (fs countingFS) Open(path string) (vfs.File, error) {
	f, err := fs.FS.Open(path)
	return countingFile{f, fs.read}, err
}

type countingFile struct {
	vfs.File
	read *int
}

func (f countingFile) ReadAt(p []byte, off int64) (int, error) {
	*f.read += len(p)
	return f.File.ReadAt(p, off)
}

func sizedEntries(first op.Number, count, size int) (entries []raftlog.Entry) {
	for n := first; len(entries) < count; n++ {
		entries = append(entries, raftlog.Entry{Op: n, Term: 2, Data: bytes.Repeat([]byte{byte(n)}, size)})
	}
	return entries
}

func TestEntriesAreReadOnce(t *testing.T) {
	for _, c := range []struct{ frames, count, size int }{{16, 1, 100_000}, {2, 8, 100_000}, {2, 800, 1000}, {80, 1, 20_000}} {
		d := crashfs.New()
		j, _ := open(t, d, 0)
		var want []raftlog.Entry
		for range c.frames {
			entries := sizedEntries(j.Last()+1, c.count, c.size)
			require.NoError(t, j.Append(&raftlog.State{Term: 2, Commit: 1}, entries))
			want = append(want, entries...)
		}
		j.drop(len(j.tail))
		require.Equal(t, want, all(t, j))

		read := 0
		j, _, err := Open(Options{FS: countingFS{d.FS(), &read}, Dir: "p0/journal", Identity: me})
		require.NoError(t, err)
		var got []raftlog.Entry
		for read = 0; len(got) < len(want); {
			entries, err := j.Entries(j.First()+op.Number(len(got)), j.Last()+1, 64<<10)
			require.NoError(t, err)
			got = append(got, entries...)
		}
		require.Equal(t, want, got)
		require.Less(t, read, len(want)*c.size*3/2, "%+v", c)
	}
}

func TestDamagedEntryOfALargeFrameIsRefused(t *testing.T) {
	d := crashfs.New()
	j, _ := open(t, d, 0)
	require.NoError(t, j.Append(nil, sizedEntries(2, 3, largeFrame)))
	j.drop(len(j.tail))
	at := int64(j.index[1].entry)
	for _, offset := range []int64{0, 8, 9, 10, 11, 12, entryHeader, entryHeader + largeFrame - 1} {
		flip := func() {
			b := []byte{0}
			_, err := j.file.ReadAt(b, at+offset)
			require.NoError(t, err)
			_, err = j.file.WriteAt("test", []byte{b[0] ^ 0x80}, at+offset)
			require.NoError(t, err)
		}
		flip()
		_, err := j.Entries(3, 4, 1)
		require.ErrorIs(t, err, ErrCorrupt, "byte %d", offset)
		flip()
	}
	require.Len(t, all(t, j), 3)
}

func TestOpenSkipsTheRoom(t *testing.T) {
	for _, trailingZeros := range []int{0, 3 * scanBytes} {
		o := Options{FS: crashfs.New().FS(), Dir: "journal", Identity: me, Room: true}
		j, _, err := Open(o)
		require.NoError(t, err)
		want := []raftlog.Entry{{Op: 2, Term: 1, Data: append([]byte{1}, make([]byte, trailingZeros)...)}}
		require.NoError(t, j.Append(nil, want))

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		j, report, err := Open(o)
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		require.Nil(t, report.Torn)
		require.Equal(t, want, all(t, j))
		if trailingZeros == 0 {
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(DefaultFileBytes/8))
		}
	}
}
