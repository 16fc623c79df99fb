package node

import "syscall"

func bootName() (string, error) { return syscall.Sysctl("kern.bootsessionuuid") }
