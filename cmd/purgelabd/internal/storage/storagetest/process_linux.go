package storagetest

import "syscall"

// processAttributes put a database server in its own process group, and make the kernel kill it if
// the test process dies.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
