// Package atomicfile writes an output file completely or not at all, so that an
// interrupted command leaves no truncated file.
package atomicfile

import (
	"io"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// CreateError reports that the file could not be created, as opposed to a failure
// while it was written.
type CreateError struct{ error }

func (e CreateError) Unwrap() error { return e.error }

// Write calls write with a temporary file and, if it succeeds, renames the file to path.
func Write(path string, write func(io.Writer) error) error {
	f, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(0o666), renameio.WithExistingPermissions())
	if err != nil {
		return CreateError{err}
	}
	defer f.Cleanup()
	if err := write(f); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}
