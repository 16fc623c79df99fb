//go:build !linux

package cluster

import (
	"errors"
	"syscall"
)

func processAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func detach(string) error { return errors.ErrUnsupported }
