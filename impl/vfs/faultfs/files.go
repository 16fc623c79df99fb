package faultfs

import (
	"bytes"
	"errors"

	"purgelab/impl/vfs"
)

// files is a vfs.FS that injects faults according to a set of rules.
type files struct {
	s     *Set
	under vfs.FS
}

// broken performs a file system operation other than a read or write. If a fault injection rule
// matches the operation, it returns the injected error, before or after performing it.
func (s *Set) broken(op string, label vfs.Label, path string, call func() error) error {
	e := s.due(op, label, path)
	if e == nil {
		return call()
	}
	if e.Rule.Action == FailAfter {
		if err := call(); err != nil {
			return err
		}
	}
	return e
}

// Create implements vfs.FS.
func (f *files) Create(label vfs.Label, path string) (vfs.File, error) {
	var under vfs.File
	err := f.s.broken("create", label, path, func() (err error) {
		under, err = f.under.Create(label, path)
		return err
	})
	if err != nil {
		if under != nil {
			under.Close()
		}
		return nil, err
	}
	delete(f.s.last, path)
	return &file{f.s, under, path}, nil
}

// Open implements vfs.FS.
func (f *files) Open(path string) (vfs.File, error) {
	if e := f.s.due("open", "", path); e != nil {
		return nil, e
	}
	under, err := f.under.Open(path)
	if err != nil {
		return nil, err
	}
	return &file{f.s, under, path}, nil
}

// Rename implements vfs.FS.
func (f *files) Rename(label vfs.Label, from, to string) error {
	return f.s.broken("rename", label, to, func() error {
		delete(f.s.last, from)
		delete(f.s.last, to)
		return f.under.Rename(label, from, to)
	})
}

// Remove implements vfs.FS.
func (f *files) Remove(label vfs.Label, path string) error {
	return f.s.broken("remove", label, path, func() error {
		delete(f.s.last, path)
		return f.under.Remove(label, path)
	})
}

// Mkdir implements vfs.FS.
func (f *files) Mkdir(label vfs.Label, path string) error {
	return f.s.broken("mkdir", label, path, func() error { return f.under.Mkdir(label, path) })
}

// Link implements vfs.FS.
func (f *files) Link(label vfs.Label, from, to string) error {
	return f.s.broken("link", label, to, func() error { return f.under.Link(label, from, to) })
}

// List implements vfs.FS.
func (f *files) List(path string) ([]string, error) {
	if e := f.s.due("list", "", path); e != nil {
		return nil, e
	}
	return f.under.List(path)
}

// SyncDir implements vfs.FS.
func (f *files) SyncDir(label vfs.Label, path string) error {
	if e := f.s.due("syncdir", label, path); e != nil {
		switch e.Rule.Action {
		case NamesForget:
			if err := f.ForgetNames(path); err != nil {
				return errors.Join(e, err)
			}
		case FailAfter:
			if err := f.under.SyncDir(label, path); err != nil {
				return err
			}
		}
		return e
	}
	return f.under.SyncDir(label, path)
}

// ForgetNames forwards the call to the wrapped file system, so that wrappers can be stacked.
func (f *files) ForgetNames(path string) error {
	if u, ok := f.under.(interface{ ForgetNames(string) error }); ok {
		return u.ForgetNames(path)
	}
	return ErrCannotForget
}

// file is an open file into whose calls faults are injected.
type file struct {
	s     *Set
	under vfs.File
	path  string
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	e := f.s.due("read", "", f.path)
	if e != nil && e.Rule.Action == FailBefore {
		return 0, e
	}
	n, err := f.under.ReadAt(p, off)
	if e == nil || n == 0 {
		return n, err
	}
	if e.Rule.Action == BitFlip {
		p[e.Rule.Arg%n] ^= 1 << e.Rule.Bit
		return n, err
	}
	return f.stale(p, off, n, err)
}

