// Package output writes and removes the files that a user's flags name. Check decides for all of
// them what may be replaced: only a file that purgelab wrote and that the user has not edited, and never an input
// of the command.
//
// cmd/lint forbids other ways to write a file, except in temporary directories and caches.
package output

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Error reports that a path cannot be used for an output, as opposed to a failure while it was written.
type Error struct{ Err error }

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Refuse returns an *Error.
func Refuse(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }

// Check returns an *Error unless a file of the given kind may be written at path. It may if the path
// is free, or names a device, a pipe, an empty file or an unedited file of that kind.
func Check(path string, kind Kind) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return &Error{err}
	case info.IsDir():
		return Refuse("%s is a directory; name a file", path)
	case IsInput(path):
		return Refuse("%s is an input of this command, so it is not replaced", path)
	case !info.Mode().IsRegular(), info.Size() == 0:
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return &Error{err}
	}
	defer f.Close()
	switch {
	case kind.Matches(f):
		return checkUnedited(path, kind)
	case kind.Remedy != "":
		return Refuse("%s exists and is not %s, so it is not replaced; %s", path, kind.Name, kind.Remedy)
	}
	return Refuse("%s exists and is not %s, so it is not replaced", path, kind.Name)
}

func checkUnedited(path string, kind Kind) error {
	switch edited, err := kind.isEdited(path); {
	case err != nil:
		return &Error{err}
	case edited:
		return RefuseEdited(path)
	}
	return nil
}

// Prepare calls Check and creates the file's directory, so that a command can refuse a bad path before
// it does its work.
func Prepare(path string, kind Kind) error {
	if err := Check(path, kind); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return &Error{err}
	}
	return nil
}

// Write writes a file completely or not at all, if Check allows it. It follows a symbolic link.
func Write(path string, kind Kind, write func(io.Writer) error) error {
	if err := Prepare(path, kind); err != nil {
		return err
	}
	target, ok := renameTarget(path)
	if !ok {
		return Stream(path, kind, write)
	}
	f, err := renameio.NewPendingFile(target,
		renameio.WithTempDir(filepath.Dir(target)), renameio.WithPermissions(0o666), renameio.WithExistingPermissions())
	if err != nil {
		return &Error{err}
	}
	defer f.Cleanup()
	if err := kind.withComment(write)(f); err != nil {
		return err
	}
	if err := Check(path, kind); err != nil { // write may have taken hours
		return err
	}
	if err := unlist(path); err != nil {
		return err
	}
	if err := f.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return kind.list(path)
}

// renameTarget returns the path to which a new file is renamed in order to appear at path. There is
// none for a device, a pipe or a dangling link, which the rename would destroy.
func renameTarget(path string) (target string, ok bool) {
	if _, err := os.Lstat(path); err != nil {
		return path, true
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", false
	}
	info, err := os.Stat(target)
	return target, err == nil && info.Mode().IsRegular()
}

// Bytes returns a function that writes data, for Write or Stream.
func Bytes[T string | []byte](data T) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write([]byte(data))
		return err
	}
}

// A File is open for writing. Its kind must not be Commented, except in Stream.
type File struct {
	*os.File
	kind Kind
}

// Close closes the file, and stores its checksum.
func (f *File) Close() error {
	if err := f.File.Close(); err != nil {
		return err
	}
	return f.kind.list(f.Name())
}

// Create opens an empty file for writing, if Check allows it. Readers see the file grow.
func Create(path string, kind Kind) (*File, error) { return open(path, kind, os.O_TRUNC) }

// Append opens a file for appending, if Check allows it.
func Append(path string, kind Kind) (*File, error) { return open(path, kind, os.O_APPEND) }

func open(path string, kind Kind, flag int) (*File, error) {
	if err := Prepare(path, kind); err != nil {
		return nil, err
	}
	if err := unlist(path); err != nil {
		return nil, &Error{err}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flag, 0o666)
	if err != nil {
		return nil, &Error{err}
	}
	return &File{f, kind}, nil
}

// Stream is Write without atomicity, and so without an fsync. It suits the many files of a search.
func Stream(path string, kind Kind, write func(io.Writer) error) error {
	f, err := Create(path, kind)
	if err != nil {
		return err
	}
	return errors.Join(kind.withComment(write)(f), f.Close())
}

// WriteFile streams data to a file of a directory that the command has claimed; see Claimed.
func WriteFile(path string, data []byte) error { return Stream(path, Claimed, Bytes(data)) }

// Remove removes a file, if there is one and Check allows it.
func Remove(path string, kind Kind) error {
	if err := Check(path, kind); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return unlist(path)
}

// RemoveClaimed removes files and directory trees that the command has claimed. It removes nothing if
// one of them holds an input.
func RemoveClaimed(paths ...string) error {
	for _, path := range paths {
		err := filepath.WalkDir(path, func(file string, _ fs.DirEntry, _ error) error {
			if IsInput(file) {
				return Check(file, Claimed)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// RemoveIfEmpty removes an empty directory, and reports whether it did.
func RemoveIfEmpty(dir string) bool {
	info, err := os.Lstat(dir)
	return err == nil && info.IsDir() && os.Remove(dir) == nil
}
