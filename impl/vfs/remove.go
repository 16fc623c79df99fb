package vfs

import (
	"errors"
	"strings"
)

// RemoveAll removes a file or a directory tree if it exists. It does not fsync.
func RemoveAll(fs FS, label Label, path string) error {
	path = strings.TrimSuffix(path, "/")
	names, listErr := fs.List(path) // fails for a file too
	for _, name := range names {
		if err := RemoveAll(fs, label, path+"/"+name); err != nil {
			return err
		}
	}
	switch err := fs.Remove(label, path); {
	case err == nil || errors.Is(err, ErrNotExist):
		return nil
	case errors.Is(err, ErrExist) && Failed(listErr):
		return listErr // the failed List kept the directory from being emptied
	default:
		return err
	}
}
