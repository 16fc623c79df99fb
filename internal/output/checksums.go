package output

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"purgelab/internal/textfile"
)

// ChecksumsFile lists the checksums of the files that purgelab wrote into its directory. It exists only while it lists
// a file. Its lines are sorted, and each has a quoted name and a checksum:
//
//	"history.jsonl" 5f0c3a9be1d27c44
//
// A file has the lines of its old and its new contents while it changes, so a killed command leaves nothing that seems edited.
const ChecksumsFile = ".purgelab-checksums"

// maxChecksumsMiB allows for millions of files.
const maxChecksumsMiB = 256

// listedChecksums returns none unless the file is listed.
func listedChecksums(path string) (checksums []string, _ error) {
	path = resolved(path)
	lines, err := readChecksums(path)
	for _, line := range lines {
		if checksum, found := strings.CutPrefix(line, linePrefix(path)); found {
			checksums = append(checksums, strings.TrimSpace(checksum))
		}
	}
	return checksums, err
}

// listAround lists the new checksum of a file, calls change to give it those contents, and then drops its old checksum.
func listAround(path, checksum string, sync bool, change func() error) error {
	old, err := listedChecksums(path)
	if err != nil {
		return err
	}
	if err := setChecksums(path, sync, append(old, checksum)...); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	return setChecksums(path, sync, checksum)
}

func unlist(path string) error {
	if _, err := os.Lstat(checksumsBeside(resolved(path))); err != nil {
		return nil
	}
	return setChecksums(path, false)
}

// setChecksums replaces the lines of a file.
func setChecksums(path string, sync bool, checksums ...string) error {
	path = resolved(path)
	defer lockDirectory(filepath.Dir(path))()
	old, err := readChecksums(path)
	if err != nil {
		return err
	}
	prefix := linePrefix(path)
	lines := slices.DeleteFunc(slices.Clone(old), func(line string) bool { return strings.HasPrefix(line, prefix) })
	for _, checksum := range checksums {
		if place, found := slices.BinarySearch(lines, prefix+checksum); !found {
			lines = slices.Insert(lines, place, prefix+checksum)
		}
	}
	switch {
	case slices.Equal(lines, old):
		return nil
	case len(lines) == 0:
		return os.Remove(checksumsBeside(path))
	}
	f, err := newPending(checksumsBeside(path))
	if err != nil {
		return err
	}
	defer f.Cleanup()
	if _, err := f.WriteString(strings.Join(lines, "\n") + "\n"); err != nil {
		return err
	}
	return f.commit(sync)
}

// resolved follows symbolic links, so that a file has one checksum under all its names.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// readChecksums returns the lines of the ChecksumsFile beside a file, if there is one.
func readChecksums(path string) ([]string, error) {
	text, err := textfile.ReadFile(checksumsBeside(path), maxChecksumsMiB)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }), err
}

func checksumsBeside(path string) string { return filepath.Join(filepath.Dir(path), ChecksumsFile) }

func linePrefix(path string) string { return strconv.Quote(filepath.Base(path)) + " " }

// lockDirectory keeps other goroutines and commands from changing the directory's ChecksumsFile. On a file system without locks,
// one of them may drop the line of another, whose file then needs --force.
func lockDirectory(dir string) (unlock func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}
	}
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
	return func() {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a child that is starting may share the descriptor
		_ = f.Close()
	}
}
