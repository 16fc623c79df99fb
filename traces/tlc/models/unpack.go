package models

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
)

// specFile is one file of a specification. Its path is relative and slash-separated.
type specFile struct {
	path string
	text []byte
}

// readAll reads every file of spec, in lexical order.
func readAll(spec fs.FS) ([]specFile, error) {
	var files []specFile
	err := fs.WalkDir(spec, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(spec, path)
		files = append(files, specFile{path, text})
		return err
	})
	return files, err
}

// Unpack returns a directory below cache that holds the files of spec, for TLC to read.
// The directory is named after their contents, so different versions of a program do not
// share one. Missing or altered files are restored. Concurrent calls are safe, because
// each file is replaced atomically and all callers write the same bytes.
func Unpack(spec fs.FS, cache string) (string, error) {
	files, err := readAll(spec)
	if err != nil {
		return "", fmt.Errorf("unpack the specification: %w", err)
	}
	h := sha256.New()
	for _, f := range files {
		fmt.Fprintf(h, "%q %d\n%s", f.path, len(f.text), f.text)
	}
	dir := filepath.Join(cache, "spec-"+hex.EncodeToString(h.Sum(nil)[:8]))
	for _, f := range files {
		path := filepath.Join(dir, filepath.FromSlash(f.path))
		if text, err := os.ReadFile(path); err == nil && bytes.Equal(text, f.text) {
			continue
		}
		if err := replaceFile(path, f.text); err != nil {
			return "", fmt.Errorf("unpack the specification: %w", err)
		}
	}
	return dir, nil
}

// Export copies the files of spec into dir for editing. It never overwrites: if a file in
// dir differs from its original, Export writes nothing and names the file. It returns the
// number of files written, which excludes those that were there already.
func Export(spec fs.FS, dir string) (int, error) {
	files, err := readAll(spec)
	if err != nil {
		return 0, err
	}
	var missing []specFile
	var edited []string
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(f.path)))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, f)
		case err != nil:
			return 0, err
		case !bytes.Equal(text, f.text):
			edited = append(edited, f.path)
		}
	}
	if len(edited) > 0 {
		return 0, fmt.Errorf("%s: refusing to overwrite files that differ from the specification: %s; nothing was written, choose another directory", dir, strings.Join(edited, ", "))
	}
	for i, f := range missing {
		if err := replaceFile(filepath.Join(dir, filepath.FromSlash(f.path)), f.text); err != nil {
			return i, err
		}
	}
	return len(missing), nil
}

// replaceFile writes a file atomically and creates its directory if necessary.
func replaceFile(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return renameio.WriteFile(path, text, 0o644)
}
