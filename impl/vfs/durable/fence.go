package durable

import (
	"fmt"

	"purgelab/impl/vfs"
)

// Fence wraps fs so that a failed directory fsync returns vfs.ErrUnsure. After one, any name in
// that directory may be lost although it is visible, and a later fsync does not repair that.
func Fence(fs vfs.FS) vfs.FS { return fence{fs} }

type fence struct{ vfs.FS }

// SyncDir implements vfs.FS.
func (f fence) SyncDir(label vfs.Label, path string) error {
	if err := f.FS.SyncDir(label, path); err != nil {
		return fmt.Errorf("%w: %w", vfs.ErrUnsure, err)
	}
	return nil
}
