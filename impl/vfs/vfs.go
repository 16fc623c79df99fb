// Package vfs is the interface between a replica and its disk. Every call that changes the disk
// takes a label, which names the step that makes it, such as "purge.marker.rename". Tests use
// labels to inject a fault at one step, and to record the order of durable steps.
//
// A file's data is durable only after its Sync succeeds. A create, rename, link or removal is
// durable only after SyncDir of its directory succeeds. After a failed Sync, even a successful
// second one proves nothing, because the dirty data may have been dropped.
package vfs

import (
	"errors"
	"io/fs"
)

// Label names the step of an algorithm that makes a disk call, such as "journal.open.sync".
type Label string

// Sentinel errors. Implementations wrap them with the operation and the path.
var (
	// ErrNotExist is fs.ErrNotExist, so os errors match too.
	ErrNotExist = fs.ErrNotExist
	// ErrExist is fs.ErrExist.
	ErrExist = fs.ErrExist
	// ErrCrashed is returned by every call after the machine has crashed.
	// The caller must then be discarded.
	ErrCrashed = errors.New("vfs: machine has crashed")
	// ErrNoSpace means the disk is full.
	ErrNoSpace = errors.New("vfs: no space left")
)

// FS is a small file system. Paths are relative, separated by slashes, and
// clean. Calls are not safe for concurrent use.
type FS interface {
	// Create makes a new file, or truncates an existing one to length 0.
	Create(label Label, path string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(path string) (File, error)
	// Rename moves a file, replacing any existing target. It is atomic for readers, and
	// durable after SyncDir of both directories.
	Rename(label Label, from, to string) error
	// Remove removes a file or an empty directory.
	Remove(label Label, path string) error
	// Mkdir creates a directory in an existing parent. It succeeds if the directory exists.
	Mkdir(label Label, path string) error
	// Link creates a hard link to a file.
	Link(label Label, from, to string) error
	// List returns the names in a directory, sorted; names of directories end
	// in a slash.
	List(path string) ([]string, error)
	// SyncDir makes the names in a directory durable.
	SyncDir(label Label, path string) error
}

// File is an open file. It keeps working after its name was removed.
type File interface {
	// ReadAt is io.ReaderAt.
	ReadAt(p []byte, off int64) (int, error)
	// WriteAt writes all of p or returns an error. It does not keep p.
	WriteAt(label Label, p []byte, off int64) (int, error)
	// Sync makes the bytes and the length of the file durable.
	Sync(label Label) error
	// Truncate changes the length; new bytes are zero.
	Truncate(label Label, size int64) error
	// Size is the current length.
	Size() (int64, error)
	Close() error
}
