package vfs

import (
	"errors"
	"io/fs"
)

// ErrFailed matches the errors of disk calls that failed, as opposed to calls that succeeded and
// returned corrupt data.
var ErrFailed = errors.New("vfs: disk I/O error")

// ErrUnsure marks an error after which durability is unknown. A failed fsync may drop the dirty
// data, and a second one may still succeed, so nothing can be trusted until it has been read from
// the disk itself and not from a cache.
var ErrUnsure = errors.New("vfs: durability is unknown")

// Failed reports whether err is an I/O error, and not a simulated crash, a missing or existing
// file, or corruption.
func Failed(err error) bool {
	if errors.Is(err, ErrCrashed) || errors.Is(err, ErrNotExist) || errors.Is(err, ErrExist) {
		return false
	}
	var path *fs.PathError
	return errors.Is(err, ErrFailed) || errors.Is(err, ErrNoSpace) || errors.As(err, &path)
}
