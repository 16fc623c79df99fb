package cluster

import (
	"os/exec"
	"syscall"
)

// processAttributes puts a child in its own process group, and makes the kernel kill the child if
// the probe dies.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// detach removes a FUSE mount that is still in use. For root, all its calls fail at once. Otherwise they do when this process ends.
func detach(dir string) error {
	if err := syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH); err != syscall.EPERM {
		return err
	}
	return exec.Command("fusermount3", "-u", "-z", dir).Run()
}
