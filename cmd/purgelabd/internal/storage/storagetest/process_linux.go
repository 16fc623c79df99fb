package storagetest

import "syscall"

// processAttributes also let the kernel end the server if the test is killed.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
