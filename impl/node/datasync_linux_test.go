package node

import (
	"os"
	"syscall"
)

// datasync makes the call with which package osfs syncs a file.
func datasync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
