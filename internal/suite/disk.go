package suite

import (
	"os"
	"testing"
)

// diskRoot is kept across reboots, so unlike /tmp it is never a tmpfs.
const diskRoot = "/var/tmp"

// DiskDir is like t.TempDir, but the directory is on a real disk. The Makefile puts other temporary files on a tmpfs,
// where an fsync returns at once, and where holes, preallocation and free space follow other rules.
func DiskDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(diskRoot, "purgelab-test-")
	if err != nil {
		Unsupported(t, err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
