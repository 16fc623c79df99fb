package engine

import (
	"errors"
	"fmt"

	"purgelab/impl/vfs"
)

// LayoutError means that a data directory was written by a storage engine with a different on-disk
// layout. Each engine records its purges in a file of its own format, and Open has found the other
// engine's file. Ignoring it would replay purged ops, so Open refuses the directory and changes nothing.
type LayoutError struct {
	File, Layout string
}

func (e *LayoutError) Error() string {
	return fmt.Sprintf("engine: %s belongs to the %s storage layout; the directory was written by another purge design", e.File, e.Layout)
}

// RefuseLayout keeps a storage engine from opening another engine's data directory. It returns a
// *LayoutError if any of the given files exists; only the engine named by layout writes them.
func RefuseLayout(fs vfs.FS, layout string, files ...string) error {
	for _, name := range files {
		f, err := fs.Open(name)
		if errors.Is(err, vfs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		f.Close()
		return &LayoutError{name, layout}
	}
	return nil
}
