package models

import (
	"fmt"
	"os"
	"path/filepath"
)

// Root returns the root directory of the purgelab source checkout. It searches upwards from the
// working directory, and then from the directory of the running executable.
func Root() (string, error) {
	var starts []string
	if wd, err := os.Getwd(); err == nil {
		starts = append(starts, wd)
	}
	if exe, err := os.Executable(); err == nil {
		starts = append(starts, filepath.Dir(exe))
	}
	for _, start := range starts {
		for dir := start; ; dir = filepath.Dir(dir) {
			if isSpec(filepath.Join(dir, "spec")) {
				return dir, nil
			}
			if dir == filepath.Dir(dir) {
				break
			}
		}
	}
	return "", fmt.Errorf("not inside a purgelab checkout: no spec directory in or above %v", starts)
}

// isSpec reports whether dir is a copy of the specification, that is, whether it contains the files
// manifest.json and Partition.tla.
func isSpec(dir string) bool {
	return isFile(filepath.Join(dir, Manifest)) && isFile(filepath.Join(dir, "Partition.tla"))
}

// ToolFolder is the directory of a checkout that may hold its own copy of TLC.
func ToolFolder(root string) string { return filepath.Join(root, ".tools") }
