package engine

import (
	"errors"
	"fmt"

	"purgelab/impl/vfs"
)

// LayoutError means that Open found a purge record written by the other storage engine (flat or
// tagged). It cannot interpret that record, and ignoring it would replay purged ops, so it refuses
// the directory and changes nothing.
type LayoutError struct {
	File, Layout string
}

func (e *LayoutError) Error() string {
	return fmt.Sprintf("engine: %s belongs to the %s storage layout; the directory was written by another purge design", e.File, e.Layout)
}

// RefuseLayout returns a *LayoutError if any of the given files, which belong to another engine,
// exists.
func RefuseLayout(fs vfs.FS, layout string, files ...string) error {
	for _, name := range files {
		f, err := fs.Open(name)
		if errors.Is(err, vfs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		return &LayoutError{name, layout}
	}
	return nil
}
