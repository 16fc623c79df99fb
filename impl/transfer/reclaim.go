package transfer

import (
	"errors"
	"strings"

	"purgelab/impl/vfs"
)

// ReclaimOne removes a file. If path ends in a slash, it removes the directory's first entry, or
// the directory itself once it is empty.
func ReclaimOne(fs vfs.FS, path string) error {
	plain, isDir := strings.CutSuffix(path, "/")
	if isDir {
		names, err := fs.List(plain)
		if err != nil {
			return err
		}
		if len(names) > 0 {
			return ReclaimOne(fs, plain+"/"+names[0])
		}
	}
	if err := fs.Remove("transfer.reclaim", plain); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return nil
}
