package crashfs

import (
	"io"
	"strings"

	"purgelab/impl/vfs"
)

// files is a vfs.FS over a Disk. It works for one boot of the machine, until the next crash.
type files struct {
	d    *Disk
	boot uint64
}

func (f *files) dead() bool { return f.d.crashed || f.boot != f.d.boot }

// Create implements vfs.FS.
func (f *files) Create(label vfs.Label, path string) (vfs.File, error) {
	c := Call{Label: label, Op: "create", Path: path}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return nil, err
	}
	dir, name, err := f.d.parent(path)
	if err != nil {
		return nil, f.d.fail(c, err)
	}
	n := dir.lookup(name)
	switch {
	case n == nil:
		n = f.d.node(false)
		dir.change(nameOp{to: name, n: n, origin: f.d.origin})
	case n.dir:
		return nil, f.d.fail(c, errIsDir)
	default:
		n.truncate(0, f.d.origin)
	}
	if err := after(); err != nil {
		return nil, err
	}
	return f.d.open(n, path), nil
}

// Open implements vfs.FS.
func (f *files) Open(path string) (vfs.File, error) {
	c := Call{Op: "open", Path: path}
	if f.dead() {
		return nil, f.d.fail(c, vfs.ErrCrashed)
	}
	n, err := f.d.resolve(path)
	if err != nil {
		return nil, f.d.fail(c, err)
	}
	if n.dir {
		return nil, f.d.fail(c, errIsDir)
	}
	return f.d.open(n, path), nil
}

// Rename implements vfs.FS.
func (f *files) Rename(label vfs.Label, from, to string) error {
	c := Call{Label: label, Op: "rename", Path: from, To: to}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return err
	}
	a, fromName, err := f.d.parent(from)
	if err != nil {
		return f.d.fail(c, err)
	}
	n := a.lookup(fromName)
	if n == nil {
		return f.d.fail(c, vfs.ErrNotExist)
	}
	if n.dir {
		return f.d.fail(c, errIsDir)
	}
	b, toName, err := f.d.parent(to)
	if err != nil {
		return f.d.fail(c, err)
	}
	if old := b.lookup(toName); old != nil && old.dir {
		return f.d.fail(c, vfs.ErrExist)
	} else if old == n {
		return after() // two names of one file: POSIX leaves both
	}
	f.d.noteUnlinked(b.lookup(toName))
	f.d.move(a, fromName, b, toName, n)
	return after()
}

// Remove implements vfs.FS.
func (f *files) Remove(label vfs.Label, path string) error {
	c := Call{Label: label, Op: "remove", Path: path}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return err
	}
	dir, name, err := f.d.parent(path)
	if err != nil {
		return f.d.fail(c, err)
	}
	n := dir.lookup(name)
	if n == nil {
		return f.d.fail(c, vfs.ErrNotExist)
	}
	if n.dir && len(n.cur) > 0 {
		return f.d.fail(c, errNotEmpty)
	}
	f.d.noteUnlinked(n)
	dir.change(nameOp{from: name, origin: f.d.origin})
	return after()
}

// Mkdir implements vfs.FS.
func (f *files) Mkdir(label vfs.Label, path string) error {
	c := Call{Label: label, Op: "mkdir", Path: path}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return err
	}
	if path == "." {
		return after()
	}
	dir, name, err := f.d.parent(path)
	if err != nil {
		return f.d.fail(c, err)
	}
	switch n := dir.lookup(name); {
	case n == nil && f.d.Free() == 0:
		return f.d.fail(c, vfs.ErrNoSpace)
	case n == nil:
		dir.change(nameOp{to: name, n: f.d.node(true), origin: f.d.origin})
	case !n.dir:
		return f.d.fail(c, vfs.ErrExist)
	}
	return after()
}

// Link implements vfs.FS.
func (f *files) Link(label vfs.Label, from, to string) error {
	c := Call{Label: label, Op: "link", Path: from, To: to}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return err
	}
	n, err := f.d.resolve(from)
	if err != nil {
		return f.d.fail(c, err)
	}
	dir, name, err := f.d.parent(to)
	if err != nil {
		return f.d.fail(c, err)
	}
	if dir.lookup(name) != nil {
		return f.d.fail(c, vfs.ErrExist)
	}
	if n.dir {
		return f.d.fail(c, errNotPermitted)
	}
	dir.change(nameOp{to: name, n: n, origin: f.d.origin})
	return after()
}

