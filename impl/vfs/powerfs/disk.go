// Package powerfs mounts disks on which an unmodified broker can lose power.
//
// A Disk is a crashfs disk in memory, mounted with FUSE. Its fault model is that of crashfs: a write is
// durable after fsync of its file, and a create, rename or unlink after fsync of its directory. That is
// all that POSIX promises, and less than common file systems give. An Image is one of those.
//
// A Disk has no special files, extended attributes or RENAME_WHITEOUT; see Disk.Lacking. It sees sync and syncfs only
// in the programs that Start has started. The kernel does not tell it the range of a synchronous write with O_DIRECT or
// RWF_DSYNC, which therefore syncs the whole file. It stores owners and permissions but does not enforce them, a read leaves
// the access time, and a power loss keeps the latest times, owners and permissions.
//
// A State names one outcome of a power loss. A Snapshot yields the files of any such outcome later, so one
// recording of a program gives all its crash states. outcome.go has the model of a power loss, ext4.go the rules by
// which ext4 excludes some outcomes, and journal.go the calls that commit its journal.
//
// A Disk can have a capacity; see space.go.
//
// A Host serves many disks under one mount, each of which starts from a Snapshot.
//
// A Watch records a Disk's calls, and can fail or suspend one. After a failed fsync of a file, its pages count as
// clean, as on Linux: only a later write to a page makes it durable. The names of a directory stay
// unsynced, so a second fsync saves them.
package powerfs

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// label identifies the caller in each call to the simulated disk (package vfs). All operations that
// the broker makes through the FUSE mount use this one label.
const label vfs.Label = "fuse"

// releaseLimit bounds a wait for the release of a closed file, which FUSE reports only later.
const releaseLimit = 250 * time.Millisecond

// ErrUnavailable marks the error of a machine that cannot mount the disk.
var ErrUnavailable = errors.New("a disk that can lose power needs FUSE on Linux")

// Disk is an in-memory file system, mounted with FUSE, that can simulate a power loss.
type Disk struct {
	dir     string
	anyUser bool         // see MountKind
	unmount func() error // nil while it is not mounted
	starter *starter     // nil while it is not mounted, and on a Host
	hosted
	openFiles

	mapped  atomic.Bool // see WasMapped
	lacking atomic.Pointer[string]

	// The lock of watchList guards the remaining fields too, because crashfs is not safe for concurrent use.
	watchList
	disk  *crashfs.Disk
	files vfs.FS
	// While failing is set, each fsync fails and is counted in failed.
	failing bool
	failed  int
	// suspend, if not nil, runs when the current call has taken effect and released the lock.
	suspend func()
	// calls counts the calls so far, and origin is the one that is taking effect.
	calls   int
	origin  *Call
	journal journal
	space
	// attributes holds what crashfs does not keep, by inode number.
	attributes map[uint64]*attributes
}

// attributes are the metadata of a file, a directory or a symbolic link.
type attributes struct {
	id                          uint64
	permissions                 uint32
	accessed, modified, changed time.Time
	target                      string // of a symbolic link; otherwise empty
	fsyncFailed                 bool   // some data may be in the cache only
	owner                       owner
	links                       int
	pages                       pages // those with disk space; the others are holes
	ext4Inode
	// lastPath is the latest path of a file, or the directory of one that never had a name.
	lastPath string
}

type owner struct{ user, group uint32 }

func newAttributes(id uint64) *attributes {
	now := time.Now()
	return &attributes{id: id, permissions: 0o755, accessed: now, modified: now, changed: now, owner: owner{uint32(os.Getuid()), uint32(os.Getgid())}}
}

// attributesOf returns the attributes of what a path names, or nil if it does not exist. The caller
// holds the disk's lock.
func (d *Disk) attributesOf(name string) *attributes {
	id, ok := d.disk.Inode(name)
	if !ok {
		return nil
	}
	if d.attributes[id] == nil {
		d.attributes[id] = newAttributes(id)
	}
	d.attributes[id].lastPath = name
	return d.attributes[id]
}

// mounting is locked during a mount, to keep child processes from starting meanwhile. The FUSE
// library briefly opens a file on the disk without O_CLOEXEC, and a child that inherited the file
// would prevent the unmount.
var mounting sync.RWMutex

// BetweenMounts calls f, which starts a child process, at a time when no disk is being mounted. A child
// started during a mount could inherit an open file on that disk, which would prevent the unmount.
func BetweenMounts(f func() error) error {
	mounting.RLock()
	defer mounting.RUnlock()
	return f()
}

