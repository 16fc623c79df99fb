//go:build !linux && !darwin

package node

import (
	"errors"
	"os"
)

func measureUsage(string) (usage, error) { return usage{}, errors.ErrUnsupported }

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }
