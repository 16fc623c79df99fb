package engine

import (
	"errors"
	"fmt"

	"purgelab/impl/vfs"
)

// LayoutError means that a data directory holds a purge's progress file in the format of another
// storage engine (package flat or package tagged). Open cannot interpret that file, and ignoring it
// would replay purged ops, so Open refuses the directory and changes nothing.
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
		if err := f.Close(); err != nil {
			return err
		}
		return &LayoutError{name, layout}
	}
	return nil
}
