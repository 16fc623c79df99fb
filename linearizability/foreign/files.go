package foreign

import (
	"bufio"
	"errors"
	"fmt"
	"path/filepath"

	"purgelab/linearizability/history"
)

// ReadFiles reads the files at paths and merges them into one history. It accepts any file that
// history.Open does.
func (r *Reader) ReadFiles(paths []string, format Format) (*Recording, error) {
	if len(paths) == 0 {
		return nil, errors.New("no history file was given")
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
	r.file, _ = f.(progress)
	defer func() { r.file = nil }()
	return r.Add(path, format, bufio.NewReaderSize(f, headSize))
}

// progress is a file that knows which fraction of it has been read.
type progress interface{ Progress() float64 }

// estimateFrom is how many operations must have been read before the reader estimates the total
// number in the file.
const estimateFrom = 1 << 14

// nextCapacity returns the new capacity for the list of operations when it is full. Operations are
// large and costly to copy, so a long list grows in one step to the size that is estimated for the
// whole file. The estimate is generous, because capacity that is never written takes no memory.
func (r *Reader) nextCapacity() int {
	n := len(r.ops)
	if n < estimateFrom || r.file == nil || r.file.Progress() == 0 {
		return min(max(2*n, 1), maxOperations+1)
	}
	return min(max(int(1.3*float64(n)/r.file.Progress()), n+n/4), 64*n, maxOperations+1)
}
