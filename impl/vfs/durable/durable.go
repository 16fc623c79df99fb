// Package durable creates directories that survive a power loss, and marks failed directory
// fsyncs as fatal.
package durable

import (
	"fmt"
	"path"

	"purgelab/impl/vfs"
)

// Mkdir creates dir and its parents, and fsyncs the parent of each. It does so even if they exist,
// because they may not be durable yet. The label lets tests inject faults here: the mkdir calls are
// tagged label+".mkdir", and the fsyncs label+".mkdir-sync".
func Mkdir(fs vfs.FS, label vfs.Label, dir string) error {
	if dir == "." {
		return nil
	}
	up := path.Dir(dir)
	if err := Mkdir(fs, label, up); err != nil {
		return err
	}
	if _, err := fs.List(dir); err != nil {
		if err := fs.Mkdir(label+".mkdir", dir); err != nil {
			return fmt.Errorf("durable: make %s: %w", dir, err)
		}
	}
	if err := fs.SyncDir(label+".mkdir-sync", up); err != nil {
		return fmt.Errorf("durable: sync %s: %w", up, err)
	}
	return nil
}
