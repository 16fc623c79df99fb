package powerfs

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"purgelab/impl/vfs/crashfs"
)

// hosted is the part of a Disk that places it on a Host. It is zero for a disk with a mount of its own.
type hosted struct {
	boot uint64    // the number of the disk on its host
	top  *fs.Inode // its directory
}

func (h *Host) mount() error {
	h.root.reset(crashfs.New())
	root := &parent{disk: h.root}
	h.root.top = root.EmbeddedInode()
	return h.root.serve(root, h.allDisks)
}

// parent is a directory above a disk of a Host. A log may fsync it, to make the name of its own directory durable.
type parent struct {
	fs.Inode
	disk *Disk
}

var _ fs.NodeFsyncer = (*parent)(nil)

func (p *parent) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	p.disk.mu.Lock()
	defer p.disk.endCall()
	_, status := p.disk.intercept(Call{Kind: Fsync, Path: ".."})
	if status == fs.OK {
		p.disk.commitAll()
	}
	return status
}

func (h *Host) attach(d *Disk) {
	add := func(to *fs.Inode, path string, dir fs.InodeEmbedder) *fs.Inode {
		child := to.NewPersistentInode(context.Background(), dir, fs.StableAttr{Mode: fuse.S_IFDIR})
		to.AddChild(filepath.Base(path), child, false)
		return child
	}
	above := add(h.root.top, filepath.Dir(d.dir), &parent{disk: d})
	d.hosted = hosted{h.boots, add(above, d.dir, &directory{inode{disk: d, attributes: d.attributesOf(".")}})}
}

func (h *Host) detach(d *Disk) {
	name := filepath.Base(filepath.Dir(d.dir))
	above := h.root.top.GetChild(name)
	if above == nil {
		return
	}
	h.root.top.RmChild(name)
	above.RmChild(filepath.Base(d.dir))
	above.ForgetPersistent()
	d.top.ForgetPersistent()
	_ = h.root.top.NotifyEntry(name) // fails if the kernel has never looked the name up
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

// openOptions spares a disk of a Host the requests that only a trap with Reads needs. It reports a reader's
// close, because that ends ext4's flush of a truncated file, but not that of writeBack, which the program has not made.
func (d *Disk) openOptions(flags uint32) uint32 {
	switch {
	case flags&writeBackFlags == writeBackFlags:
		return fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH
	case d.top == nil:
		return 0
	}
	return fuse.FOPEN_KEEP_CACHE
}
