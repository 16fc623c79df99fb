package node

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"purgelab/impl/internal/reserve"
	"purgelab/impl/vfs"
)

// spareInodes is the number of empty files that a Reserve holds. A purge creates about six before it removes any.
const spareInodes = 64

// ballast is a file without content that holds disk blocks. It implements the part of reserve.Volume that concerns it.
type ballast struct {
	path string
	// hollow is set once the file system has accepted an allocation without making it, as ZFS does.
	hollow bool
}

// Ballast returns the bytes that the file holds. A copy may be sparse, and hold fewer than its size.
func (b *ballast) Ballast() int64 {
	var s syscall.Stat_t
	if syscall.Stat(b.path, &s) != nil {
		return 0
	}
	return min(s.Size, s.Blocks*512)
}

// ResizeBallast changes the size of the file, and fills its holes if it grows.
func (b *ballast) ResizeBallast(from, to int64) error {
	if to < from {
		return os.Truncate(b.path, to)
	}
	if b.hollow {
		return nil
	}
	err := b.grow(from, to)
	b.hollow = err == nil && b.Ballast() < to/2
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return vfs.ErrNoSpace
	}
	return err
}

// grow allocates the file in the steps in which it shrinks, because btrfs frees only whole extents.
func (b *ballast) grow(from, to int64) error {
	f, err := os.OpenFile(b.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	for at := int64(0); at < to && err == nil; at += reserve.MaxStep {
		size := min(reserve.MaxStep, to-at)
		err = allocate(f, at, size)
		if errors.Is(err, errors.ErrUnsupported) {
			_, err = f.WriteAt(make([]byte, size), at)
		}
	}
	if err != nil {
		return errors.Join(err, f.Truncate(from))
	}
	return nil
}

// inodeBallast is a directory of empty files, named 0, 1 and so on, that hold inodes.
type inodeBallast struct {
	dir  string // "" if there is none
	held int    // files that are known to exist
}

// fill creates the missing files, and reports whether the file system had inodes for all of them.
func (b *inodeBallast) fill() bool {
	if b.dir == "" || b.held == spareInodes {
		return true
	}
	err := os.MkdirAll(b.dir, 0o700)
	for err == nil && b.held < spareInodes {
		err = os.WriteFile(b.name(b.held), nil, 0o600)
		if err == nil {
			b.held++
		}
	}
	return !errors.Is(err, syscall.ENOSPC)
}

// release removes one file, and reports whether there was one.
func (b *inodeBallast) release() bool {
	for i := spareInodes - 1; i >= 0 && b.dir != ""; i-- { // an earlier process may have left more than held
		if os.Remove(b.name(i)) == nil {
			b.held = min(b.held, i)
			return true
		}
	}
	return false
}

func (b *inodeBallast) name(i int) string { return filepath.Join(b.dir, strconv.Itoa(i)) }
