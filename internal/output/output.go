// Package output writes and removes the files that a user's flags name. Check decides for all of
// them what may be replaced: only a file whose checksum shows that purgelab wrote it as it is, and never an input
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
		return kind.checkUnedited(path)
	case kind.Remedy != "":
		return Refuse("%s exists and is not %s, so it is not replaced; %s", path, kind.Name, kind.Remedy)
	}
	return Refuse("%s exists and is not %s, so it is not replaced", path, kind.Name)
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
	return replace(path, kind, true, write)
}

// Stream is Write without an fsync. It suits the many files of a search.
func Stream(path string, kind Kind, write func(io.Writer) error) error {
	return replace(path, kind, false, write)
}

func replace(path string, kind Kind, sync bool, write func(io.Writer) error) error {
	write = kind.withComment(write)
	target, ok := renameTarget(path)
	if !ok {
		f, err := Create(path, kind)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	if err := Prepare(path, kind); err != nil {
		return err
	}
	f, err := newPending(target)
	if err != nil {
		return &Error{err}
	}
	defer f.Cleanup()
	if err := write(f); err != nil {
		return err
	}
	if err := Check(path, kind); err != nil { // write may have taken hours
		return err
	}
	if !kind.listed {
		return errors.Join(f.commit(sync), unlist(path))
	}
	return listAround(path, checksumOf(f.Name(), nil), sync, func() error { return f.commit(sync) })
}

// Bytes returns a function that writes data, for Write or Stream.
func Bytes[T string | []byte](data T) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write([]byte(data))
		return err
	}
}

// A File is open for writing. Its kind must not be Commented.
type File struct {
	*os.File
	kind Kind
}

// Create opens an empty file for writing, if Check allows it. Readers see the file grow. It has no checksum until it is closed.
func Create(path string, kind Kind) (*File, error) {
	f, err := open(path, kind, os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	if err := unlist(path); err != nil {
		return nil, errors.Join(&Error{err}, f.Close())
	}
	return &File{f, kind}, nil
}

// Close closes the file, and stores its checksum.
func (f *File) Close() error {
	if err := f.File.Close(); err != nil || !f.kind.lists(f.Name()) {
		return err
	}
	return setChecksums(f.Name(), false, checksumOf(f.Name(), nil))
}

// Append adds data to a file, if Check allows it. Its kind must not be Commented. If it has a checksum, Append reads
// and fsyncs the whole file.
func Append(path string, kind Kind, data []byte) error {
	f, err := open(path, kind, os.O_APPEND)
	if err != nil {
		return err
	}
	if !kind.lists(path) {
		return errors.Join(Bytes(data)(f), f.Close())
	}
	err = listAround(path, checksumOf(path, data), true, func() error { return errors.Join(Bytes(data)(f), f.Sync()) })
	return errors.Join(err, f.Close())
}

func open(path string, kind Kind, flag int) (*os.File, error) {
	if err := Prepare(path, kind); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|flag, 0o666)
	if err != nil {
		return nil, &Error{err}
	}
	return f, nil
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
