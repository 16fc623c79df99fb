package powerfs

import (
	"context"
	"path"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"purgelab/impl/vfs/crashfs"
)

// permissionBits selects the part of a mode that chmod sets.
const permissionBits = 0o7777

// touch records a change of the content.
func (a *attributes) touch() {
	a.modified = time.Now()
	a.changed = a.modified
}

// relink records that a call has added or removed some names of the inode, or changed one. a may be nil.
func (a *attributes) relink(added, call int) {
	if a != nil {
		a.links, a.dirtied, a.changed = a.links+added, call, time.Now()
	}
}

// recount derives the link counts and the holes from the files, which a power loss has changed.
func (d *Disk) recount() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range d.attributes {
		a.links = 0
		a.ext4Inode = ext4Inode{filled: a.filled.minus(a.delayed), preallocated: a.preallocated}
	}
	d.disk.WalkContents(func(name string, _ uint64, dir bool, data crashfs.Contents) {
		a := d.attributesOf(name)
		a.links++
		a.pages = pagesOf(data)
		a.filled = a.filled.without(data.Size(), maxOffset).plus(a.pages)
		if dir {
			d.attributesOf(path.Dir(name)).links++
		}
		if dir && name != "." {
			a.links++
		}
	})
}

func (a *attributes) set(in *fuse.SetAttrIn) {
	if mode, ok := in.GetMode(); ok {
		a.permissions = mode & permissionBits
	}
	if user, ok := in.GetUID(); ok {
		a.owner.user = user
	}
	if group, ok := in.GetGID(); ok {
		a.owner.group = group
	}
	if t, ok := in.GetATime(); ok {
		a.accessed = t
	}
	if t, ok := in.GetMTime(); ok {
		a.modified = t
	}
	a.changed = time.Now()
}

func (a *attributes) fill(out *fuse.Attr, kind uint32, size int64) {
	out.Mode, out.Size, out.Nlink = kind|a.permissions, uint64(size), uint32(a.links)
	out.Blksize, out.Blocks = page, uint64(a.pages.count())*page/512
	out.Uid, out.Gid = a.owner.user, a.owner.group
	out.SetTimes(&a.accessed, &a.modified, &a.changed)
}

// Symlink stores a symbolic link as an empty file, so that its name is as durable as any other.
func (n *directory) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	if _, status := n.disk.intercept(Call{Kind: Create, Path: n.join(name)}); status != fs.OK {
		return nil, status
	}
	if _, err := n.disk.files.Create(label, n.join(name)); err != nil {
		return nil, errno(err)
	}
	n.disk.attributesOf(n.join(name)).target = target
	return n.created(ctx, name, 0o777, out)
}

// initialize gives a new file or directory its permissions, and makes the caller its owner.
func (a *attributes) initialize(ctx context.Context, mode uint32, call int) {
	a.permissions, a.resized = mode&permissionBits, call
	if caller, ok := fuse.FromContext(ctx); ok {
		a.owner = owner{caller.Uid, caller.Gid}
	}
}

// created gives a new entry of the directory its attributes, and returns its inode.
func (n *directory) created(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	a := n.disk.attributesOf(n.join(name))
	a.initialize(ctx, mode, n.disk.calls)
	a.links++
	n.touch()
	return n.lookup(ctx, name, out)
}

// changes returns the status of a call that changes the directory's entries, and records its time.
func (n *directory) changes(status syscall.Errno) syscall.Errno {
	if status == fs.OK {
		n.touch()
	}
	return status
}

func (f *file) Readlink(context.Context) ([]byte, syscall.Errno) {
	defer f.lock()()
	return []byte(f.target), fs.OK
}

// kind returns the type bits of the mode of a file or a symbolic link.
func (a *attributes) kind() uint32 {
	if a.target != "" {
		return fuse.S_IFLNK
	}
	return fuse.S_IFREG
}
