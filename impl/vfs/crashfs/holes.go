package crashfs

import "slices"

// hole is a range [from, to) of a file to which nothing was written.
type hole struct{ from, to int64 }

// extend lengthens the file by a hole.
func (c *Contents) extend(size int64) {
	added := hole{c.size, size}
	holes := c.holes
	if last := len(holes) - 1; last >= 0 && holes[last].to == c.size {
		added.from, holes = holes[last].from, holes[:last]
	}
	c.holes, c.size = append(slices.Clip(holes), added), size
}

// dropHoles removes the range [from, to) from the file's holes.
func (c *Contents) dropHoles(from, to int64) {
	if !slices.ContainsFunc(c.holes, func(h hole) bool { return h.from < to && from < h.to }) {
		return
	}
	var rest []hole
	for _, h := range c.holes {
		if h.from < from {
			rest = append(rest, hole{h.from, min(h.to, from)})
		}
		if h.to > to {
			rest = append(rest, hole{max(h.from, to), h.to})
		}
	}
	c.holes = rest
}

// Used returns the bytes that the file takes, if it is allocated in blocks of the given size.
func (c Contents) Used(blockBytes int64) int64 {
	return c.allocated(0, c.size, blockBytes) * blockBytes
}

// allocated counts the blocks that overlap the range [from, to), and to which something was written.
func (c *Contents) allocated(from, to, blockBytes int64) int64 {
	first, end := from/blockBytes, blocksBelow(min(to, c.size), blockBytes)
	count := max(0, end-first)
	for _, h := range c.holes {
		holeEnd := h.to / blockBytes
		if h.to == c.size {
			holeEnd = blocksBelow(h.to, blockBytes)
		}
		count -= max(0, min(end, holeEnd)-max(first, blocksBelow(h.from, blockBytes)))
	}
	return count
}
