package powerfs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"purgelab/impl/vfs/crashfs"
)

// A store to a mapping reaches the disk only when the kernel writes its page back, but it survives a kill at once. This
// file makes the kernel write such pages back. The calls that wait for FUSE's write-back differ between kernels.

// writeBackFlags marks the handles of writeBack, whose fsync makes nothing durable. No program opens a file that way.
const writeBackFlags = unix.O_RDONLY | unix.O_APPEND | unix.O_SYNC | unix.O_NONBLOCK

var errMappingsLost = errors.New("the program stores to a mapping, and this kernel has no call that waits until such a page reaches a FUSE disk")

// writeBackCalls lists the calls that may pass on a file's changed pages. The first takes no lock that a suspended write holds.
var writeBackCalls = []func(fd int) error{
	func(fd int) error { return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) },
	unix.Fdatasync,
}

// chooseWriteBack sets passOn to the first call that works on this kernel.
func (h *Host) chooseWriteBack() {
	mounting.Lock() // a child would inherit the mapped file
	defer mounting.Unlock()
	defer h.root.mapped.Store(false)
	for _, h.passOn = range writeBackCalls {
		if h.keepsMappedStores() {
			return
		}
	}
	h.passOn = nil
}

// keepsMappedStores stores to a mapping several times, and reports whether each store is on the disk after WriteBack.
func (h *Host) keepsMappedStores() bool {
	const stores = 8
	d := h.Boot(nil)
	defer h.Remove(d)
	fd, err := unix.Open(filepath.Join(d.dir, "mapped"), unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if _, err := unix.Pwrite(fd, make([]byte, page), 0); err != nil { // so that no page fault has to read it
		return false
	}
	mapping, err := unix.Mmap(fd, 0, page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer unix.Munmap(mapping)
	defer unix.Fdatasync(fd) // an unmap that writes a page back would block the threads that serve it
	for range stores {
		// The kernel makes the store, because Go cannot preempt a goroutine that waits in a page fault.
		if _, err := unix.Getrandom(mapping[:16], 0); err != nil || h.WriteBack() != nil {
			return false
		}
		stored := false
		d.Snapshot().disk.WalkContents(func(_ string, _ uint64, dir bool, data crashfs.Contents) {
			stored = !dir && slices.Equal(data.Range(0, 16), mapping[:16])
		})
		if !stored {
			return false
		}
	}
	return true
}

// writeBack passes on the changed pages of those files that a program may have mapped, and that wanted accepts.
func (h *Host) writeBack(d *Disk, wanted func(path string) bool) error {
	if h.passOn == nil {
		if h.WasMapped() {
			return errMappingsLost
		}
		return nil
	}
	return d.passOnMapped(h.passOn, wanted)
}

func (d *Disk) passOnMapped(passOn func(fd int) error, wanted func(path string) bool) error {
	for _, name := range slices.DeleteFunc(d.mappablePaths(), func(name string) bool { return !wanted(name) }) {
		path := filepath.Join(d.dir, name)
		fd, err := unix.Open(path, writeBackFlags|unix.O_CLOEXEC, 0)
		if errors.Is(err, unix.ENOENT) { // a thread has removed it
			continue
		} else if err != nil {
			return &os.PathError{Op: "open", Path: path, Err: err}
		}
		if err := errors.Join(passOn(fd), unix.Close(fd)); err != nil {
			return &os.PathError{Op: "write back", Path: path, Err: err}
		}
	}
	return nil
}

func (d *Disk) mappablePaths() (paths []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.mappable {
		if path := f.call(Write).Path; path != deleted {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
