package powerfs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stretchr/testify/require"
)

// fileBytes bounds the files. Beyond four extents, ext4 would count a block of its own as part of a file.
const fileBytes = 4 * page

var longAgo = []unix.Timeval{{Sec: 1000}, {Sec: 1000}}

// caller makes random calls in a directory. Two callers with equal generators and results make the same calls.
type caller struct {
	*rand.Rand
	root string
	fds  []int
}

func pick[T any](c *caller, choices ...T) T { return choices[c.IntN(len(choices))] }

func (c *caller) at(name string) string { return filepath.Join(c.root, name) }

func (c *caller) offset() int64 {
	return pick(c, c.Int64N(fileBytes), c.Int64N(fileBytes/page)*page)
}

// call makes one call, and describes it with its result.
func (c *caller) call() string {
	if len(c.fds) > 0 && c.IntN(3) != 0 {
		i := c.IntN(len(c.fds))
		if fd := c.fds[i]; c.IntN(10) == 0 {
			c.fds = slices.Delete(c.fds, i, i+1)
			return fmt.Sprintln("close descriptor", i, unix.Close(fd))
		}
		if c.IntN(12) == 0 {
			fd, err := unix.FcntlInt(uintptr(c.fds[i]), unix.F_DUPFD_CLOEXEC, 0)
			if err == nil {
				c.fds = append(c.fds, fd)
			}
			return fmt.Sprintln("dup descriptor", i, err)
		}
		return fmt.Sprint("descriptor ", i, ": ", c.callOn(c.fds[i]))
	}
	files, dirs := []string{"a", "b", "c", "d/a", "d/b", "e/a"}, []string{"d", "e", "d/e"}
	a, b, dir := pick(c, files...), pick(c, files...), pick(c, dirs...)
	switch c.IntN(15) {
	case 0:
		return fmt.Sprintln("mkdir", dir, unix.Mkdir(c.at(dir), 0o750))
	case 1:
		return fmt.Sprintln("rmdir", dir, unix.Rmdir(c.at(dir)))
	case 2:
		return fmt.Sprintln("link", a, b, unix.Link(c.at(a), c.at(b)))
	case 3:
		return fmt.Sprintln("unlink", a, unix.Unlink(c.at(a)))
	case 4:
		a, b = dir, pick(c, dirs...)
		fallthrough
	case 5, 6:
		flags := pick[uint](c, 0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE)
		return fmt.Sprintln("rename", a, b, flags, unix.Renameat2(unix.AT_FDCWD, c.at(a), unix.AT_FDCWD, c.at(b), flags))
	case 7:
		return c.open(pick(c, dir, "."), unix.O_DIRECTORY)
	case 8:
		return fmt.Sprintln("symlink", unix.Symlink("a", c.at("c")))
	case 9:
		data := c.data(c.offset())
		return fmt.Sprintln("replace", a, len(data), errors.Unwrap(os.WriteFile(c.at("new"), data, 0o640)), unix.Rename(c.at("new"), c.at(a)))
	case 10:
		data := c.data(c.offset())
		return fmt.Sprintln("rewrite", a, len(data), errors.Unwrap(os.WriteFile(c.at(a), data, 0o640)))
	case 11:
		from := c.Int64N(fileBytes/page) * page
		return fmt.Sprintln("direct write", a, from, writeDirect(c.at(a), c.data(page), from))
	}
	return c.open(a, unix.O_RDWR|unix.O_CREAT|pick(c, 0, 0, unix.O_EXCL, unix.O_TRUNC, unix.O_DSYNC, unix.O_SYNC))
}

func (c *caller) open(name string, flags int) string {
	fd, err := unix.Open(c.at(name), flags|unix.O_CLOEXEC, 0o640)
	if err == nil {
		c.fds = append(c.fds, fd)
	}
	return fmt.Sprintf("open %s %#o: %v, %d descriptors\n", name, flags, err, len(c.fds))
}

func (c *caller) callOn(fd int) string {
	from := c.offset()
	n := min(max(c.offset(), 1), fileBytes-from)
	kinds, s := 12, unix.Stat_t{}
	if unix.Fstat(fd, &s) == nil && s.Mode&unix.S_IFMT == unix.S_IFDIR {
		kinds = 4
	}
	switch c.IntN(kinds) {
	case 0:
		return fmt.Sprintln("fsync", unix.Fsync(fd))
	case 1:
		return fmt.Sprintln("fdatasync", unix.Fdatasync(fd))
	case 2:
		return fmt.Sprintln("truncate", from, unix.Ftruncate(fd, from))
	case 3:
		return fmt.Sprintln("chmod and utimes", unix.Fchmod(fd, pick[uint32](c, 0o700, 0o755)), unix.Futimes(fd, longAgo))
	case 4, 5:
		const keep = unix.FALLOC_FL_KEEP_SIZE
		mode := pick[uint32](c, 0, keep, keep|unix.FALLOC_FL_PUNCH_HOLE, keep|unix.FALLOC_FL_PUNCH_HOLE, unix.FALLOC_FL_ZERO_RANGE)
		if size, _ := unix.Seek(fd, 0, unix.SEEK_END); mode&unix.FALLOC_FL_PUNCH_HOLE != 0 {
			n = min(n, size-from-1) // how much a hole at the end frees is up to the kernel
		}
		return fmt.Sprintln("fallocate", mode, from, n, unix.Fallocate(fd, mode, from, n))
	case 6, 7, 8: // an append
		from = s.Size
		n = min(pick(c, n, 1+n%100), fileBytes-from)
	}
	written, err := unix.Pwrite(fd, c.data(n), from)
	return fmt.Sprintln("write", from, written, err)
}

