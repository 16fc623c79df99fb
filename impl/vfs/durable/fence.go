package durable

import (
	"fmt"

	"purgelab/impl/vfs"
)

// Fence wraps fs so that a failed directory fsync returns vfs.ErrUnsure. After such a failure, a
// power loss may drop entries that the directory still lists, even if a later fsync succeeds.
func Fence(fs vfs.FS) vfs.FS { return fence{fs} }

// Unfence returns the file system that Fence has wrapped, or fs if it is not such a wrapper.
func Unfence(fs vfs.FS) vfs.FS {
	if f, ok := fs.(fence); ok {
		return f.FS
	}
	return fs
}

type fence struct{ vfs.FS }

// SyncDir implements vfs.FS. If the fsync fails, the error matches vfs.ErrUnsure.
func (f fence) SyncDir(label vfs.Label, path string) error {
	if err := f.FS.SyncDir(label, path); err != nil {
		return fmt.Errorf("%w: %w", vfs.ErrUnsure, err)
	}
	return nil
}
