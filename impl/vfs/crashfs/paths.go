package crashfs

import (
	"strings"

	"purgelab/impl/vfs"
)

// refusal is an error with which Linux refuses a call. It matches the same error of package vfs as it does in osfs.
type refusal struct {
	text  string
	class error
}

func (e *refusal) Error() string { return e.text }
func (e *refusal) Unwrap() error { return e.class }

var (
	errNotDir       = &refusal{"not a directory", vfs.ErrFailed}
	errIsDir        = &refusal{"is a directory", vfs.ErrFailed}
	errNotEmpty     = &refusal{"directory not empty", vfs.ErrExist}
	errNotPermitted = &refusal{"operation not permitted", vfs.ErrFailed}
	errNameTooLong  = &refusal{"file name too long", vfs.ErrFailed}
	errInvalid      = &refusal{"invalid argument", vfs.ErrFailed}
	errNegative     = &refusal{"negative offset", vfs.ErrFailed}
	errClosed       = &refusal{"file already closed", vfs.ErrFailed}
)

// maxName is the length of the longest name in a directory, in bytes.
const maxName = 255

// resolve returns the node at path.
func (d *Disk) resolve(path string) (*node, error) {
	n := d.root
	if path == "." {
		return n, nil
	}
	for name := range strings.SplitSeq(path, "/") {
		if err := n.mayHold(name); err != nil {
			return nil, err
		}
		n = n.lookup(name)
		if n == nil {
			return nil, vfs.ErrNotExist
		}
	}
	return n, nil
}

// find returns the node at path, nil if there is none.
func (d *Disk) find(path string) *node {
	n, _ := d.resolve(path)
	return n
}

// parent returns the directory that holds path's last element, and that element.
func (d *Disk) parent(path string) (*node, string, error) {
	dir, name := ".", path
	if i := strings.LastIndexByte(path, '/'); i >= 0 {
		dir, name = path[:i], path[i+1:]
	}
	n, err := d.resolve(dir)
	if err != nil {
		return nil, "", err
	}
	if name == "" || name == "." || name == ".." {
		return nil, "", errInvalid
	}
	return n, name, n.mayHold(name)
}

// mayHold returns an error unless n is a directory that can have an entry with the given name.
func (n *node) mayHold(name string) error {
	switch {
	case !n.dir:
		return errNotDir
	case len(name) > maxName:
		return errNameTooLong
	}
	return nil
}