// Start implements Volume. The disk serves the sync and syncfs calls of the program and its descendants. Unless this process
// runs as root, they cannot gain privileges, as through sudo. The caller must use the function Wait in place of cmd.Wait.
func (d *Disk) Start(cmd *exec.Cmd) error {
	if d.starter == nil { // Restore has put the files into a plain directory
		return BetweenMounts(cmd.Start)
	}
	return BetweenMounts(func() error { return d.starter.start(cmd) })
}

// Available reports whether this machine can mount a disk.
var Available = sync.OnceValue(func() bool {
	dir, err := os.MkdirTemp("", "purgelab-probe-")
	if err != nil {
		return false
	}
	defer os.Remove(dir)
	d, err := Mount(dir)
	return err == nil && d.Unmount() == nil
})

// Mount mounts an empty disk on dir, for the current user.
func Mount(dir string) (*Disk, error) { return mountDisk(dir, false) }

func mountDisk(dir string, anyUser bool) (*Disk, error) {
	d := &Disk{dir: dir, anyUser: anyUser, attributes: map[uint64]*attributes{}}
	d.reset(crashfs.New())
	return d, d.mount()
}

// reset begins a boot of the machine with a disk.
func (d *Disk) reset(disk *crashfs.Disk) { d.disk, d.files = disk, disk.FS() }

// Unmount detaches the disk. Its users must have exited.
func (d *Disk) Unmount() error {
	if d.unmount == nil {
		return nil
	}
	if err := d.unmount(); err != nil {
		return err
	}
	d.unmount = nil
	d.releaseStarter()
	return nil
}

// CutPower implements Volume. It does nothing, because an fsync of this disk takes no time.
func (d *Disk) CutPower() error { return nil }

// LosePower implements Volume. If the state is unnamed, half of the calls drop all unsynced changes, and the
// others drop each directory entry, file length and sector with probability one half. The disk is then mounted
// again, which empties the kernel's cache.
func (d *Disk) LosePower(state State, r *rand.Rand) (loss *Loss, err error) {
	if err := d.Unmount(); err != nil {
		return nil, err
	}
	d.mu.Lock()
	before := d.snapshot(nil)
	o, err := before.named(state)
	if state.Rule == Unnamed && r.IntN(2) != 0 {
		o = before.random(r)
	}
	if err == nil {
		o.apply(d.disk)
		loss = before.describe(o)
	}
	d.reset(d.disk)
	d.mu.Unlock()
	return loss, errors.Join(err, d.mount())
}

// FailFsyncs makes the mounted program's fsyncs fail with EIO, or succeed again. It returns how
// many have failed since the previous call. The changes of a failed fsync stay unsynced.
func (d *Disk) FailFsyncs(fail bool) (failed int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	failed, d.failing, d.failed = d.failed, fail, 0
	return failed
}

// WasMapped reports whether a program has written to a file through a memory mapping. The disk sees such a write
// only when the kernel writes the page back, at the latest when the program ends. Without Host.WriteBack, a Snapshot
// may therefore lack writes that a kill would have kept.
func (d *Disk) WasMapped() bool { return d.mapped.Load() }

// FailingSyncfs is the result of Lacking after a syncfs has succeeded although the disk has failed it.
const FailingSyncfs = "syncfs with an injected error below another seccomp listener"

// Lacking names the latest call that the disk has refused because it does not have it, or returns "".
func (d *Disk) Lacking() string { return *cmp.Or(d.lacking.Load(), new("")) }

// Sync makes every change durable.
func (d *Disk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commitAll()
	return d.syncTree(".")
}

func (d *Disk) syncTree(dir string) error {
	names, err := d.files.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		sync := d.syncFile
		if strings.HasSuffix(name, "/") {
			sync = d.syncTree
		}
		if err := sync(path.Join(dir, name)); err != nil {
			return err
		}
	}
	return d.files.SyncDir(label, dir)
}

func (d *Disk) syncFile(name string) error {
	f, err := d.files.Open(name)
	if err != nil {
		return err
	}
	d.attributesOf(name).delayed = pages{}
	return errors.Join(f.Sync(label), f.Close())
}

// SyncFiles fsyncs the files whose paths selected accepts.
func (d *Disk) SyncFiles(selected func(path string) bool) error {
	paths := slices.DeleteFunc(d.actualPaths(), func(path string) bool { return !selected(shown(d.names, path)) })
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, path := range paths {
		if file := d.attributesOf(path); file != nil { // or else a thread has removed it
			d.synced(&file.ext4Inode, 0, maxOffset, false)
			if err := d.syncFile(path); err != nil {
				return err
			}
		}
	}
	return nil
}
