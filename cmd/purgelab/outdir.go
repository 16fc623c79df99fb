package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/internal/output"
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

// reserveDir creates a directory in parent that no other process has created. It adds a number to a name that is
// taken. The function release removes what reserveDir has created, if that has stayed empty.
func reserveDir(parent, name string) (dir string, release func(), err error) {
	_, absent := os.Lstat(parent)
	if err := makeDir("out", parent); err != nil {
		return "", nil, err
	}
	dir = filepath.Join(parent, name)
	for n := 2; ; n++ {
		if err = os.Mkdir(dir, 0o755); err == nil {
			break
		} else if !errors.Is(err, os.ErrExist) {
			return "", nil, usageError("--out: %w", err)
		}
		dir = filepath.Join(parent, fmt.Sprint(name, "-", n))
	}
	return dir, func() {
		if output.RemoveIfEmpty(dir) && absent != nil {
			output.RemoveIfEmpty(parent) // not if another probe uses it
		}
	}, nil
}

// prepareOutput checks the file that a flag names, if any, and creates its directory, so that a bad
// path is refused before the work begins.
func prepareOutput(flag, file string, kind output.Kind) error {
	if file == "" {
		return nil
	}
	if err := output.Prepare(file, kind); err != nil {
		return usageError("--%s: %w", flag, err)
	}
	return nil
}
