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
// A file is unlisted while it changes, so a killed command leaves nothing that seems edited.
const ChecksumsFile = ".purgelab-checksums"

// maxChecksumsMiB allows for millions of files.
const maxChecksumsMiB = 256

// listedChecksum returns "" unless the file is listed.
func listedChecksum(path string) (string, error) {
	defer lockDirectory(filepath.Dir(path))()
	lines, err := readChecksums(path)
	for _, line := range lines {
		if checksum, found := strings.CutPrefix(line, linePrefix(path)); found {
			return strings.TrimSpace(checksum), nil
		}
	}
	return "", err
}

// list stores the checksum of a file that has just been written, if its kind needs that.
func (k Kind) list(path string) error {
	if info, err := os.Stat(path); !k.listed || err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return setChecksum(path, Checksum(path))
}

func unlist(path string) error {
	if _, err := os.Lstat(checksumsBeside(path)); err != nil {
		return nil
	}
	return setChecksum(path, "")
}

// setChecksum replaces the line of a file, or removes it if checksum is "".
func setChecksum(path, checksum string) error {
	defer lockDirectory(filepath.Dir(path))()
	old, err := readChecksums(path)
	if err != nil {
		return err
	}
	prefix := linePrefix(path)
	lines := slices.DeleteFunc(slices.Clone(old), func(line string) bool { return strings.HasPrefix(line, prefix) })
	if checksum != "" {
		place, _ := slices.BinarySearch(lines, prefix)
		lines = slices.Insert(lines, place, prefix+checksum)
	}
	switch {
	case slices.Equal(lines, old):
		return nil
	case len(lines) == 0:
		return os.Remove(checksumsBeside(path))
	}
	return os.WriteFile(checksumsBeside(path), []byte(strings.Join(lines, "\n")+"\n"), 0o666)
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

// lockDirectory keeps other goroutines and commands from the directory's ChecksumsFile. On a file system without locks,
// one of them may drop the line of another, whose file then counts as one without a checksum.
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
