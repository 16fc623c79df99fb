package powerfs

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"purgelab/internal/suite"
)

// callsOnAFullDisk prepares some files, calls fill, and returns the result of each further call.
func callsOnAFullDisk(t *testing.T, dir string, fill func()) (results []string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	open := func(name string, bytes int) int {
		fd, err := unix.Open(at(name), unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
		require.NoError(t, err)
		if bytes > 0 {
			_, err = unix.Write(fd, make([]byte, bytes))
			require.NoError(t, err)
		}
		return fd
	}
	note := func(what string, err error) { results = append(results, fmt.Sprintf("%s: %v", what, err)) }
	write := func(what string, fd, bytes int, offset int64) {
		n, err := unix.Pwrite(fd, make([]byte, bytes), offset)
		note(fmt.Sprintf("%s %d", what, max(n, 0)), err)
	}
	log, old, sparse, allocated := open("log", 100), open("old", 2*page), open("sparse", 0), open("allocated", 0)
	require.NoError(t, unix.Fallocate(allocated, 0, 0, 2*page))
	fill()

	write("within the last page", log, 100, 100)
	write("across its end", log, page, 200)
	write("beyond it", log, 1, page)
	write("overwrite", old, page, 0)
	write("preallocated", allocated, 2*page, 0)
	note("lengthen", unix.Ftruncate(sparse, 4*page))
	write("hole", sparse, 1, page)
	note("fallocate", unix.Fallocate(sparse, 0, 0, page))
	note("create", os.WriteFile(at("empty"), nil, 0o600))
	note("rename", unix.Rename(at("empty"), at("renamed")))
	note("mkdir", unix.Mkdir(at("dir"), 0o700))
	note("fsync", unix.Fsync(log))
	note("unlink", unix.Unlink(at("old")))
	write("while the file is open", log, 1, page)
	note("close", unix.Close(old))
	for offset := int64(page); offset <= 3*page; offset += page { // with large folios, ext4 takes less of a longer write
		write("after its close", log, page, offset)
	}
	note("truncate", unix.Ftruncate(allocated, page))
	note("mkdir", unix.Mkdir(at("dir"), 0o700))
	for _, fd := range []int{log, sparse, allocated} {
		require.NoError(t, unix.Close(fd))
	}
	return results
}

var onAFullDisk = []string{
	"within the last page 100: <nil>", "across its end 3896: <nil>", "beyond it 0: no space left on device",
	"overwrite 4096: <nil>", "preallocated 8192: <nil>", "lengthen: <nil>", "hole 0: no space left on device",
	"fallocate: no space left on device", "create: <nil>", "rename: <nil>", "mkdir: no space left on device", "fsync: <nil>",
	"unlink: <nil>", "while the file is open 0: no space left on device", "close: <nil>",
	"after its close 4096: <nil>", "after its close 4096: <nil>", "after its close 0: no space left on device",
	"truncate: <nil>", "mkdir: <nil>",
}

func TestFullDisk(t *testing.T) {
	d := newHost(t).Boot(nil)
	freeBytes := func() int64 {
		var stat unix.Statfs_t
		require.NoError(t, unix.Statfs(d.Dir(), &stat))
		return int64(stat.Bavail) * int64(stat.Bsize)
	}
	require.Equal(t, onAFullDisk, callsOnAFullDisk(t, d.Dir(), func() {
		require.EqualValues(t, 6*page, d.Used())
		d.SetCapacity(7 * page)
		require.EqualValues(t, page, freeBytes())
		d.SetCapacity(6 * page)
	}))
	require.Zero(t, freeBytes())
	require.Equal(t, "log", d.TakeRefused()[0].Path)
	require.Empty(t, d.TakeRefused())
	d.SetCapacity(0)
	require.NoError(t, os.WriteFile(filepath.Join(d.Dir(), "more"), make([]byte, page), 0o600))
}

func TestFullExt4AnswersAlike(t *testing.T) {
	suite.Integration(t)
	v, dir := mounted(t, Ext4)
	require.Equal(t, onAFullDisk, callsOnAFullDisk(t, dir, func() {
		require.NoError(t, v.Sync())
		other, err := os.Create(filepath.Join(dir, "other"))
		require.NoError(t, err)
		defer other.Close()
		require.ErrorIs(t, unix.Fallocate(int(other.Fd()), 0, 0, imageBytes), unix.ENOSPC)
		for err == nil {
			if _, err = other.Seek(0, io.SeekEnd); err == nil {
				_, err = other.Write(make([]byte, page))
			}
		}
		require.NoError(t, v.Sync())
	}))
}
