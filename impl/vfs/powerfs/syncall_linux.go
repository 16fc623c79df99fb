package powerfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"purgelab/impl/vfs/crashfs"
)

// syncAll serves a sync or a syncfs. It is an fsync of every file and directory, which fails only if canFail is set.
func (d *Disk) syncAll(canFail bool) syscall.Errno {
	if err := d.passOnMapped(unix.Fdatasync, func(string) bool { return true }); err != nil {
		d.lacks("sync or syncfs with a mapped file: " + err.Error())
	}
	d.mu.Lock()
	defer d.endCall()
	c := Call{Kind: Fsync, Path: AllFiles}
	if !canFail {
		c.Impossible = EIO
	} else if d.failing {
		d.failed++
		return syscall.EIO
	}
	_, status := d.intercept(c)
	if status == 0 {
		d.commitAll()
		return errno(d.syncTree("."))
	}
	if w := d.watchOf(c); w != nil && w.trap.Kill == nil {
		d.markAllClean()
	}
	return status
}

// markAllClean is file.markClean for each file with unsynced data.
func (d *Disk) markAllClean() {
	dirty := map[uint64]bool{}
	for _, u := range d.disk.Unsynced() {
		dirty[u.Inode] = true
	}
	d.disk.WalkContents(func(name string, inode uint64, dir bool, _ crashfs.Contents) {
		if dir || !dirty[inode] {
			return
		}
		if content, err := d.files.Open(name); err == nil {
			d.attributesOf(name).fsyncFailed = true
			crashfs.ForgetData(content)
		}
	})
}

// serveSync answers a call of a program that Start has started. The program's machine has no other disk that loses power,
// so a syncfs of any descriptor counts. One that lies on a disk of a Host selects that disk.
func serveSync(call syncCall, disks []*Disk) (status syscall.Errno) {
	var opened string
	if call.syncfs {
		descriptors := fmt.Sprintf("/proc/%d/fd/", call.thread)
		var err error
		opened, err = os.Readlink(fmt.Sprint(descriptors, call.fd))
		if _, hidden := os.Stat(descriptors); errors.Is(err, os.ErrNotExist) && hidden == nil {
			return syscall.EBADF
		}
	}
	if i := slices.IndexFunc(disks, func(d *Disk) bool { return strings.HasPrefix(opened+"/", filepath.Dir(d.dir)+"/") }); i >= 0 {
		disks = disks[i : i+1]
	}
	for _, d := range disks {
		status = max(status, d.syncAll(call.syncfs))
	}
	return status
}
