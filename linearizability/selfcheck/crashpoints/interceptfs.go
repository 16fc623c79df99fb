package crashpoints

import (
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// interceptFS is a machine's file system. It passes every call, including reads, to machine.intercept.
type interceptFS struct {
	under vfs.FS
	m     *machine
}

func (t interceptFS) Create(label vfs.Label, path string) (vfs.File, error) {
	return t.open(crashfs.Call{Op: "create", Label: label, Path: path}, func() (vfs.File, error) { return t.under.Create(label, path) })
}

func (t interceptFS) Open(path string) (vfs.File, error) {
	return t.open(crashfs.Call{Op: "open", Path: path}, func() (vfs.File, error) { return t.under.Open(path) })
}

func (t interceptFS) open(c crashfs.Call, open func() (vfs.File, error)) (vfs.File, error) {
	f := interceptFile{m: t.m, path: c.Path}
	err := t.m.intercept(c, func() (err error) {
		f.under, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (t interceptFS) Rename(label vfs.Label, from, to string) error {
	return t.m.intercept(crashfs.Call{Op: "rename", Label: label, Path: from, To: to}, func() error { return t.under.Rename(label, from, to) })
}

func (t interceptFS) Remove(label vfs.Label, path string) error {
	return t.m.intercept(crashfs.Call{Op: "remove", Label: label, Path: path}, func() error { return t.under.Remove(label, path) })
}

func (t interceptFS) Mkdir(label vfs.Label, path string) error {
	return t.m.intercept(crashfs.Call{Op: "mkdir", Label: label, Path: path}, func() error { return t.under.Mkdir(label, path) })
}

func (t interceptFS) Link(label vfs.Label, from, to string) error {
	return t.m.intercept(crashfs.Call{Op: "link", Label: label, Path: from, To: to}, func() error { return t.under.Link(label, from, to) })
}

func (t interceptFS) List(path string) (names []string, err error) {
	err = t.m.intercept(crashfs.Call{Op: "list", Path: path}, func() (err error) {
		names, err = t.under.List(path)
		return err
	})
	return names, err
}

func (t interceptFS) SyncDir(label vfs.Label, path string) error {
	return t.m.intercept(crashfs.Call{Op: "syncdir", Label: label, Path: path}, func() error { return t.under.SyncDir(label, path) })
}

type interceptFile struct {
	under vfs.File
	m     *machine
	path  string
}

func (f interceptFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.m.intercept(crashfs.Call{Op: "read", Path: f.path, Offset: off, Bytes: len(p)}, func() (err error) {
		n, err = f.under.ReadAt(p, off)
		return err
	})
	return n, err
}

func (f interceptFile) WriteAt(label vfs.Label, p []byte, off int64) (n int, err error) {
	err = f.m.intercept(crashfs.Call{Op: "write", Label: label, Path: f.path, Offset: off, Bytes: len(p)}, func() (err error) {
		n, err = f.under.WriteAt(label, p, off)
		return err
	})
	return n, err
}

func (f interceptFile) Sync(label vfs.Label) error {
	return f.m.intercept(crashfs.Call{Op: "sync", Label: label, Path: f.path}, func() error { return f.under.Sync(label) })
}

func (f interceptFile) Truncate(label vfs.Label, size int64) error {
	return f.m.intercept(crashfs.Call{Op: "truncate", Label: label, Path: f.path, Offset: size}, func() error { return f.under.Truncate(label, size) })
}

func (f interceptFile) Size() (size int64, err error) {
	err = f.m.intercept(crashfs.Call{Op: "size", Path: f.path}, func() (err error) {
		size, err = f.under.Size()
		return err
	})
	return size, err
}

func (f interceptFile) Close() error {
	return f.m.intercept(crashfs.Call{Op: "close", Path: f.path}, f.under.Close)
}
