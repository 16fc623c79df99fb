package powerfs

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// hosted is the part of a Disk that places it on a Host. It is zero for a disk with a mount of its own.
type hosted struct {
	boot uint64    // the number of the disk on its host
	top  *fs.Inode // its directory
}

func (h *Host) mount() error {
	h.root.top = &fs.Inode{}
	return h.root.serve(h.root.top)
}

func (h *Host) attach(d *Disk) {
	top := &directory{inode{disk: d, attributes: d.attributesOf(".")}}
	d.hosted = hosted{h.boots, h.root.top.NewPersistentInode(context.Background(), top, fs.StableAttr{Mode: fuse.S_IFDIR})}
	h.root.top.AddChild(filepath.Base(d.dir), d.top, false)
}

func (h *Host) detach(d *Disk) {
	name := filepath.Base(d.dir)
	h.root.top.RmChild(name)
	d.top.ForgetPersistent()
	_ = h.root.top.NotifyEntry(name) // fails if the kernel has never looked the name up
}

func (h *Host) writeBack() error {
	fd, err := unix.Open(h.root.dir, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: h.root.dir, Err: err}
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(fd)), unix.Close(fd))
}

// unmount detaches the mount at once. The kernel ends the server when the last file is closed.
func (h *Host) unmount() error {
	err := unix.Unmount(h.root.dir, unix.MNT_DETACH)
	if errors.Is(err, unix.EPERM) { // fusermount3 has mounted it
		if exec.Command("fusermount3", "-u", "-z", h.root.dir).Run() != nil {
			return h.root.Unmount()
		}
		return nil
	}
	return os.NewSyscallError("unmount "+h.root.dir, err)
}

// topDirectory returns the root directory of the inode's disk.
func (n *inode) topDirectory() *fs.Inode {
	if n.disk.top != nil {
		return n.disk.top
	}
	return n.Root()
}

// number returns an inode number that no other disk of the host has. The JVM tells locked files apart by it.
func (d *Disk) number(inode uint64) uint64 { return d.boot<<32 | inode }
