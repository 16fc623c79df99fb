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

	"purgelab/impl/vfs/crashfs"
	"purgelab/linearizability/suite"
)

// The tests of this file compare the Disk with ext4.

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
	if len(c.fds) > 0 && c.IntN(2) == 0 {
		i := c.IntN(len(c.fds))
		return fmt.Sprint("descriptor ", i, ": ", c.callOn(c.fds[i]))
	}
	files, dirs := []string{"a", "b", "c", "d/a", "d/b", "e/a"}, []string{"d", "e", "d/e"}
	a, b, dir := pick(c, files...), pick(c, files...), pick(c, dirs...)
	switch c.IntN(12) {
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
	kinds, s := 10, unix.Stat_t{}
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
	}
	aged := unix.Futimes(fd, longAgo) // the write then changes the inode, however coarse the kernel's clock is
	written, err := unix.Pwrite(fd, bytes.Repeat([]byte{byte(1 + c.IntN(255))}, int(n)), from)
	return fmt.Sprintln("write", from, written, aged, err)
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

func TestDiskAgreesWithExt4(t *testing.T) {
	ours, ourDir := mounted(t, FUSE)
	ext4, ext4Dir := mounted(t, Ext4)
	d, seeds, compared := ours.(*Disk), uint64(300), 0
	if !suite.Exhaustive() {
		seeds = 10
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			begin := func(v Volume, dir string) *caller {
				c := &caller{Rand: rand.New(rand.NewPCG(seed, 0)), root: filepath.Join(dir, "top")}
				require.NoError(t, errors.Join(empty(dir), os.MkdirAll(c.at("d"), 0o755), v.Sync()))
				return c
			}
			require.NoError(t, d.Restore(nil, true))
			a, b, calls := begin(ext4, ext4Dir), begin(d, ourDir), ""
			func() {
				defer a.close()
				defer b.close()
				for range 20 + seed*7%60 {
					want := a.call()
					calls += want
					require.Equal(t, want, b.call(), calls)
					require.Equal(t, a.state(t), b.state(t), calls)
				}
				require.NoError(t, ext4.CutPower())
			}()
			losePower(t, ext4)
			_, snapshot := d.Watch(Trap{Records: true}).Close()
			compared += requireDurable(t, snapshot, ext4Dir, calls)
		})
	}
	t.Logf("%d durable bytes compared", compared)
}

// requireDurable checks that a directory has every name, removal and byte that a snapshot calls durable, or
// committed to ext4's journal. It returns the number of those bytes.
func requireDurable(t *testing.T, s *Snapshot, dir, calls string) (compared int) {
	open := map[uint64][]crashfs.Unsynced{}
	for _, u := range s.disk.Unsynced() {
		if !u.Names() || u.Origin.(*Call).number >= s.journaled {
			open[u.Inode] = append(open[u.Inode], u)
		}
	}
	isOpen := func(name string) bool {
		for ; name != "."; name = filepath.Dir(name) {
			parent, _ := s.disk.Inode(filepath.Dir(name))
			if base := filepath.Base(name); slices.ContainsFunc(open[parent], func(u crashfs.Unsynced) bool { return u.From == base || u.To == base }) {
				return true
			}
		}
		return false
	}
	require.NoError(t, filepath.WalkDir(dir, func(name string, _ os.DirEntry, err error) error {
		name, _ = filepath.Rel(dir, name)
		_, exists := s.disk.Inode(name)
		require.True(t, exists || isOpen(name), "%s is back after\n%s", name, calls)
		return err
	}))
	files, _, err := s.After(State{Rule: KeepJournaled})
	require.NoError(t, err)
	plain, _, err := s.After(State{Rule: KeepNone})
	require.NoError(t, err)
	for _, f := range slices.Concat(files, plain) {
		if id, _ := s.disk.Inode(f.Path); id != f.id || isOpen(f.Path) {
			continue
		}
		info, err := os.Lstat(filepath.Join(dir, f.Path))
		if require.NoError(t, err, calls); !info.Mode().IsRegular() {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, f.Path))
		if require.NoError(t, err); open[f.id] == nil {
			require.Equal(t, len(f.data), len(data), "the length of %s after\n%s", f.Path, calls)
		}
		for i, want := range f.data {
			if slices.ContainsFunc(open[f.id], func(u crashfs.Unsynced) bool {
				return min(u.Offset, u.Length) <= int64(i) && (u.End == 0 || int64(i) < u.End)
			}) {
				continue
			}
			if compared++; i >= len(data) || data[i] != want {
				t.Fatalf("ext4 has lost byte %d of %s after\n%s", i, f.Path, calls)
			}
		}
	}
	return compared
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
		return strings.ReplaceAll(string(files[1].data), "\x00", "")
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
