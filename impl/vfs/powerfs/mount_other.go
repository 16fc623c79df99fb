//go:build !linux

package powerfs

import (
	"errors"
	"os/exec"
)

func (d *Disk) mount() error { return ErrUnavailable }

// hosted is empty, because only Linux has a Host.
type hosted struct{}

func (h *Host) mount() error   { return ErrUnavailable }
func (h *Host) attach(*Disk)   {}
func (h *Host) detach(*Disk)   {}
func (h *Host) unmount() error { return nil }

func mountImage(string, string) (Volume, error) { return nil, errors.ErrUnsupported }

// openFiles is empty, because only Linux has open files on a Disk.
type openFiles struct{}

func (d *Disk) recount()     {}
func (d *Disk) awaitCloses() {}

func (h *Host) chooseWriteBack()                         {}
func (h *Host) writeBack(*Disk, func(string) bool) error { return ErrUnavailable }

// starter is empty, because only Linux mounts a Disk.
type starter struct{}

func (*starter) start(*exec.Cmd) error { return ErrUnavailable }
func (d *Disk) releaseStarter()        {}

// Wait is cmd.Wait for a program that Start may have started.
func Wait(cmd *exec.Cmd) error { return cmd.Wait() }
