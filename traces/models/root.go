package models

import (
	"fmt"
	"os"
	"path/filepath"
)

// landmarks are the files that identify a checkout.
var landmarks = []string{filepath.Join("spec", "Partition.tla"), filepath.Join("spec", Manifest)}

// Root finds the enclosing checkout: the working directory or one of its parents, or
// else a directory above the running program.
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
			if isCheckout(dir) {
				return dir, nil
			}
			if dir == filepath.Dir(dir) {
				break
			}
		}
	}
	return "", fmt.Errorf("not inside a purgelab checkout: no %s in or above %v", landmarks[0], starts)
}

func isCheckout(dir string) bool {
	for _, name := range landmarks {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			return false
		}
	}
	return true
}

// ToolFolder is the directory of a checkout that may hold its own copy of TLC.
func ToolFolder(root string) string { return filepath.Join(root, ".tools") }
