package reserve

import (
	"errors"

	"purgelab/impl/vfs"
)

// Owner holds the ballast that a file system may use.
type Owner interface {
	// Release shrinks the ballast, and reports whether that freed anything.
	Release() bool
	// Wrote is called after each write.
	Wrote(bytes int)
}

// Wrap returns a wrapper of fs on which a call that fails for lack of space releases some of the ballast,
// and is retried.
func Wrap(fs vfs.FS, o Owner) vfs.FS { return reservedFS{fs, o} }

// retry runs call until it no longer fails for lack of space, or the ballast is gone.
func retry(o Owner, call func() error) error {
	for failures := 1; ; failures++ {
		if err := call(); !errors.Is(err, vfs.ErrNoSpace) || !ReleaseAfter(failures, o.Release) {
			return err
		}
	}
}

type reservedFS struct {
	vfs.FS
	owner Owner
}

func (fs reservedFS) Create(label vfs.Label, path string) (vfs.File, error) {
	return fs.open(func() (vfs.File, error) { return fs.FS.Create(label, path) })
}

func (fs reservedFS) Open(path string) (vfs.File, error) {
	return fs.open(func() (vfs.File, error) { return fs.FS.Open(path) })
}

func (fs reservedFS) open(open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := retry(fs.owner, func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return reservedFile{f, fs.owner}, nil
}

func (fs reservedFS) Rename(label vfs.Label, from, to string) error {
	return retry(fs.owner, func() error { return fs.FS.Rename(label, from, to) })
}

func (fs reservedFS) Mkdir(label vfs.Label, path string) error {
	return retry(fs.owner, func() error { return fs.FS.Mkdir(label, path) })
}

func (fs reservedFS) Link(label vfs.Label, from, to string) error {
	return retry(fs.owner, func() error { return fs.FS.Link(label, from, to) })
}

// reservedFile is a file whose writes can use the reserved disk space. It never retries Sync,
// because a second fsync may falsely succeed.
type reservedFile struct {
	vfs.File
	owner Owner
}

func (f reservedFile) WriteAt(label vfs.Label, p []byte, off int64) (n int, err error) {
	err = retry(f.owner, func() (err error) {
		n, err = f.File.WriteAt(label, p, off)
		return err
	})
	f.owner.Wrote(n)
	return n, err
}

func (f reservedFile) Truncate(label vfs.Label, size int64) error {
	return retry(f.owner, func() error { return f.File.Truncate(label, size) })
}
