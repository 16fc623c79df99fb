package node

import (
	"cmp"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/internal/reserve"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

const (
	// ballastFile holds a part of the reserve, and inodeDir some inodes. Neither has content.
	ballastFile, inodeDir = "reserve", "reserve-inodes"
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
	size    func(total int64) int64
	measure func(dir string) (usage, error)
	written atomic.Int64 // bytes written since the last measurement

	mu       sync.Mutex
	space    replica.Space
	measured time.Time
	blocks   ballast
	inodes   inodeBallast
	rootOnly int64 // the most that usage has reported; it falls as root uses its share
}

// usage is the state of a file system.
type usage struct {
	// free is what an unprivileged user can still write, and rootOnly what is free beyond that, but not for this process.
	free, rootOnly, total int64
	noInodes              bool
	separateMetadata      bool // metadata may run out of room although blocks for data are free
}

// NewReserve returns a Reserve, which keeps disk space free so that the replicas in dir can still
// delete messages when the disk fills up. A size of 0 bytes selects the default. NewReserve does
// not touch dir, which the caller must lock before the first use.
func NewReserve(dir string, bytes int64) *Reserve {
	r := NewReserveFile(filepath.Join(dir, ballastFile), func(total int64) int64 { return cmp.Or(bytes, reserve.DefaultBytes(total)) })
	r.inodes.dir = filepath.Join(dir, inodeDir)
	return r
}

// NewReserveFile is like NewReserve, but takes the path of the ballast file, and a function from the
// size of the file system to that of the reserve. It holds no inodes.
func NewReserveFile(path string, size func(total int64) int64) *Reserve {
	return &Reserve{blocks: ballast{path: path}, size: size, measure: measureUsage}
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

// refresh measures the file system, and grows both ballasts if there is room. A disk without spare inodes counts as full.
func (r *Reserve) refresh() replica.Space {
	u := r.usage()
	r.rootOnly = max(r.rootOnly, u.rootOnly)
	s := reserve.Measure(volume{&r.blocks, u, r.cover(u)}, r.size)
	if s.Spare >= 0 && u.total > 0 && !r.inodes.fill() {
		s.Spare = -1
	}
	return s
}

// usage returns zero if the file system does not report it.
func (r *Reserve) usage() usage {
	u, err := r.measure(filepath.Dir(r.blocks.path))
	if err != nil {
		return usage{}
	}
	return u
}

// cover returns the bytes that the ballast holds in addition. If root has used its share of the file system, freed blocks
// refill that share first. The ballast covers it, unless that would take more than three quarters of the reserve's size.
func (r *Reserve) cover(u usage) int64 {
	if r.rootOnly > r.size(u.total)/4*3 {
		return 0
	}
	return r.rootOnly
}

// Limits returns a sentence for each way of filling the file system after which a removal may fail.
func (r *Reserve) Limits() (limits []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh()
	u := r.usage()
	switch {
	case u.total == 0:
		return []string{"the file system does not report its size, so the node keeps no reserve"}
	case r.blocks.hollow:
		return []string{"the file system does not preallocate, so another program can take the whole reserve"}
	}
	if u.separateMetadata {
		limits = append(limits, "btrfs needs room for metadata, which the reserve cannot hold against another program")
	}
	if r.cover(u) < r.rootOnly {
		limits = append(limits, fmt.Sprintf("a root process can fill the %d MiB that the file system keeps for root, and freed blocks then go there; "+
			"a reserve of %d MiB, or tune2fs -m 0, prevents that", r.rootOnly>>20, r.rootOnly/3*4>>20+1))
	}
	return limits
}

// Release frees a spare inode if the file system has no other, or else shrinks the ballast file. It reports whether that
// freed anything.
func (r *Reserve) Release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.usage()
	if u.noInodes && r.inodes.release() {
		r.space.Spare = min(r.space.Spare, -1)
		return true
	}
	r.space.Spare = min(r.space.Spare, r.blocks.Ballast()-r.cover(u)-r.space.Reserve) // a write has found nothing else free
	return reserve.Release(volume{&r.blocks, u, 0})
}

// ReleaseAfter is Release for a call that has failed the given number of times in a row. It frees more and more
// after many failures, so that a call which the reserve cannot help soon gives up.
func (r *Reserve) ReleaseAfter(failures int) bool { return reserve.ReleaseAfter(failures, r.Release) }

// Wrap returns a wrapper of fs that handles a full disk: a call that fails for lack of space
// releases some of the disk space that r has set aside, and is retried. fs must be on the same file
// system as r's directory.
func (r *Reserve) Wrap(fs vfs.FS) vfs.FS { return reserve.Wrap(fs, owner{r}) }

// owner implements reserve.Owner.
type owner struct{ *Reserve }

func (o owner) Wrote(bytes int) { o.written.Add(int64(bytes)) }

// volume implements reserve.Volume. It hides the first cover bytes of the ballast.
type volume struct {
	blocks *ballast
	usage  usage
	cover  int64
}

func (v volume) Usage() (free, total int64) { return v.usage.free, v.usage.total }

func (v volume) Ballast() int64 { return v.blocks.Ballast() - v.cover }

func (v volume) ResizeBallast(from, to int64) error {
	return v.blocks.ResizeBallast(from+v.cover, to+v.cover)
}