// stale injects a stale read. It changes the bytes just read into p to what the file held before
// its last write. Bytes that this write appended read as zeros.
func (f *file) stale(p []byte, off int64, n int, err error) (int, error) {
	c, ok := f.s.last[f.path]
	if !ok {
		return n, err
	}
	for i := range n {
		at := off + int64(i) - c.off
		switch {
		case at >= 0 && at < int64(len(c.old)):
			p[i] = c.old[at]
		case at >= 0 && at < int64(c.n):
			p[i] = 0 // the last write extended the file over this byte
		}
	}
	return n, err
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(label vfs.Label, p []byte, off int64) (int, error) {
	e := f.s.due("write", label, f.path)
	if e == nil {
		return f.write(label, p, off)
	}
	switch e.Rule.Action {
	case FailAfter:
		if n, err := f.write(label, p, off); err != nil {
			return n, err
		}
	case ShortWrite:
		k := min(e.Rule.Arg, len(p))
		switch {
		case f.s.Tear != nil:
			k = f.s.Tear(len(p))
		case e.Rule.Arg == half:
			k = len(p) / 2
		}
		if k > 0 {
			if n, err := f.write(label, p[:k], off); err != nil {
				return n, err
			}
		}
		return k, e
	case DropWrite:
		return len(p), nil
	case Misdirect:
		return f.write(label, p, max(0, off+int64(e.Rule.Arg)))
	case BitFlip:
		wrong := bytes.Clone(p)
		if len(wrong) > 0 {
			wrong[e.Rule.Arg%len(wrong)] ^= 1 << e.Rule.Bit
		}
		return f.write(label, wrong, off)
	}
	return 0, e
}

// write forwards a write, and saves the overwritten bytes if a stale-read rule may need them.
func (f *file) write(label vfs.Label, p []byte, off int64) (int, error) {
	if f.s.remembers() {
		c := change{off: off, n: len(p)}
		size, err := f.under.Size()
		if err != nil {
			return 0, err
		}
		if k := min(int64(len(p)), size-off); k > 0 {
			c.old = make([]byte, k)
			if n, err := f.under.ReadAt(c.old, off); int64(n) < k {
				return 0, err
			}
		}
		f.s.last[f.path] = c
	}
	return f.under.WriteAt(label, p, off)
}

// ErrCannotForget is added to an injected fsync error if the underlying file system cannot drop
// unsynced data.
var ErrCannotForget = errors.New("faultfs: the underlying file system cannot drop unsynced data")

// Sync implements vfs.File.
func (f *file) Sync(label vfs.Label) error {
	e := f.s.due("sync", label, f.path)
	if e == nil {
		return f.under.Sync(label)
	}
	var err error
	switch e.Rule.Action {
	case FailAfter:
		err = f.under.Sync(label)
	case FailBefore:
		if f.s.LossySyncs {
			err = f.Forget()
		}
	case SyncForget:
		err = f.Forget()
	case SyncEvict:
		err = f.Evict()
	}
	if err != nil {
		return errors.Join(e, err)
	}
	return e
}

// forgetter is an underlying file that can drop its unsynced data.
type forgetter interface {
	Forget() error
	Evict() error
}

// Forget makes the next power loss drop the file's unsynced changes, as after a failed fsync. It
// delegates to the wrapped file, and returns ErrCannotForget if that file does not support this.
func (f *file) Forget() error {
	if u, ok := f.under.(forgetter); ok {
		return u.Forget()
	}
	return ErrCannotForget
}

// Evict forwards the call to the wrapped file.
func (f *file) Evict() error {
	if u, ok := f.under.(forgetter); ok {
		return u.Evict()
	}
	return ErrCannotForget
}

// Truncate implements vfs.File.
func (f *file) Truncate(label vfs.Label, size int64) error {
	return f.s.broken("truncate", label, f.path, func() error {
		delete(f.s.last, f.path)
		return f.under.Truncate(label, size)
	})
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) { return f.under.Size() }

// Close implements vfs.File.
func (f *file) Close() error { return f.under.Close() }
