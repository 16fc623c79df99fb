package foreign

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/s2"

	"purgelab/linearizability/history"
)

// ReadFiles reads one history from files that history.Open can open, and finishes r.
// If Native is set, a single file is first tried with history.ReadCanonical.
func (r *Reader) ReadFiles(paths []string, format Format) (*Recording, error) {
	if len(paths) == 0 {
		return nil, errors.New("no history file was given")
	}
	if len(paths) == 1 && r.Native != nil && (format == Auto || format == Purgelab) {
		return r.readCanonicalFirst(paths[0], format)
	}
	seen := map[string]bool{}
	for _, path := range paths {
		if seen[filepath.Clean(path)] {
			return nil, fmt.Errorf("cannot merge %q with itself", path)
		}
		seen[filepath.Clean(path)] = true
		if err := r.addFile(path, format); err != nil {
			return nil, err
		}
	}
	return r.Finish()
}

func (r *Reader) addFile(path string, format Format) error {
	f, err := history.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return r.Add(path, format, f)
}

// readCanonicalFirst starts over with the general reader at the first line that is
// not canonical. In a file that another program wrote, that is one of the first.
func (r *Reader) readCanonicalFirst(path string, format Format) (*Recording, error) {
	f, err := history.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var in io.Reader = f
	startOver := func() error { return r.addFile(path, format) }
	if !reopenable(path) {
		var consumed bytes.Buffer // compressed, since it may be the whole history
		w := s2.NewWriter(&consumed, s2.WriterConcurrency(1))
		in = io.TeeReader(f, w)
		startOver = func() error {
			if err := w.Close(); err != nil {
				return err
			}
			return r.Add(path, format, io.MultiReader(s2.NewReader(&consumed), f))
		}
	}
	if ops, ok := history.ReadCanonical(in); ok && len(ops) > 0 && r.Native(ops) {
		return &Recording{Format: Purgelab, Native: ops, Source: Source{files: []sourceFile{{name: path}}}}, nil
	}
	if err := startOver(); err != nil {
		return nil, err
	}
	return r.Finish()
}

func reopenable(path string) bool {
	info, err := os.Lstat(path) // not Stat: /dev/stdin may share its offset with an open file
	return path != history.Stdin && err == nil && info.Mode().IsRegular()
}
