package powerfs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"slices"
)

// The kinds of disk. FUSE is a Disk, and each of the others is an Image with that file system.
const (
	FUSE  = "fuse"
	Ext4  = "ext4"
	XFS   = "xfs"
	Btrfs = "btrfs"
)

// Kinds lists the kinds of disk. The first is the default.
var Kinds = []string{FUSE, Ext4, XFS, Btrfs}

// Volume is a mounted file system that can lose power.
type Volume interface {
	// Start starts a program that uses the volume. The function Wait waits for it.
	Start(*exec.Cmd) error
	// CutPower may precede LosePower as soon as the users have been sent SIGKILL. Without it, an fsync
	// in progress completes before its process exits.
	CutPower() error
	// LosePower drops unsynced changes and mounts the file system again. Its users must have exited. The
	// result is nil if only the kernel knows what was dropped.
	LosePower(State, *rand.Rand) (*Loss, error)
	// Sync makes every change durable.
	Sync() error
	// Unmount detaches the file system and frees its storage. Its users must have exited.
	Unmount() error
}

// fileSystem says how to format and mount an Image.
type fileSystem struct {
	// mkfs is the command that formats a file, without that file. packageName provides it.
	mkfs        []string
	packageName string
	// options are those of mount. They postpone the periodic commit, so that a power loss finds as
	// little committed as a real one may. XFS has no such option, and commits every 30 s.
	options string
}

var fileSystems = map[string]fileSystem{
	Ext4:  {[]string{"mkfs.ext4", "-q", "-F", "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1"}, "e2fsprogs", "commit=600,noinit_itable"},
	XFS:   {[]string{"mkfs.xfs", "-q", "-K"}, "xfsprogs", ""},
	Btrfs: {[]string{"mkfs.btrfs", "-q", "-K"}, "btrfs-progs", "commit=300"},
}

// Check returns the reason why this machine cannot mount a disk of the given kind, as far as that is
// known without trying.
func Check(kind string) error {
	if !slices.Contains(Kinds, kind) {
		return fmt.Errorf("unknown disk %q; the disks are %v", kind, Kinds)
	}
	fs, isImage := fileSystems[kind]
	switch {
	case !isImage:
		return nil
	case runtime.GOOS != "linux":
		return fmt.Errorf("the disk %s needs Linux", kind)
	case os.Geteuid() != 0:
		return fmt.Errorf("the disk %s needs root, because it mounts an image on a loop device", kind)
	}
	if _, err := exec.LookPath(fs.mkfs[0]); err != nil {
		return fmt.Errorf("the disk %s needs %s (package %s) on PATH", kind, fs.mkfs[0], fs.packageName)
	}
	if _, err := os.Stat(loopControl); err != nil {
		return fmt.Errorf("the disk %s needs loop devices, which a container usually lacks: %w", kind, err)
	}
	return nil
}

const loopControl = "/dev/loop-control"

// MountKind mounts an empty disk of the given kind on dir. An Image keeps its file in the parent of dir.
// Unless anyUser is set, which needs root, the kernel refuses other users all access to a Disk.
func MountKind(kind, dir string, anyUser bool) (Volume, error) {
	if err := Check(kind); err != nil {
		return nil, err
	}
	if kind != FUSE {
		return mountImage(kind, dir)
	}
	d, err := mountDisk(dir, anyUser)
	if err != nil {
		return nil, errors.Join(err, d.Unmount())
	}
	return d, nil
}
