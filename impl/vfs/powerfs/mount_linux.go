package powerfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

func (d *Disk) mount() error {
	d.recount()
	return d.serve(&directory{inode{disk: d, attributes: d.attributesOf(".")}}, func() []*Disk { return []*Disk{d} })
}

// serve mounts a directory. A sync or a syncfs of a program that Start starts then reaches the given disks.
func (d *Disk) serve(top fs.InodeEmbedder, disks func() []*Disk) (err error) {
	if d.starter, err = takeStarter(disks); err != nil {
		return fmt.Errorf("%w, and a seccomp listener for sync and syncfs: %w", ErrUnavailable, err)
	}
	mounting.Lock()
	defer mounting.Unlock()
	// All changes pass through the kernel, so its caches stay valid until the unmount.
	forever := 24 * time.Hour
	options := &fs.Options{
		MountOptions: fuse.MountOptions{
			Name: "purgelab", DirectMount: true, AllowOther: d.anyUser,
			DisabledCapabilities: fuse.CAP_PASSTHROUGH,
			Logger:               log.New(io.Discard, "", 0),
		},
		EntryTimeout: &forever, AttrTimeout: &forever, NullPermissions: true,
	}
	if d.top != nil { // a Host, which never uses the name of a disk again
		options.NegativeTimeout = &forever
	}
	root := fs.NewNodeFS(top, options)
	server, err := fuse.NewServer(rawCalls{root, d}, d.dir, &options.MountOptions)
	if err == nil {
		keepDevicesFromChildren()
		go server.Serve()
		err = server.WaitMount()
	}
	if err != nil {
		d.releaseStarter()
		return fmt.Errorf("%w: access to /dev/fuse, and root or fusermount3 (package fuse3): %w", ErrUnavailable, err)
	}
	d.unmount = func() error {
		// The kernel may release the files of a killed process a moment after its exit.
		deadline := time.Now().Add(10 * time.Second)
		for {
			err := server.Unmount()
			if err == nil || time.Now().After(deadline) {
				return err
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	return nil
}

// keepDevicesFromChildren sets FD_CLOEXEC on /dev/fuse, which the library opens without it. If the probe were killed, a
// node that had inherited the device would keep the mount alive, and every call on it would block forever.
func keepDevicesFromChildren() {
	const descriptors = "/proc/self/fd/"
	entries, _ := os.ReadDir(descriptors) // the disk works without /proc
	for _, e := range entries {
		target, _ := os.Readlink(descriptors + e.Name())
		if fd, err := strconv.Atoi(e.Name()); err == nil && target == "/dev/fuse" {
			syscall.CloseOnExec(fd)
		}
	}
}

// rawCalls handles the requests that concern no particular file.
type rawCalls struct {
	fuse.RawFileSystem
	disk *Disk
}

// GetXAttr tells the kernel to ask no more, which it would do before each write.
func (m rawCalls) GetXAttr(<-chan struct{}, *fuse.InHeader, string, []byte) (uint32, fuse.Status) {
	return 0, fuse.ENOSYS
}

// SetXAttr refuses all attributes. Only those of users hold a program's data.
func (m rawCalls) SetXAttr(_ <-chan struct{}, _ *fuse.SetXAttrIn, name string, _ []byte) fuse.Status {
	if !strings.HasPrefix(name, "user.") {
		return fuse.ENOTSUP
	}
	return fuse.Status(m.disk.lacks("setxattr"))
}

func (m rawCalls) Mknod(<-chan struct{}, *fuse.MknodIn, string, *fuse.EntryOut) fuse.Status {
	return fuse.Status(m.disk.lacks("mknod, or bind for a Unix socket"))
}

// lacks records a call that the disk does not have, and returns its status.
func (d *Disk) lacks(call string) syscall.Errno {
	d.lacking.Store(&call)
	return syscall.EOPNOTSUPP
}

// Writev notices the writes with which the kernel saves a mapped page. Only the raw requests mark those. It
// also refuses an unaligned write with O_DIRECT, as ext4 does.
func (m rawCalls) Writev(cancel <-chan struct{}, in *fuse.WriteIn, data [][]byte) (uint32, fuse.Status) {
	if in.WriteFlags&fuse.WRITE_CACHE != 0 {
		m.disk.mapped.Store(true)
		in.Pid = 0 // the kernel writes, whichever thread has asked for it
	} else if in.Flags&syscall.O_DIRECT != 0 && !aligned(int64(in.Offset), int(in.Size)) {
		return 0, fuse.EINVAL
	}
	return m.RawFileSystem.Writev(cancel, in, data)
}

// aligned reports whether a write consists of whole sectors.
func aligned(offset int64, length int) bool {
	return offset%crashfs.Sector == 0 && length%crashfs.Sector == 0
}

// inode holds the fields and methods common to the files and directories of a mounted Disk.
type inode struct {
	fs.Inode
	disk *Disk
	*attributes
}

// lock locks the disk and returns the function that unlocks it.
func (n *inode) lock() func() {
	n.disk.mu.Lock()
	return n.disk.endCall
}

// deleted is the path of a call on what has no name.
const deleted = "(deleted)"

// call returns a call that concerns the inode.
func (n *inode) call(kind string) Call {
	name := path.Join(".", n.Path(n.topDirectory()))
	if strings.HasPrefix(name, ".go-fuse.") { // the library's random name for what has none
		return Call{Kind: kind, Path: deleted, lastPath: n.lastPath}
	}
	return Call{Kind: kind, Path: name}
}

// read precedes a call that changes nothing, which must fail unless the result is fs.OK. The caller holds the disk's lock.
func (n *inode) read(kind string) syscall.Errno {
	if len(n.disk.watches) == 0 {
		return fs.OK
	}
	return n.disk.interceptRead(n.call(kind))
}

// fsync calls the function sync, unless the fsync is to fail. If a trap fails it, fsync calls failed.
// The caller holds the disk's lock.
func (n *inode) fsync(sync func(vfs.Label) error, failed func()) error {
	if n.disk.failing {
		n.disk.failed++
		return syscall.EIO
	}
	c := n.call(Fsync)
	if _, status := n.disk.intercept(c); status != fs.OK {
		if w := n.disk.watchOf(c); w != nil && w.trap.Kill == nil {
			failed()
		}
		return status
	}
	return sync(label)
}

// Statfs reports ample space unless the disk has a capacity, because brokers refuse writes on a full disk.
func (n *inode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	defer n.lock()()
	total, free := uint64(1<<26), uint64(1<<26)
	if d := n.disk; d.capacity > 0 {
		d.awaitUnlinked()
		total, free = uint64(d.capacity/page), uint64(d.freePages())
	}
	*out = fuse.StatfsOut{Blocks: total, Bfree: free, Bavail: free, Bsize: page, Frsize: page, NameLen: 255}
	return fs.OK
}

func errno(err error) syscall.Errno {
	switch {
	case err == nil:
		return fs.OK
	case errors.Is(err, vfs.ErrNotExist):
		return syscall.ENOENT
	case errors.Is(err, vfs.ErrExist):
		return syscall.EEXIST
	}
	return syscall.EIO
}

type directory struct{ inode }

var _ interface {
	fs.NodeStatfser
	fs.NodeGetattrer
	fs.NodeSetattrer
	fs.NodeLookuper
	fs.NodeOpendirer
	fs.NodeReaddirer
	fs.NodeCreater
	fs.NodeTmpfiler
	fs.NodeMkdirer
	fs.NodeLinker
	fs.NodeSymlinker
	fs.NodeUnlinker
	fs.NodeRmdirer
	fs.NodeRenamer
	fs.NodeFsyncer
} = (*directory)(nil)

func (n *directory) join(name string) string { return path.Join(".", n.Path(n.topDirectory()), name) }

func (n *directory) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	defer n.lock()()
	n.fill(&out.Attr, fuse.S_IFDIR, 0)
	return fs.OK
}

func (n *directory) Setattr(_ context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	defer n.lock()()
	n.set(in)
	n.fill(&out.Attr, fuse.S_IFDIR, 0)
	return fs.OK
}

func (n *directory) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	return n.lookup(ctx, name, out)
}

// lookup returns the inode that the kernel already has for a name, or a new one.
func (n *directory) lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child, a := n.GetChild(name), n.disk.attributesOf(n.join(name))
	if _, err := n.disk.files.List(n.join(name)); err == nil {
		a.fill(&out.Attr, fuse.S_IFDIR, 0)
		if child == nil {
			child = n.NewInode(ctx, &directory{inode{disk: n.disk, attributes: a}}, fs.StableAttr{Mode: fuse.S_IFDIR})
		}
		return child, fs.OK
	}
	content, err := n.disk.files.Open(n.join(name))
	if err != nil {
		return nil, errno(err)
	}
	f := &file{inode: inode{disk: n.disk, attributes: a}, content: content}
	if child == nil {
		child = n.NewInode(ctx, f, fs.StableAttr{Mode: a.kind(), Ino: n.disk.number(a.id)}) // hard links share the inode
	}
	return child, f.stat(&out.Attr)
}

