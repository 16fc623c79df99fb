package powerfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// file is a regular file or a symbolic link of a mounted Disk. It keeps the underlying file open, so it still works
// after an unlink or a rename.
type file struct {
	inode
	content vfs.File
	// flushOnClose is set from a truncation to zero until a handle is released.
	flushOnClose bool
}

// handle is an open file. The disk's lock guards it.
type handle struct {
	flags uint32
	// syncing holds the threads that are within a write with O_DSYNC. The kernel ends such a write with an fsync that
	// does not name the range.
	syncing []uint32
	// closing is set from a close that may flush the file until the handle is released or used again.
	closing bool
}

func (h *handle) direct() bool { return h.flags&syscall.O_DIRECT != 0 }

// thread returns the ID of the calling thread, or 0 for the kernel.
func thread(ctx context.Context) uint32 {
	if caller, ok := fuse.FromContext(ctx); ok {
		return caller.Pid
	}
	return 0
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeSetattrer
	fs.NodeOpener
	fs.NodeFlusher
	fs.NodeReleaser
	fs.NodeReader
	fs.NodeReadlinker
	fs.NodeWriter
	fs.NodeAllocater
	fs.NodeLseeker
	fs.NodeFsyncer
} = (*file)(nil)

func (f *file) stat(out *fuse.Attr) syscall.Errno {
	size, err := f.content.Size()
	f.fill(out, f.kind(), size+int64(len(f.target)))
	return errno(err)
}

func (f *file) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	defer f.lock()()
	return f.stat(&out.Attr)
}

func (f *file) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	defer f.lock()()
	if size, ok := in.GetSize(); ok {
		if _, status := f.disk.intercept(f.call(Truncate)); status != fs.OK {
			return status
		}
		if err := f.truncate(int64(size)); err != nil {
			return errno(err)
		}
	}
	f.set(in)
	f.dirtied = f.disk.nextCall()
	return f.stat(&out.Attr)
}

func (f *file) truncate(size int64) error {
	before, err := f.content.Size()
	if end := min(before, roundUp(size)); err == nil && size < end {
		// The kernel zeroes the rest of the last page, and may write that page before the new length.
		_, err = f.content.WriteAt(label, make([]byte, end-size), size)
	}
	if err != nil {
		return err
	}
	if size <= before {
		f.pages = f.pages.without(size, maxOffset)
		f.emptied(size, maxOffset)
	}
	if size != before {
		f.resized = f.disk.calls
	}
	if size == 0 {
		f.preallocated = false
		f.flushOnClose = true
	}
	f.touch()
	return f.content.Truncate(label, size)
}

func (f *file) Open(_ context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	defer f.lock()()
	if flags&writeBackFlags != writeBackFlags {
		if status := f.read(Open); status != fs.OK {
			return nil, 0, status
		}
	}
	return f.newHandle(flags), f.disk.openOptions(flags), fs.OK
}

