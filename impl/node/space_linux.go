package node

import (
	"os"
	"syscall"
)

// btrfsMagic is the type that statfs reports for btrfs.
const btrfsMagic = 0x9123683e

func measureUsage(dir string) (usage, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	block := int64(s.Frsize)
	u := usage{
		free: int64(s.Bavail) * block, total: int64(s.Blocks) * block,
		noInodes: s.Files > 0 && s.Ffree == 0, separateMetadata: uint32(s.Type) == btrfsMagic,
	}
	if os.Geteuid() != 0 && !u.separateMetadata {
		u.rootOnly = int64(s.Bfree-s.Bavail) * block
	}
	return u, err
}

// allocate gives a range of a file its blocks without writing them.
func allocate(f *os.File, offset, size int64) error {
	return syscall.Fallocate(int(f.Fd()), 0, offset, size)
}
