package node

import (
	"cmp"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

const (
	// The default reserve is an eighth of the file system, and at most maxReserve.
	maxReserve = 256 << 20
	// ballastFile holds half of the reserve, and at most maxBallast. It has no content.
	ballastFile = "reserve"
	maxBallast  = 8 << 20
	// ballastStep is how much of the ballast one failed write releases.
	ballastStep = 256 << 10
	// measureEvery is how long a measurement of the free space stays valid.
	measureEvery = 50 * time.Millisecond
)

// Reserve keeps part of a file system free for the replicas in one directory, so that they can
// still delete messages when it is full.
//
// Replicas stop taking messages when Space reports that only the reserve is left. That does not
// stop other programs, so part of the reserve is allocated to a ballast file. On a file system that
// Wrap returns, a write that finds no space shrinks the ballast and is retried. The ballast grows
// back when there is room. A Reserve is safe for concurrent use.
type Reserve struct {
	file    string // the ballast
	size    func(total int64) int64
	measure func(dir string) (free, total int64, err error)
	written atomic.Int64 // bytes written since the last measurement

	mu       sync.Mutex
	space    replica.Space
	measured time.Time
}

// NewReserve returns a Reserve, which keeps disk space free so that the replicas in dir can still
// delete messages when the disk fills up. A size of 0 bytes selects the default. NewReserve does
// not touch dir, which the caller must lock before the first use.
func NewReserve(dir string, bytes int64) *Reserve {
	return NewReserveFile(filepath.Join(dir, ballastFile), func(total int64) int64 { return cmp.Or(bytes, min(total/8, maxReserve)) })
}

// NewReserveFile is like NewReserve, but takes the path of the ballast file, and a function from the
// size of the file system to that of the reserve.
func NewReserveFile(path string, size func(total int64) int64) *Reserve {
	return &Reserve{file: path, size: size, measure: freeSpace}
}

// Measure is like Space, but never uses an earlier measurement. It is for a caller that does not write
// through Wrap.
func (r *Reserve) Measure() replica.Space {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refresh()
}

// Space returns the disk's free space, for use as replica.Config.Space. A file system that does not
// report its size is never full.
func (r *Reserve) Space() replica.Space {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.measured) >= measureEvery {
		r.written.Store(0)
		r.space, r.measured = r.refresh(), time.Now()
	}
	return replica.Space{Spare: r.space.Spare - r.written.Load(), Reserve: r.space.Reserve}
}

func (r *Reserve) refresh() replica.Space {
	free, total, err := r.measure(filepath.Dir(r.file))
	if err != nil || total == 0 {
		return replica.Space{Spare: math.MaxInt64 / 2}
	}
	s, ballast := replica.Space{Reserve: r.size(total)}, r.ballast()
	s.Spare = free + ballast - s.Reserve
	if want := min(s.Reserve/2, maxBallast); s.Spare >= 0 && ballast < want {
		// A quota limits the directory without showing in the free space.
		if err := r.growBallast(ballast, want); errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			s.Spare = -1
		}
	}
	return s
}

func (r *Reserve) ballast() int64 {
	info, err := os.Stat(r.file)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (r *Reserve) growBallast(from, to int64) error {
	f, err := os.OpenFile(r.file, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if err = allocate(f, to); errors.Is(err, errors.ErrUnsupported) {
		_, err = f.WriteAt(make([]byte, to-from), from)
	}
	if err != nil {
		return errors.Join(err, f.Truncate(from))
	}
	return nil
}

// Release shrinks the ballast file, which holds reserved disk space, and reports whether that freed
// anything.
func (r *Reserve) Release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.space.Spare = min(r.space.Spare, -1)
	ballast := r.ballast()
	return ballast > 0 && os.Truncate(r.file, max(0, ballast-ballastStep)) == nil
}

// retry runs call. While call fails for lack of disk space, retry frees some of the reserved space
// and runs it again.
func (r *Reserve) retry(call func() error) error {
	for {
		if err := call(); !errors.Is(err, vfs.ErrNoSpace) || !r.Release() {
			return err
		}
	}
}

// Wrap returns a wrapper of fs that handles a full disk: a call that fails for lack of space
// releases some of the disk space that r has set aside, and is retried. fs must be on the same file
// system as r's directory.
func (r *Reserve) Wrap(fs vfs.FS) vfs.FS { return reservedFS{fs, r} }

type reservedFS struct {
	vfs.FS
	reserve *Reserve
}

func (fs reservedFS) Create(label vfs.Label, path string) (vfs.File, error) {
	return fs.open(func() (vfs.File, error) { return fs.FS.Create(label, path) })
}

func (fs reservedFS) Open(path string) (vfs.File, error) {
	return fs.open(func() (vfs.File, error) { return fs.FS.Open(path) })
}

func (fs reservedFS) open(open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := fs.reserve.retry(func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return reservedFile{f, fs.reserve}, nil
}

func (fs reservedFS) Rename(label vfs.Label, from, to string) error {
	return fs.reserve.retry(func() error { return fs.FS.Rename(label, from, to) })
}

func (fs reservedFS) Mkdir(label vfs.Label, path string) error {
	return fs.reserve.retry(func() error { return fs.FS.Mkdir(label, path) })
}

func (fs reservedFS) Link(label vfs.Label, from, to string) error {
	return fs.reserve.retry(func() error { return fs.FS.Link(label, from, to) })
}

// reservedFile is a file whose writes can use the reserved disk space. It never retries Sync,
// because a second fsync may falsely succeed.
type reservedFile struct {
	vfs.File
	reserve *Reserve
}

func (f reservedFile) WriteAt(label vfs.Label, p []byte, off int64) (n int, err error) {
	err = f.reserve.retry(func() (err error) {
		n, err = f.File.WriteAt(label, p, off)
		return err
	})
	f.reserve.written.Add(int64(n))
	return n, err
}

func (f reservedFile) Truncate(label vfs.Label, size int64) error {
	return f.reserve.retry(func() error { return f.File.Truncate(label, size) })
}
