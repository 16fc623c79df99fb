package node

import "purgelab/impl/vfs"

const (
	// A file is prefilled after prefillAfter consecutive writes of at most smallWrite bytes, so
	// that neither idle partitions nor large batches pay for it.
	prefillAfter = 64
	smallWrite   = 8 << 10
	prefillBytes = 64 << 10
)

var zeros [prefillBytes]byte

// prefillFS speeds up the journal's small fsynced writes to a preallocated file. Such a file is
// sparse, so the first write to each block allocates it, and the next fsync must write the file's
// metadata too. prefillFS writes zeros ahead of the data, which allocates many blocks at once. That
// changes no content, because it writes only where the file already reads as zeros.
type prefillFS struct{ vfs.FS }

// Create implements vfs.FS.
func (fs prefillFS) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := fs.FS.Create(label, path)
	if err != nil {
		return nil, err
	}
	return &prefillFile{File: f}, nil
}

type prefillFile struct {
	vfs.File
	size  int64 // as set by Truncate
	hole  int64 // nothing was written at or above this offset
	small int   // consecutive small writes
}

func (f *prefillFile) Truncate(label vfs.Label, size int64) error {
	f.size = 0 // unknown after a failure
	err := f.File.Truncate(label, size)
	if err == nil {
		f.size = size
	}
	return err
}

func (f *prefillFile) WriteAt(label vfs.Label, p []byte, off int64) (int, error) {
	f.small++
	if len(p) > smallWrite {
		f.small = 0
	}
	end := off + int64(len(p))
	reachesHole := end > f.hole
	f.hole = max(f.hole, end)
	n, err := f.File.WriteAt(label, p, off)
	if fill := min(prefillBytes, f.size-end); err == nil && reachesHole && f.small >= prefillAfter && fill > 0 {
		f.hole += fill
		_, _ = f.File.WriteAt(label, zeros[:fill], end) // after a failure the range still reads as zeros
	}
	return n, err
}