func (f *file) Read(_ context.Context, _ fs.FileHandle, buf []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	defer f.lock()()
	if status := f.read(Read); status != fs.OK {
		return nil, status
	}
	n, err := f.content.ReadAt(buf, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return fuse.ReadResultData(buf[:n]), errno(err)
}

func (f *file) Write(ctx context.Context, open fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	defer f.lock()()
	h, c := open.(*handle), f.call(Write)
	c.Bytes, c.WriteBack = len(data), thread(ctx) == 0
	f.disk.endClose(h)
	short, status := f.disk.intercept(c)
	if status != fs.OK {
		return 0, status
	}
	if short {
		data = data[:(len(data)+1)/2]
	}
	end := offset + int64(len(data))
	if fitting := f.disk.fitting(f.attributes, offset, end); !c.WriteBack {
		end = fitting
	} else if fitting < end {
		f.disk.overdrawn = true
	}
	if fits := end - offset; fits < int64(len(data)) {
		if !h.direct() {
			f.disk.origin.Fitted = int(fits)
		}
		f.disk.refuse()
		if fits == 0 || h.direct() {
			return 0, syscall.ENOSPC
		}
		data = data[:fits]
	}
	size, _ := f.content.Size() // the write reports the same error
	f.pages = f.pages.with(offset, end)
	f.wrote(f.disk.origin, offset, end, size)
	f.disk.origin.direct = h.direct() && aligned(offset, len(data)) && !c.WriteBack
	n, err := f.content.WriteAt(label, data, offset)
	if err == nil && f.fsyncFailed {
		err = f.dirtyPages(offset, offset+int64(n))
	}
	f.touch()
	// The kernel sends no fsync for a synchronous write that bypasses its cache. It writes a mapped page back through
	// any handle of the file, whose O_DSYNC does not cover that page.
	if err == nil && h.flags&syscall.O_DSYNC != 0 && !c.WriteBack {
		err = f.syncRange(offset-offset%page, roundUp(end), h.flags&syscall.O_SYNC != syscall.O_SYNC)
		if id := thread(ctx); err == nil && !h.direct() && !slices.Contains(h.syncing, id) {
			h.syncing = append(h.syncing, id)
		}
	}
	return uint32(n), errno(err)
}

// markClean does what Linux does when an fsync fails: the file's dirty pages count as written.
func (f *file) markClean() {
	f.fsyncFailed = true
	crashfs.ForgetData(f.content)
}

// dirtyPages writes the pages that hold a range again. The kernel writes whole pages, so a write
// also saves its neighbours that a failed fsync has left behind.
func (f *file) dirtyPages(from, to int64) error {
	from -= from % page
	pages := make([]byte, (to-from+page-1)/page*page)
	n, err := f.content.ReadAt(pages, from)
	if err == nil || errors.Is(err, io.EOF) {
		_, err = f.content.WriteAt(label, pages[:n], from)
	}
	return err
}

func (f *file) Allocate(_ context.Context, open fs.FileHandle, offset, length uint64, mode uint32) syscall.Errno {
	defer f.lock()()
	if mode&^(unix.FALLOC_FL_KEEP_SIZE|zeroing) != 0 {
		return f.disk.lacks(fmt.Sprintf("fallocate with the mode %#x", mode))
	}
	if _, status := f.disk.intercept(f.call(Allocate)); status != fs.OK {
		return status
	}
	from, to := int64(offset), int64(offset+length)
	if mode&unix.FALLOC_FL_PUNCH_HOLE != 0 {
		return f.allocate(open.(*handle), from, to, mode)
	}
	fits := f.disk.fitting(f.attributes, from, to)
	if fits == to {
		return f.allocate(open.(*handle), from, to, mode)
	}
	f.disk.refuse()
	if fits > from && mode&zeroing == 0 { // ext4 keeps what it has allocated
		f.allocate(open.(*handle), from, fits, mode)
	}
	return syscall.ENOSPC
}

// zeroing has the modes of fallocate that replace data with zeros.
const zeroing = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_ZERO_RANGE

func (f *file) allocate(h *handle, from, to int64, mode uint32) syscall.Errno {
	allocated, filled := f.pages.count(), f.filled.count()
	size, err := f.content.Size()
	if err == nil && mode&zeroing != 0 && from < size {
		_, err = f.content.WriteAt(label, make([]byte, min(to, size)-from), from)
		zeroed := pages{}.with(from, to)
		f.disk.origin.remapped = zeroed.minus(zeroed.without(from, to))
		f.emptied(from, to)
	}
	if err == nil && mode&unix.FALLOC_FL_KEEP_SIZE == 0 && to > size {
		err = f.content.Truncate(label, to)
		f.resized = f.disk.calls
	}
	switch {
	case mode&unix.FALLOC_FL_PUNCH_HOLE == 0:
		f.pages = f.pages.with(from, to)
		f.preallocated = true
	case to >= size && from < size: // ext4 ends the hole with the file's last page
		f.pages = f.pages.without(from, roundUp(size))
	case from < size:
		f.pages = f.pages.without(from, to)
	}
	if f.pages.count() != allocated || f.filled.count() != filled {
		f.resized = f.disk.calls
	}
	if f.resized == f.disk.calls && h.flags&syscall.O_DSYNC != 0 && mode&zeroing == 0 {
		f.disk.commitAll()
	}
	f.allocatedEnds = append(slices.Clip(f.allocatedEnds), to)
	f.stamped = f.disk.calls
	f.touch()
	return errno(err)
}

// Lseek finds the next data or the next hole. The kernel handles the other kinds of seek.
func (f *file) Lseek(_ context.Context, _ fs.FileHandle, offset uint64, whence uint32) (uint64, syscall.Errno) {
	defer f.lock()()
	size, err := f.content.Size()
	if offset >= uint64(size) {
		return 0, syscall.ENXIO
	}
	at := int64(offset)
	for at < size && f.pages.holds(at) != (whence == unix.SEEK_DATA) {
		at = roundUp(at + 1)
	}
	if at >= size && whence == unix.SEEK_DATA {
		return 0, syscall.ENXIO
	}
	return uint64(min(at, size)), errno(err)
}

func (f *file) Fsync(ctx context.Context, open fs.FileHandle, flags uint32) syscall.Errno {
	const dataOnly = 1 // fdatasync
	defer f.lock()()
	if h, ok := open.(*handle); ok {
		if h.flags&writeBackFlags == writeBackFlags {
			return fs.OK
		}
		f.disk.endClose(h)
		if i := slices.Index(h.syncing, thread(ctx)); i >= 0 { // the write has synced its range
			h.syncing = slices.Delete(h.syncing, i, i+1)
			return errno(f.fsync(func(vfs.Label) error { return nil }, func() {}))
		}
	}
	return errno(f.syncRange(0, maxOffset, flags&dataOnly != 0))
}

// syncRange is an fsync of the pages [from, to). If dataOnly is set, it leaves times and link counts behind.
func (f *file) syncRange(from, to int64, dataOnly bool) error {
	return f.fsync(func(vfs.Label) error {
		crashfs.SyncRange(f.content, from, to)
		f.disk.synced(&f.ext4Inode, from, to, dataOnly)
		return nil
	}, f.markClean)
}