func (n *directory) Opendir(context.Context) syscall.Errno {
	defer n.lock()()
	return n.read(Open)
}

func (n *directory) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	defer n.lock()()
	names, err := n.disk.files.List(n.join("."))
	entries := make([]fuse.DirEntry, len(names))
	for i, name := range names {
		if dir, ok := strings.CutSuffix(name, "/"); ok {
			entries[i] = fuse.DirEntry{Name: dir, Mode: fuse.S_IFDIR}
		} else {
			a := n.disk.attributesOf(n.join(name))
			entries[i] = fuse.DirEntry{Name: name, Mode: a.kind(), Ino: n.disk.number(a.id)}
		}
	}
	return fs.NewListDirStream(entries), errno(err)
}

func (n *directory) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	defer n.lock()()
	if _, status := n.disk.intercept(Call{Kind: Create, Path: n.join(name)}); status != fs.OK {
		return nil, nil, 0, status
	}
	if _, err := n.disk.files.Create(label, n.join(name)); err != nil {
		return nil, nil, 0, errno(err)
	}
	child, status := n.created(ctx, name, mode, out)
	if status != fs.OK {
		return nil, nil, 0, status
	}
	return child, child.Operations().(*file).newHandle(flags), 0, fs.OK
}

// Tmpfile creates a file without a name. That changes nothing on the disk, so it is no Call.
func (n *directory) Tmpfile(ctx context.Context, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	defer n.lock()()
	content, id := n.disk.disk.CreateUnnamed()
	a := newAttributes(id)
	a.initialize(ctx, mode, n.disk.calls)
	n.disk.attributes[id], a.lastPath = a, n.join(".")
	f := &file{inode: inode{disk: n.disk, attributes: a}, content: content}
	return n.NewInode(ctx, f, fs.StableAttr{Mode: fuse.S_IFREG, Ino: n.disk.number(id)}), f.newHandle(flags), 0, f.stat(&out.Attr)
}

