package powerfs

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"purgelab/impl/vfs/crashfs"
)

// Host is one mount that serves many disks, each in a directory of its own. A reboot is a new disk in a new
// directory. It needs no remount, the kernel has cached nothing of it, and a thread or a mapping that outlives
// a crash reaches only the old disk. Trap.Reads does not see all reads and closes of these disks.
// A Host is not safe for concurrent use.
type Host struct {
	root  *Disk // has the mount, and no files
	boots uint64
	// mu guards disks, which a program's sync reads.
	mu    sync.Mutex
	disks []*Disk
	// passOn makes the kernel pass on the changed pages of an open file, and waits for that. It is nil if this
	// kernel has no call that does so.
	passOn func(fd int) error
}

// MountHost mounts a Host without disks on a new temporary directory.
func MountHost() (*Host, error) {
	dir, err := os.MkdirTemp("", "purgelab-disks-")
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil { // serveSync compares it with the kernel's paths
		return nil, err
	}
	h := &Host{root: &Disk{dir: dir}}
	if err := h.mount(); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	h.chooseWriteBack()
	return h, nil
}

// Close unmounts the host, even if a program still has one of its files open.
func (h *Host) Close() error {
	if err := h.unmount(); err != nil {
		return err
	}
	h.root.releaseStarter()
	return os.Remove(h.root.dir)
}

// Start is Disk.Start for a program that uses the host's disks.
func (h *Host) Start(cmd *exec.Cmd) error { return h.root.Start(cmd) }

func (h *Host) allDisks() []*Disk {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.disks)
}

// Boot adds a disk that continues from a snapshot, with its unsynced changes. The disk is empty if from is nil.
func (h *Host) Boot(from *Snapshot) *Disk {
	h.boots++
	d := &Disk{dir: filepath.Join(h.root.dir, strconv.FormatUint(h.boots, 10), "data"), attributes: map[uint64]*attributes{}}
	if from == nil {
		from = &Snapshot{disk: crashfs.New(), lostPower: true}
	}
	d.reset(from.disk.Snapshot(nil))
	d.calls, d.journal, d.names = from.calls, from.journal, h.root.names
	for inode, a := range from.attributes {
		d.attributes[inode] = &a
	}
	if from.lostPower {
		d.recount()
	}
	h.attach(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks = append(h.disks, d)
	return d
}

// Remove frees a disk of the host.
func (h *Host) Remove(d *Disk) {
	h.mu.Lock()
	h.disks = slices.DeleteFunc(h.disks, func(other *Disk) bool { return other == d })
	h.mu.Unlock()
	h.detach(d)
}

// WriteBack makes the kernel pass on the pages that programs have changed through a mapping, so that a Snapshot
// has them. It makes nothing durable.
//
// MountHost tests that the kernel does so. If it does not, WriteBack fails once a program has used a mapping.
func (h *Host) WriteBack() (err error) {
	for _, d := range h.allDisks() {
		err = errors.Join(err, h.writeBack(d, func(string) bool { return true }))
	}
	return err
}

// WriteBackDuring is WriteBack for one disk, while a call on it is suspended. The kernel writes no page of a file that
// is being truncated, so that file is left out.
func (h *Host) WriteBackDuring(d *Disk, c Call) error {
	return h.writeBack(d, func(path string) bool { return c.Kind != Truncate || path != c.actual() })
}

// WasMapped is Disk.WasMapped for all disks that the host has had.
func (h *Host) WasMapped() bool { return h.root.WasMapped() }

// Lacking is Disk.Lacking for the calls that the mount refuses before they reach a disk.
func (h *Host) Lacking() string { return h.root.Lacking() }

// Dir returns the directory of the disk's files.
func (d *Disk) Dir() string { return d.dir }
