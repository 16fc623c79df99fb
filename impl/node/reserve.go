package node

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"purgelab/impl/internal/reserve"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

const (
	// ballastFile holds a part of the reserve. It has no content.
	ballastFile = "reserve"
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
	return NewReserveFile(filepath.Join(dir, ballastFile), func(total int64) int64 { return cmp.Or(bytes, reserve.DefaultBytes(total)) })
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

func (r *Reserve) refresh() replica.Space { return reserve.Measure(volume{r}, r.size) }

func (r *Reserve) ballast() int64 {
	info, err := os.Stat(r.file)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (r *Reserve) growBallast(from, to int64) error {
	f, err := os.OpenFile(r.file, os.O_WRONLY|os.O_CREATE, 0o600)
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
	r.space.Spare = min(r.space.Spare, r.ballast()-r.space.Reserve) // a write has found nothing else free
	return reserve.Release(volume{r})
}

// Wrap returns a wrapper of fs that handles a full disk: a call that fails for lack of space
// releases some of the disk space that r has set aside, and is retried. fs must be on the same file
// system as r's directory.
func (r *Reserve) Wrap(fs vfs.FS) vfs.FS { return reserve.Wrap(fs, volume{r}) }

// volume is the file system of a Reserve, as package reserve sees it.
type volume struct{ *Reserve }

func (v volume) Usage() (free, total int64) {
	free, total, err := v.measure(filepath.Dir(v.file))
	if err != nil {
		return 0, 0
	}
	return free, total
}

func (v volume) Ballast() int64 { return v.ballast() }

func (v volume) ResizeBallast(from, to int64) error {
	if to < from {
		return os.Truncate(v.file, to)
	}
	err := v.growBallast(from, to)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return vfs.ErrNoSpace
	}
	return err
}

func (v volume) Wrote(bytes int) { v.written.Add(int64(bytes)) }
