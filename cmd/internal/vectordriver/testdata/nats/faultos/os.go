// Package faultos replaces package os in NATS's file store. It counts the calls that change a file, and
// can fail one of them, or all from that one on.
package faultos

import (
	"io/fs"
	"os"
	"path/filepath"
)

// These names change no file, and pass through.
type (
	DirEntry = os.DirEntry
	FileInfo = os.FileInfo
	FileMode = os.FileMode
)

const (
	O_CREATE = os.O_CREATE
	O_RDWR   = os.O_RDWR
	O_SYNC   = os.O_SYNC
	O_TRUNC  = os.O_TRUNC
	O_WRONLY = os.O_WRONLY
)

var (
	IsNotExist = os.IsNotExist
	ReadDir    = os.ReadDir
	ReadFile   = os.ReadFile
	Stat       = os.Stat
)

// File is an open file whose changes are counted.
type File struct{ *os.File }

func Open(path string) (*File, error) { return OpenFile(path, os.O_RDONLY, 0) }

func OpenFile(path string, flag int, perm FileMode) (*File, error) {
	if flag&(O_CREATE|O_TRUNC) != 0 {
		if err := admit("create", path); err != nil {
			return nil, err
		}
	}
	f, err := os.OpenFile(path, flag&^O_SYNC, perm) // see Sync
	if err != nil {
		return nil, err
	}
	return &File{f}, nil
}

// CreateTemp uses the pattern as the name, so that the call has the same name in every run.
func CreateTemp(dir, pattern string) (*File, error) {
	return OpenFile(filepath.Join(dir, pattern), O_CREATE|O_RDWR, 0o600)
}

// WriteFile makes two calls, because a crash can leave the file empty.
func WriteFile(path string, data []byte, perm FileMode) error {
	f, err := OpenFile(path, O_CREATE|O_TRUNC|O_WRONLY, perm)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(data)
	return err
}

func MkdirAll(path string, perm FileMode) error {
	if err := admit("mkdir", path); err != nil {
		return err
	}
	return os.MkdirAll(path, perm)
}

func Rename(from, to string) error {
	if err := admit("rename", from); err != nil {
		return err
	}
	return os.Rename(from, to)
}

func Remove(path string) error {
	if err := admit("unlink", path); err != nil {
		return err
	}
	return os.Remove(path)
}

// RemoveAll makes one call for each file, because a crash can leave some of them.
func RemoveAll(path string) error {
	entries, _ := os.ReadDir(path) // a file has none
	for _, entry := range entries {
		if err := RemoveAll(filepath.Join(path, entry.Name())); err != nil {
			return err
		}
	}
	if err := Remove(path); !IsNotExist(err) {
		return err
	}
	return nil
}

func (f *File) Write(data []byte) (int, error) {
	if err := admit("write", f.Name()); err != nil {
		return 0, err
	}
	return f.File.Write(data)
}

func (f *File) WriteAt(data []byte, offset int64) (int, error) {
	if err := admit("write", f.Name()); err != nil {
		return 0, err
	}
	return f.File.WriteAt(data, offset)
}

func (f *File) Truncate(size int64) error {
	if err := admit("truncate", f.Name()); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// Sync can fail, but does not wait for the disk: the page cache survives the crash of a process.
func (f *File) Sync() error { return admit("fsync", f.Name()) }

// Close accepts a nil file, as that of package os does.
func (f *File) Close() error {
	if f == nil {
		return fs.ErrInvalid
	}
	return f.File.Close()
}
