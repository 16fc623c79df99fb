package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/osfs"
)

// lockFile keeps a second process, or a second node of this one, out of a directory. The
// operating system releases the lock when the process ends.
const lockFile = "lock"

// ErrSyncFailed means that an fsync failed during the machine's current boot. The page cache
// may hold data that the disk does not, so the directory must not be used before a reboot.
var ErrSyncFailed = errors.New("an fsync has failed since the machine booted")

// Disk is a locked directory that cannot be reused after a failed fsync until the machine reboots
// (docs/purge.md). After such a failure, Close creates the empty file sync-failed-<boot ID>, and
// OpenDisk refuses the directory while the machine has that boot ID. The file needs no fsync: only a
// reboot can lose it, and a reboot also clears the unreliable page cache.
type Disk struct {
	vfs.FS
	lock       *os.File
	flag       string
	syncFailed atomic.Bool

	mu    sync.Mutex
	files map[*diskFile]struct{} // open files
}

// OpenDisk creates root if its parent exists, and locks it. boot is the ID of the machine's
// boot. wrap, if not nil, wraps the real file system.
func OpenDisk(root string, boot uint64, wrap func(vfs.FS) vfs.FS) (*Disk, error) {
	if err := makeDir(root); err != nil {
		return nil, err
	}
	fs, err := osfs.New(root)
	if err != nil {
		return nil, err
	}
	fs = prefillFS{fs}
	if wrap != nil {
		fs = wrap(fs)
	}
	d := &Disk{FS: fs, flag: filepath.Join(root, fmt.Sprintf("sync-failed-%x", boot)), files: map[*diskFile]struct{}{}}
	if d.lock, err = os.OpenFile(filepath.Join(root, lockFile), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(d.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("the data directory is in use by another replica: lock %s: %w", d.lock.Name(), err)
	} else if _, err = os.Stat(d.flag); err == nil {
		err = d.rebootNeeded()
	} else if errors.Is(err, os.ErrNotExist) {
		return d, nil
	}
	return nil, errors.Join(err, d.lock.Close())
}

func (d *Disk) rebootNeeded() error {
	return fmt.Errorf("%w: reboot, or unmount and mount the file system and then remove %s", ErrSyncFailed, d.flag)
}

// Close closes the files that are still open, without writing to them, and unlocks the directory.
// cause is the error that stopped the disk's user, or nil. The returned error includes cause, and
// matches ErrSyncFailed if the directory must not be used again before a reboot.
func (d *Disk) Close(cause error) error {
	if cause != nil && d.syncFailed.Load() {
		cause = errors.Join(cause, d.rebootNeeded(), os.WriteFile(d.flag, nil, 0o600))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for f := range d.files {
		_ = f.File.Close() // nothing depends on its unsynced data
	}
	clear(d.files)
	return errors.Join(cause, d.lock.Close())
}

// Create implements vfs.FS.
func (d *Disk) Create(label vfs.Label, path string) (vfs.File, error) {
	return d.track(d.FS.Create(label, path))
}

// Open implements vfs.FS.
func (d *Disk) Open(path string) (vfs.File, error) { return d.track(d.FS.Open(path)) }

// SyncDir implements vfs.FS.
func (d *Disk) SyncDir(label vfs.Label, path string) error {
	return d.synced(d.FS.SyncDir(label, path))
}

func (d *Disk) synced(err error) error {
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		d.syncFailed.Store(true)
	}
	return err
}

func (d *Disk) track(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	file := &diskFile{f, d}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[file] = struct{}{}
	return file, nil
}

type diskFile struct {
	vfs.File
	disk *Disk
}

func (f *diskFile) Sync(label vfs.Label) error { return f.disk.synced(f.File.Sync(label)) }

func (f *diskFile) Close() error {
	f.disk.mu.Lock()
	delete(f.disk.files, f)
	f.disk.mu.Unlock()
	return f.File.Close()
}

// makeDir creates the directory root and fsyncs its parent. It does the fsync even if root
// exists, because an earlier call may have crashed between the two steps. If root exists and the
// parent is unreadable, it skips the fsync and assumes that someone else created root.
func makeDir(root string) error {
	err := os.Mkdir(root, 0o700)
	existed := errors.Is(err, os.ErrExist)
	if err != nil && !existed {
		return err
	}
	if _, err := os.Stat(filepath.Join(root, lockFile)); err == nil {
		return nil // the lock file exists only once the parent has been fsynced
	}
	parent, err := osfs.New(filepath.Dir(filepath.Clean(root)))
	if err == nil {
		err = parent.SyncDir("node.mkdir.dirsync", ".")
	}
	if existed && errors.Is(err, os.ErrPermission) {
		return nil
	}
	return err
}
