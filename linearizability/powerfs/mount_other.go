//go:build !linux

package powerfs

import "errors"

func (d *Disk) mount() error { return ErrUnavailable }

func mountImage(string, string, bool) (Volume, error) { return nil, errors.ErrUnsupported }
