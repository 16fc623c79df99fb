package crashfs

import (
	"math"
	"slices"
	"sort"
)

// Capacity limits what a disk can hold. The zero value is no limit.
//
// A file takes each block to which something was written, even zeros, but not its holes. A directory takes one
// block. A file is freed once it has neither a name nor an open handle, without waiting for an fsync.
//
// On a full disk, Mkdir fails with vfs.ErrNoSpace. So does a write, after it has stored the part that fits.
type Capacity struct {
	// Bytes is the size of the disk. If the disk holds more, it is full, and nothing is lost.
	Bytes int64
	// BlockBytes is the unit of allocation. It must be positive, unless Bytes is 0 too.
	BlockBytes int64
}

// SetCapacity sets the size of the disk. Copies of the disk inherit it.
func (d *Disk) SetCapacity(c Capacity) { d.capacity = c }

// Capacity returns the size of the disk.
func (d *Disk) Capacity() Capacity { return d.capacity }

// Free returns the bytes that the disk can still allocate, or math.MaxInt64 if it has no limit.
func (d *Disk) Free() int64 {
	c := d.capacity
	if c == (Capacity{}) {
		return math.MaxInt64
	}
	return max(0, c.Bytes-c.Bytes%c.BlockBytes-d.Used(c.BlockBytes))
}

// Used returns the bytes that the files and directories take, if they are allocated in blocks of the given size.
func (d *Disk) Used(blockBytes int64) int64 {
	d.visit++
	blocks := d.root.blocks(d.visit, blockBytes)
	d.unlinked = slices.DeleteFunc(d.unlinked, func(n *node) bool { return !n.isOpen(d.boot) })
	for _, n := range d.unlinked {
		blocks += n.blocks(d.visit, blockBytes)
	}
	return blocks * blockBytes
}

// blocks counts the blocks of n and of everything below it, except the nodes that this walk has visited already.
func (n *node) blocks(visit uint64, blockBytes int64) int64 {
	if n.mark == visit {
		return 0
	}
	n.mark = visit
	if !n.dir {
		return n.data.allocated(0, n.data.size, blockBytes)
	}
	blocks := int64(1)
	for _, e := range n.cur {
		blocks += e.n.blocks(visit, blockBytes)
	}
	return blocks
}

// fitting returns how many of the given number of bytes can be written to a file at an offset.
func (d *Disk) fitting(n *node, offset int64, length int) int {
	if d.capacity == (Capacity{}) {
		return length
	}
	blockBytes := d.capacity.BlockBytes
	needs := func(length int) int64 {
		end := offset + int64(length)
		touched := blocksBelow(end, blockBytes) - offset/blockBytes
		return (touched - n.data.allocated(offset, end, blockBytes)) * blockBytes
	}
	if length == 0 || needs(length) == 0 { // Free walks the whole disk
		return length
	}
	free := d.Free()
	return sort.Search(length, func(i int) bool { return needs(i+1) > free })
}

// blocksBelow returns the number of blocks that begin below an offset.
func blocksBelow(offset, blockBytes int64) int64 { return (offset + blockBytes - 1) / blockBytes }

// handles counts the open handles of a file.
type handles struct {
	boot  uint64 // a crash closes all handles, so count is valid only during this boot
	count int
}

func (n *node) isOpen(boot uint64) bool { return n.open.boot == boot && n.open.count > 0 }

// open returns a new handle of a file.
func (d *Disk) open(n *node, path string) *file {
	if n.open.boot != d.boot {
		n.open = handles{boot: d.boot}
	}
	n.open.count++
	return &file{d: d, boot: d.boot, n: n, path: path}
}

// noteUnlinked is called when n, which may be nil, loses a name or is created without one.
func (d *Disk) noteUnlinked(n *node) {
	if n != nil && n.isOpen(d.boot) {
		d.unlinked = slices.DeleteFunc(d.unlinked, func(n *node) bool { return !n.isOpen(d.boot) })
		d.unlinked = append(d.unlinked, n)
	}
}
