package crashfs

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
)

// extentBytes is the unit in which a file takes memory, and in which copies of it share memory.
const extentBytes = 16 << 10

// Contents holds the bytes of a file. Its holes take no memory. The zero value is an empty file.
type Contents struct {
	size int64
	// extents is sorted by offset, and none reaches beyond size. The bytes outside them are zeros.
	extents []extent
	// shared is set if another copy may use the same list of extents.
	shared bool
	// holes is sorted, and no two adjoin. Copies share the list, so it is never changed in place.
	holes []hole
}

// An extent holds the first bytes of one unit of a file.
type extent struct {
	offset int64  // a multiple of extentBytes
	data   []byte // at most extentBytes
	// shared is set if another copy may use the same array as data.
	shared bool
}

func (e *extent) end() int64 { return e.offset + int64(len(e.data)) }

// Size returns the length of the file.
func (c Contents) Size() int64 { return c.size }

// Data yields the parts of the file that may differ from zero, by rising offset. Files with equal bytes yield equal
// parts, and each part begins at a multiple of 16 KiB. The caller must not change them.
func (c Contents) Data() iter.Seq2[int64, []byte] {
	return func(yield func(int64, []byte) bool) {
		for _, e := range c.extents {
			if data := bytes.TrimRight(e.data, "\x00"); len(data) > 0 && !yield(e.offset, data) {
				return
			}
		}
	}
}

// Range returns a copy of the bytes [from, to), which must lie within the file.
func (c Contents) Range(from, to int64) []byte {
	p := make([]byte, to-from)
	c.read(p, from)
	return p
}

// Bytes returns a copy of the whole file, including its holes.
func (c Contents) Bytes() []byte { return c.Range(0, c.size) }

// find returns the index of the extent for the byte at an offset, or the index at which it would be inserted.
func (c *Contents) find(offset int64) (int, bool) {
	start := offset - offset%extentBytes
	if i := offset / extentBytes; i < int64(len(c.extents)) && c.extents[i].offset == start { // no hole precedes it
		return int(i), true
	}
	return slices.BinarySearchFunc(c.extents, start, func(e extent, start int64) int { return cmp.Compare(e.offset, start) })
}

// read fills p with the bytes from an offset on, which must lie within the file.
func (c *Contents) read(p []byte, offset int64) {
	for len(p) > 0 {
		within := offset % extentBytes
		part := p[:min(int64(len(p)), extentBytes-within)]
		copied := 0
		if i, found := c.find(offset); found && offset < c.extents[i].end() {
			copied = copy(part, c.extents[i].data[within:])
		}
		clear(part[copied:])
		p, offset = p[len(part):], offset+int64(len(part))
	}
}

// write stores p at an offset, and extends the file if p ends beyond it.
func (c *Contents) write(p []byte, offset int64) {
	if len(p) == 0 {
		return
	}
	if offset > c.size {
		c.extend(offset)
	}
	c.dropHoles(offset, offset+int64(len(p)))
	for len(p) > 0 {
		within := offset % extentBytes
		part := p[:min(int64(len(p)), extentBytes-within)]
		if i, found := c.find(offset); found || !allZero(part) {
			c.unshare()
			if !found {
				c.extents = slices.Insert(c.extents, i, extent{offset: offset - within})
			}
			c.extents[i].write(part, int(within))
		}
		p, offset = p[len(part):], offset+int64(len(part))
		c.size = max(c.size, offset)
	}
}

func allZero(p []byte) bool { return p[0] == 0 && bytes.Count(p, []byte{0}) == len(p) }

func (e *extent) write(p []byte, at int) {
	length := len(e.data)
	size := max(length, at+len(p))
	if e.shared || size > cap(e.data) {
		e.data = append(make([]byte, 0, e.capacityFor(size)), e.data...)
		e.shared = false
	}
	e.data = e.data[:size]
	if at > length {
		clear(e.data[length:at])
	}
	copy(e.data[at:], p)
}

// capacityFor returns the capacity of a new array for the extent. A file that is written more than once is likely a
// log, which will grow.
func (e *extent) capacityFor(size int) int {
	switch {
	case e.offset > 0:
		return extentBytes
	case len(e.data) == 0:
		return size
	case size <= cap(e.data):
		return cap(e.data)
	}
	return min(max(size, 4*cap(e.data), 256), extentBytes)
}

// resize sets the length of the file. New bytes are zeros.
func (c *Contents) resize(size int64) {
	switch {
	case size > c.size:
		c.extend(size)
	case size < c.size:
		c.shorten(size)
	}
}

func (c *Contents) shorten(size int64) {
	c.unshare()
	i, found := c.find(size)
	if found && c.extents[i].offset < size {
		e := &c.extents[i]
		e.data = e.data[:min(e.end(), size)-e.offset]
		i++
	}
	c.extents = slices.Delete(c.extents, i, len(c.extents))
	c.dropHoles(size, c.size)
	c.size = size
}

// share returns a copy that uses the same memory until either changes.
func (c *Contents) share() Contents {
	c.shared = true
	return *c
}

// shareEqual replaces each extent that other has too with the memory of that one.
func (c *Contents) shareEqual(other Contents) {
	c.unshare()
	for i := range c.extents {
		e := &c.extents[i]
		if k, found := other.find(e.offset); found && bytes.Equal(e.data, other.extents[k].data) {
			e.data, e.shared = other.extents[k].data, true
		}
	}
}

// frozen is a copy of a file that cannot be changed, so that copies of a disk can share it.
type frozen struct{ contents Contents }

// freeze returns the file as it is now.
func (c *Contents) freeze() *frozen { return &frozen{c.share()} }

// thaw returns a copy that may be changed.
func (f *frozen) thaw() Contents {
	c := f.contents
	return c.share()
}

// unshare must precede each change of the extents.
func (c *Contents) unshare() {
	if !c.shared {
		return
	}
	c.extents, c.shared = slices.Clone(c.extents), false
	for i := range c.extents {
		c.extents[i].shared = true
	}
}
