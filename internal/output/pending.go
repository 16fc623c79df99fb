package output

import (
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// A pending file is a temporary file that is to replace its target.
type pending struct {
	*renameio.PendingFile
	target string
}

func newPending(target string) (pending, error) {
	f, err := renameio.NewPendingFile(target,
		renameio.WithTempDir(filepath.Dir(target)), renameio.WithPermissions(0o666), renameio.WithExistingPermissions())
	return pending{f, target}, err
}

// commit renames the file to its target. That is atomic for a killed command, and with sync also for a power loss.
func (f pending) commit(sync bool) error {
	if sync {
		return f.CloseAtomicallyReplace()
	}
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(f.Name(), f.target)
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
