package cluster

import "syscall"

// processAttributes also let the kernel end the child if the probe is killed.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
