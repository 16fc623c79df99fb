package tracefiles

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Find replaces each directory in paths with the *.ndjson files below it, in lexical order. It does
// not look at their contents, so that a damaged trace is reported instead of skipped. A directory without
// such a file is an error.
func Find(paths []string) ([]string, error) {
	var files []string
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // its reader reports the error
			continue
		}
		before := len(files)
		err := fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() && filepath.Ext(name) == ".ndjson" {
				files = append(files, filepath.Join(path, name))
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if len(files) == before {
			return nil, fmt.Errorf("%s: the directory contains no trace (*.ndjson)", path)
		}
	}
	return files, nil
}