// List implements vfs.FS.
func (f *files) List(path string) ([]string, error) {
	c := Call{Op: "list", Path: path}
	if f.dead() {
		return nil, f.d.fail(c, vfs.ErrCrashed)
	}
	n, err := f.d.resolve(path)
	if err != nil {
		return nil, f.d.fail(c, err)
	}
	if !n.dir {
		return nil, f.d.fail(c, errNotDir)
	}
	out := make([]string, len(n.cur))
	for i, e := range n.cur {
		out[i] = e.name
		if e.n.dir {
			if strings.TrimSuffix(e.n.listed, "/") != e.name {
				e.n.listed = e.name + "/"
			}
			out[i] = e.n.listed
		}
	}
	return out, nil
}

// SyncDir implements vfs.FS.
func (f *files) SyncDir(label vfs.Label, path string) error {
	c := Call{Label: label, Op: "syncdir", Path: path}
	after, err := f.d.before(f.boot, c)
	if err != nil {
		return err
	}
	switch n, err := f.d.resolve(path); {
	case err != nil:
		return f.d.fail(c, err)
	case n.dir:
		n.syncNames()
	default:
		n.sync() // fsync takes a file too
	}
	return after()
}

// file is an open vfs.File.
type file struct {
	d      *Disk
	boot   uint64
	n      *node
	path   string
	closed bool
}

func (f *file) check(op string) error {
	if f.d.crashed || f.boot != f.d.boot {
		return f.d.fail(Call{Op: op, Path: f.path}, vfs.ErrCrashed)
	}
	if f.closed {
		return f.d.fail(Call{Op: op, Path: f.path}, errClosed)
	}
	return nil
}

// mutate runs before each call that modifies the file. It checks that the file is still usable,
// records call c in the disk's call log, and injects a crash if one is due. See Disk.before.
func (f *file) mutate(c Call) (func() error, error) {
	if err := f.check(c.Op); err != nil {
		return nil, err
	}
	return f.d.before(f.boot, c)
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, f.d.fail(Call{Op: "read", Path: f.path}, errNegative)
	}
	if err := f.check("read"); err != nil {
		return 0, err
	}
	if off >= f.n.data.size {
		if len(p) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	k := int(min(int64(len(p)), f.n.data.size-off))
	f.n.data.read(p[:k], off)
	if k < len(p) {
		return k, io.EOF
	}
	return k, nil
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(label vfs.Label, p []byte, off int64) (int, error) {
	c := Call{Label: label, Op: "write", Path: f.path, Offset: off, Bytes: len(p)}
	if off < 0 {
		return 0, f.d.fail(c, errNegative)
	}
	after, err := f.mutate(c)
	if err != nil {
		return 0, err
	}
	fits := f.d.fitting(f.n, off, len(p))
	f.n.write(p[:fits], off, f.d.origin)
	if err := after(); err != nil {
		return 0, err
	}
	if fits < len(p) {
		return fits, f.d.fail(c, vfs.ErrNoSpace)
	}
	return fits, nil
}

// Sync implements vfs.File.
func (f *file) Sync(label vfs.Label) error {
	after, err := f.mutate(Call{Label: label, Op: "sync", Path: f.path})
	if err != nil {
		return err
	}
	f.n.sync()
	return after()
}

// Truncate implements vfs.File.
func (f *file) Truncate(label vfs.Label, size int64) error {
	c := Call{Label: label, Op: "truncate", Path: f.path, Offset: size}
	after, err := f.mutate(c)
	if err != nil {
		return err
	}
	if size < 0 {
		return f.d.fail(c, errInvalid)
	}
	f.n.truncate(size, f.d.origin)
	return after()
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) {
	if err := f.check("size"); err != nil {
		return 0, err
	}
	return f.n.data.size, nil
}

// Close implements vfs.File. It succeeds even after a crash, but only once.
func (f *file) Close() error {
	if f.closed {
		return f.check("close")
	}
	f.closed = true
	if f.n.open.boot == f.boot {
		f.n.open.count--
	}
	return nil
}
