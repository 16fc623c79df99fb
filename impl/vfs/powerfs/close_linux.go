package powerfs

import (
	"context"
	"slices"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
)

// ext4 starts to write a truncated file back when it releases an open file, which happens at the last close of its
// descriptors. FUSE reports every close, and does not say which is the last. It reports the release too, but does not
// wait for the answer, so a later call could overtake it. The disk therefore waits for the release after such a close.
// That wait takes all of releaseLimit only after the close of a duplicated or an inherited descriptor.

// openFiles holds the handles of a Disk that the kernel has not released. The disk's lock guards it.
type openFiles struct {
	// mappable holds the file of each handle through which a program may store to a mapping.
	mappable map[*handle]*file
	// awaited holds the closes that may be the last.
	awaited []awaitedClose
}

type awaitedClose struct {
	handle   *handle
	ended    chan struct{}
	deadline time.Time
}

func (f *file) newHandle(flags uint32) *handle {
	h := &handle{flags: flags}
	if f.disk.handles == nil {
		f.disk.handles = map[*attributes]int{}
	}
	f.disk.handles[f.attributes]++
	if flags&syscall.O_ACCMODE == syscall.O_RDWR {
		if f.disk.mappable == nil {
			f.disk.mappable = map[*handle]*file{}
		}
		f.disk.mappable[h] = f
	}
	return h
}

// Flush is the close of one descriptor.
func (f *file) Flush(_ context.Context, open fs.FileHandle) syscall.Errno {
	defer f.lock()()
	h := open.(*handle)
	f.disk.endClose(h)
	f.disk.awaitCloses()
	status := f.read(Close)
	if f.flushOnClose {
		h.closing = true
		f.disk.awaited = append(f.disk.awaited, awaitedClose{h, make(chan struct{}), time.Now().Add(releaseLimit)})
	}
	return status
}

// Release follows the last close of a handle.
func (f *file) Release(_ context.Context, open fs.FileHandle) syscall.Errno {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	h := open.(*handle)
	if h.closing && f.flushOnClose {
		f.flushOnClose = false
		if f.delayed.count() > 0 {
			f.flush(f.disk.nextCall())
		}
	}
	f.disk.endClose(h)
	delete(f.disk.mappable, h)
	f.disk.handles[f.attributes]--
	if f.disk.handles[f.attributes] <= 0 {
		delete(f.disk.handles, f.attributes)
	}
	return fs.OK
}

// endClose records that a handle has been released, or is still in use.
func (d *Disk) endClose(h *handle) {
	h.closing = false
	d.stopAwaiting(h)
}

func (d *Disk) stopAwaiting(h *handle) {
	if i := slices.IndexFunc(d.awaited, func(c awaitedClose) bool { return c.handle == h }); i >= 0 {
		close(d.awaited[i].ended)
		d.awaited = slices.Delete(d.awaited, i, i+1)
	}
}

// awaitCloses returns when the disk knows of each close whether it was the last. The caller holds the disk's lock,
// which awaitCloses releases while it waits.
func (d *Disk) awaitCloses() {
	for len(d.awaited) > 0 {
		c := d.awaited[0]
		d.mu.Unlock()
		select {
		case <-c.ended:
		case <-time.After(time.Until(c.deadline)):
		}
		d.mu.Lock()
		if len(d.awaited) > 0 && d.awaited[0] == c {
			d.stopAwaiting(c.handle)
		}
	}
}
