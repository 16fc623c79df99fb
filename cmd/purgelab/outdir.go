package main

import (
	"errors"
	"os"

	"purgelab/cmd/internal/atomicfile"
)

// makeDir creates the directory that a flag names. Failure is a usage error.
func makeDir(flag, dir string) error {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return usageError("--%s %s: not a directory", flag, dir)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return usageError("--%s: %w", flag, err)
	}
	return nil
}

// outError turns a failure to create a file below --out into a usage error.
func outError(err error) error {
	if errors.As(err, &atomicfile.CreateError{}) {
		return usageError("--out: %w", err)
	}
	return err
}