func (n *directory) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	if _, status := n.disk.intercept(Call{Kind: Mkdir, Path: n.join(name)}); status != fs.OK {
		return nil, status
	}
	if !n.disk.hasRoom(1) {
		n.disk.refuse()
		return nil, syscall.ENOSPC
	}
	if err := n.disk.files.Mkdir(label, n.join(name)); err != nil {
		return nil, errno(err)
	}
	n.links++
	n.disk.attributesOf(n.join(name)).links++ // its own entry "."
	return n.created(ctx, name, mode, out)
}

func (n *directory) Link(_ context.Context, existing fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	defer n.lock()()
	f, ok := existing.(*file)
	if !ok {
		return nil, syscall.EPERM
	}
	c := f.call(Link)
	c.To = n.join(name)
	if _, status := n.disk.intercept(c); status != fs.OK {
		return nil, status
	}
	if err := n.disk.disk.LinkFile(f.content, c.To); err != nil {
		return nil, errno(err)
	}
	n.touch()
	f.relink(1, n.disk.calls)
	return f.EmbeddedInode(), f.stat(&out.Attr)
}

func (n *directory) Unlink(_ context.Context, name string) syscall.Errno {
	defer n.lock()()
	if _, status := n.disk.intercept(Call{Kind: Unlink, Path: n.join(name)}); status != fs.OK {
		return status
	}
	n.disk.attributesOf(n.join(name)).relink(-1, n.disk.calls)
	return n.changes(errno(n.disk.files.Remove(label, n.join(name))))
}

func (n *directory) Rmdir(_ context.Context, name string) syscall.Errno {
	defer n.lock()()
	if _, status := n.disk.intercept(Call{Kind: Rmdir, Path: n.join(name)}); status != fs.OK {
		return status
	}
	return n.changes(n.rmdir(n.join(name)))
}

func (n *directory) rmdir(dir string) syscall.Errno {
	if names, _ := n.disk.files.List(dir); len(names) > 0 {
		return syscall.ENOTEMPTY
	}
	if a := n.disk.attributesOf(dir); a != nil {
		a.links = 0
		n.disk.attributesOf(path.Dir(dir)).links--
	}
	return errno(n.disk.files.Remove(label, dir))
}

func (n *directory) Rename(_ context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	defer n.lock()()
	destination, ok := parent.(*directory)
	if !ok || flags&^(unix.RENAME_NOREPLACE|unix.RENAME_EXCHANGE) != 0 { // the kernel enforces NOREPLACE
		return n.disk.lacks("renameat2 with RENAME_WHITEOUT")
	}
	c, exchanges := Call{Kind: Rename, Path: n.join(name), To: destination.join(newName)}, flags&unix.RENAME_EXCHANGE != 0
	_, replaces := n.disk.disk.Inode(c.To)
	_, status := n.disk.intercept(c)
	c.Path, c.To = n.join(name), destination.join(newName) // an ancestor may have moved while the call was suspended
	if status == fs.OK && exchanges {
		status = errno(n.disk.disk.Exchange(c.Path, c.To))
	} else if status == fs.OK {
		status = n.rename(c.Path, c.To)
	}
	if status == fs.OK && replaces && !exchanges {
		n.disk.attributesOf(c.To).flush(n.disk.origin.number)
	}
	if status == fs.OK {
		destination.received(c.To, n)
	}
	if status == fs.OK && exchanges {
		n.received(c.Path, destination)
	}
	return n.changes(destination.changes(status))
}

// received updates the attributes after a rename has moved something from a directory to a path in this one.
func (n *directory) received(name string, from *directory) {
	n.disk.attributesOf(name).relink(0, n.disk.calls)
	if _, err := n.disk.files.List(name); err == nil { // a directory, whose entry ".." links its parent
		from.links--
		n.links++
	}
}

func (n *directory) rename(from, to string) syscall.Errno {
	if _, err := n.disk.files.List(from); err != nil {
		n.disk.attributesOf(to).relink(-1, n.disk.calls)
		return errno(n.disk.files.Rename(label, from, to))
	}
	if status := n.rmdir(to); status != fs.OK && status != syscall.ENOENT {
		return status
	}
	return errno(n.disk.disk.RenameDir(from, to))
}

func (n *directory) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	defer n.lock()()
	sync := func(l vfs.Label) error {
		n.disk.commitAll()
		if n.links == 0 {
			return nil
		}
		return n.disk.files.SyncDir(l, n.join("."))
	}
	return errno(n.fsync(sync, func() {}))
}
