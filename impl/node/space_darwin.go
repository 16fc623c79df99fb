package node

import (
	"errors"
	"os"
	"syscall"
)

func measureUsage(dir string) (usage, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return usage{free: int64(s.Bavail) * int64(s.Bsize), total: int64(s.Blocks) * int64(s.Bsize), noInodes: s.Files > 0 && s.Ffree == 0}, err
}

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }
