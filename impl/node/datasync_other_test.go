//go:build !linux

package node

import "os"

// datasync makes the call with which package osfs syncs a file where fdatasync is missing.
func datasync(f *os.File) error { return f.Sync() }