func (c *caller) data(n int64) []byte { return bytes.Repeat([]byte{byte(1 + c.IntN(255))}, int(n)) }

// background does something that the kernel or another program may do at any time: it commits the journal, or writes
// some pages of a file back. A Disk never learns of those.
func (c *caller) background(r *rand.Rand) string {
	text := ""
	if len(c.fds) > 0 && r.IntN(3) != 0 {
		i, from, n := r.IntN(len(c.fds)), r.Int64N(fileBytes/page)*page, r.Int64N(3)*page
		flags := []int{unix.SYNC_FILE_RANGE_WRITE, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT}[r.IntN(2)]
		text = fmt.Sprintln("(write back descriptor", i, from, n, flags, unix.SyncFileRange(c.fds[i], from, n, flags), ")")
	}
	if text == "" || r.IntN(2) == 0 {
		text += fmt.Sprintln("(commit", fsyncPath(filepath.Dir(c.root)), ")")
	}
	return text
}

func writeDirect(path string, data []byte, offset int64) error {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CREAT|unix.O_DIRECT|unix.O_CLOEXEC, 0o640)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	buffer, err := unix.Mmap(-1, 0, len(data), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned
	if err != nil {
		return err
	}
	copy(buffer, data)
	_, err = unix.Pwrite(fd, buffer, offset)
	return errors.Join(err, unix.Munmap(buffer))
}

func TestDirectWriteMustBeAligned(t *testing.T) {
	for _, kind := range []string{FUSE, Ext4} {
		_, dir := mounted(t, kind)
		path := filepath.Join(dir, "f")
		require.NoError(t, writeDirect(path, make([]byte, 512), 512), kind)
		require.ErrorIs(t, writeDirect(path, make([]byte, 100), 0), unix.EINVAL, kind)
		require.ErrorIs(t, writeDirect(path, make([]byte, 512), 100), unix.EINVAL, kind)
	}
}

func fsyncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// state describes every name and every open file.
func (c *caller) state(t *testing.T) (lines []string) {
	inodes := map[uint64]int{}
	describe := func(name string, s *unix.Stat_t) string {
		inodes[s.Ino] = cmp.Or(inodes[s.Ino], len(inodes)+1)
		text := fmt.Sprintf("%s: inode %d, mode %o, %d links, old %t", name, inodes[s.Ino], s.Mode, s.Nlink, s.Mtim.Sec == longAgo[1].Sec)
		if s.Mode&unix.S_IFMT == unix.S_IFDIR { // each file system has its own size of a directory
			return text
		}
		return text + fmt.Sprintf(", %d bytes, %d blocks", s.Size, s.Blocks)
	}
	var s unix.Stat_t
	require.NoError(t, filepath.WalkDir(c.root, func(name string, _ os.DirEntry, err error) error {
		err = errors.Join(err, unix.Lstat(name, &s))
		lines = append(lines, describe(name[len(c.root):], &s))
		return err
	}))
	data := make([]byte, fileBytes)
	for i, fd := range c.fds {
		require.NoError(t, unix.Fstat(fd, &s))
		line := describe(fmt.Sprint("descriptor ", i), &s)
		if n, err := unix.Pread(fd, data, 0); err == nil {
			line += fmt.Sprintf(", checksum %x", crc32.ChecksumIEEE(data[:n]))
			for _, whence := range []int{unix.SEEK_DATA, unix.SEEK_HOLE} {
				line += ", seek " + fmt.Sprint(unix.Seek(fd, 1, whence))
			}
		}
		lines = append(lines, line)
	}
	return lines
}

func (c *caller) close() {
	for _, fd := range c.fds {
		_ = unix.Close(fd) // fails after the power is cut
	}
}

func TestSynchronousWriteSyncsOnlyItsRange(t *testing.T) {
	d, f := openOnDisk(t)
	_, err := f.WriteString("plain")
	require.NoError(t, err)
	synchronous, err := os.OpenFile(f.Name(), os.O_WRONLY|unix.O_DSYNC, 0)
	require.NoError(t, err)
	defer synchronous.Close()
	durable := func() string {
		_, snapshot := d.Watch(Trap{Records: true}).Close()
		files, _, err := snapshot.After(State{Rule: KeepNone})
		require.NoError(t, err)
		return strings.ReplaceAll(string(files[1].data.Bytes()), "\x00", "")
	}
	_, err = synchronous.WriteAt([]byte("header"), page)
	require.NoError(t, err)
	require.Equal(t, "header", durable())
	require.NoError(t, unix.Fdatasync(int(synchronous.Fd())))
	require.Equal(t, "plainheader", durable())
}

func TestCallOnADeletedFileKeepsItsWatch(t *testing.T) {
	d, f := openOnDisk(t)
	require.NoError(t, os.Remove(f.Name()))
	w := d.Watch(Trap{Covers: func(path string) bool { return path == "f" }})
	require.NoError(t, f.Sync())
	calls, _ := w.Close()
	require.Len(t, calls, 1)
	require.Equal(t, deleted, calls[0].Path)
}

func TestLackingCallIsNamed(t *testing.T) {
	d, f := openOnDisk(t)
	require.Empty(t, d.Lacking())
	require.Error(t, unix.Mkfifo(f.Name()+"2", 0o600))
	require.Contains(t, d.Lacking(), "mknod")
	require.ErrorIs(t, unix.Setxattr(f.Name(), "user.start", []byte("1"), 0), unix.EOPNOTSUPP)
	require.Equal(t, "setxattr", d.Lacking())
}
