package tracefiles

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/traces"
	"purgelab/traces/behaviours"
	"purgelab/traces/userspec"
	"purgelab/traces/vectors"
)

// Kind is what a file holds.
type Kind string

// The kinds of files.
const (
	Trace     Kind = "trace"
	Behaviour Kind = "behaviour"
	Vector    Kind = "test vector"
)

// kinds says how each kind of file is recognized: by a string near its start, or else by its extension.
var kinds = []struct {
	Kind
	mark, extension string
}{
	{Trace, `"` + traces.Format + `"`, ".ndjson"},
	{Behaviour, `"` + behaviours.Format + `"`, ".ndjson"},
	{Vector, `"#meta"`, vectors.Extension},
}

// holds reports whether a file is of one of the wanted kinds. A file whose content shows no kind counts by its
// name, so that a damaged one is reported instead of skipped.
func holds(file string, wanted ...Kind) bool {
	head := readHead(file)
	for _, k := range kinds {
		if bytes.Contains(head, []byte(k.mark)) {
			return slices.Contains(wanted, k.Kind)
		}
	}
	name := strings.ToLower(file)
	name = strings.TrimSuffix(strings.TrimSuffix(name, ".gz"), ".zst")
	for _, k := range kinds {
		if slices.Contains(wanted, k.Kind) && strings.HasSuffix(name, k.extension) {
			return true
		}
	}
	return false
}

// readHead returns the start of a regular file's text, if that begins with a JSON object.
func readHead(file string) []byte {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return nil // reading a pipe would consume it
	}
	f, err := history.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 4096)) // the file's reader reports an error
	if head = bytes.TrimSpace(head); !bytes.HasPrefix(head, []byte("{")) {
		return nil
	}
	return head
}

// Find replaces each directory in paths with the files of the wanted kinds below it, in lexical order. It also
// returns the other files. A directory without a wanted file is an error.
func Find(paths []string, wanted ...Kind) (files, skipped []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // its reader reports the error
			continue
		}
		before := len(files)
		err := fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
			switch file := filepath.Join(path, name); {
			case err != nil || entry.IsDir():
			case holds(file, wanted...):
				files = append(files, file)
			default:
				skipped = append(skipped, file)
			}
			return err
		})
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		if len(files) == before {
			return nil, nil, fmt.Errorf("%s: the directory contains no %s", path, wanted[0])
		}
	}
	return files, skipped, nil
}

// ReadTrace reads a trace from a file, which may be compressed.
func ReadTrace(file string) (*traces.Trace, error) { return read(file, traces.Read) }

// ReadEvents is like ReadTrace, for a trace of any module.
func ReadEvents(file string) (*userspec.Trace, error) { return read(file, userspec.Read) }

func read[T any](file string, parse func(io.Reader, string) (*T, error)) (*T, error) {
	f, err := open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	trace, err := parse(f, file)
	if err != nil && isHistory(file) {
		return nil, &traces.LineError{File: file, Line: 1, Err: errors.New("this is a client history, not a trace: check it with 'purgelab check'")}
	}
	return trace, err
}

// isHistory reports whether a regular file holds a client history in any format.
func isHistory(file string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false
	}
	r, err := new(foreign.Reader).ReadFiles([]string{file}, foreign.Auto)
	return err == nil && len(r.Ops) > 0
}

// open opens a file and decompresses it, as for a history.
func open(file string) (io.ReadCloser, error) {
	if _, err := os.Stat(file); err != nil {
		return nil, err
	}
	return history.Open(file)
}
