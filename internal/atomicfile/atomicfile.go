// Package atomicfile writes an output file completely or not at all, so that an
// interrupted command leaves no truncated file. It does not fsync.
package atomicfile

import (
	"errors"
	"io"
	"os"
)

// CreateError reports that the file could not be created, as opposed to a failure
// while it was written.
type CreateError struct{ error }

func (e CreateError) Unwrap() error { return e.error }

// Write calls write with a temporary file and, if it succeeds, renames the file to path.
func Write(path string, write func(io.Writer) error) error {
	f, err := os.Create(path + ".new")
	if err != nil {
		return CreateError{err}
	}
	if err = errors.Join(write(f), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
	}
	return err
}
