package crashfs

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// PowerLoss simulates a power loss: it stops the machine and randomly chooses which unsynced
// changes survive; see the package comment. The random draws have a fixed order, so that a seed
// reproduces the result. For each file and directory, in creation order, it draws a survival
// pattern (see type draw) and then one decision per unsynced operation. A write takes one decision
// per sector, and then one for the length if it extended the file.
func (d *Disk) PowerLoss(r *rand.Rand) {
	d.cutPower()
	for _, n := range d.reachable() {
		if n.dir {
			n.loseNames(r)
		} else {
			n.loseBytes(r)
		}
	}
}

// draw decides which unsynced operations on one file or directory survive a power loss: none, all,
// a prefix, about half, or most. It picks one of these patterns first, because a coin flip per
// operation would almost never keep all or none of a long list.
type draw struct {
	r     *rand.Rand
	mode  int
	limit int // for keepPrefix: the index of the operation that may be torn
}

const (
	keepNone = iota
	keepAll
	keepPrefix
	keepHalf
	keepMost
	modes
)

func newDraw(r *rand.Rand, ops int) draw {
	d := draw{r: r, mode: r.IntN(modes)}
	if d.mode == keepPrefix {
		d.limit = r.IntN(ops)
	}
	return d
}

func (d draw) keep(i int) bool {
	switch d.mode {
	case keepNone:
		return false
	case keepAll:
		return true
	case keepPrefix:
		return i < d.limit || i == d.limit && d.r.IntN(2) == 0
	case keepHalf:
		return d.r.IntN(2) == 0
	}
	return d.r.IntN(8) != 0
}

// loseBytes drops a random subset of a file's unsynced changes.
func (n *node) loseBytes(r *rand.Rand) {
	if len(n.undo) > 0 {
		n.keepBytes(newDraw(r, len(n.undo)).keep)
	}
}

// keepBytes applies a power loss to a file's unsynced writes and truncations. The callback decides
// what survives. It is called with a change's index, once for each sector that the change wrote and
// once if it changed the file's length.
func (n *node) keepBytes(draw func(i int) bool) {
	written := n.rewind()
	length := n.data.size
	for i, u := range n.undo {
		keep := u.fate.or(draw)
		if u.trunc {
			if survives(u.origin, Metadata, keep(i)) {
				length = u.off
				n.data.resize(min(n.data.size, length))
			}
			continue
		}
		end := u.off + u.n
		for at := u.off; at < end; {
			next := min((at/Sector+1)*Sector, end)
			if survives(u.origin, at, !u.dataLost && keep(i)) {
				n.data.write(written[i][at-u.off:next-u.off], at)
			}
			at = next
		}
		if end > u.prev && survives(u.origin, Metadata, keep(i)) {
			length = max(length, end)
		}
	}
	n.data.resize(length)
	n.undo, n.lost = nil, false
}

// rewind reverts all unsynced changes, newest first, so that n.data holds the durable contents. It
// returns the bytes that each change had written.
func (n *node) rewind() [][]byte {
	written := make([][]byte, len(n.undo))
	for i := len(n.undo) - 1; i >= 0; i-- {
		u := &n.undo[i]
		if u.uncut != nil {
			n.data = u.uncut.thaw()
			continue
		}
		written[i] = n.data.Range(u.off, u.off+u.n)
		n.data.resize(u.prev)
		n.data.write(u.old, u.off)
	}
	return written
}

// loseNames applies a power loss to a directory. It undoes a random subset of the creations,
// renames and removals of entries that have not been fsynced.
func (n *node) loseNames(r *rand.Rand) {
	if len(n.pending) > 0 {
		n.keepNames(newDraw(r, len(n.pending)).keep)
	}
}

// keepNames applies a power loss to a directory. The callback is given the index of each unsynced
// creation, rename or removal, and returns whether it survives.
func (n *node) keepNames(draw func(i int) bool) {
	names := slices.Clone(n.stable)
	for i, op := range n.pending {
		keep := false
		switch b := op.both; {
		case b == nil:
			keep = op.fate.or(draw)(i)
		case b.made:
			keep = b.keep
		default:
			keep = draw(i)
			b.made, b.keep = true, keep
		}
		if survives(op.origin, Metadata, keep) {
			names = op.apply(names)
		}
	}
	n.cur, n.lost = names, false
	n.syncNames()
}

// reachable returns, in order of creation, the files and directories (inodes) that can be reached
// from the root. It includes those that are unlinked now but could reappear after a power loss.
func (d *Disk) reachable() []*node {
	d.visit++
	var out []*node
	var walk func(n *node)
	walk = func(n *node) {
		if n == nil || n.mark == d.visit {
			return
		}
		n.mark = d.visit
		out = append(out, n)
		for _, e := range n.cur {
			walk(e.n)
		}
		for _, e := range n.stable {
			walk(e.n)
		}
		for _, op := range n.pending {
			walk(op.n)
		}
	}
	walk(d.root)
	slices.SortFunc(out, func(a, b *node) int { return cmp.Compare(a.id, b.id) })
	return out
}

// Digest hashes the disk's current contents, including unsynced data, and the number of unsynced
// changes of every file and directory.
func (d *Disk) Digest() uint64 {
	h := xxhash.New()
	var num [8]byte
	put := func(v int) {
		binary.LittleEndian.PutUint64(num[:], uint64(v))
		h.Write(num[:])
	}
	var walk func(n *node)
	walk = func(n *node) {
		put(int(n.data.size))
		for offset, data := range n.data.Data() {
			put(int(offset))
			put(len(data))
			h.Write(data)
		}
		put(len(n.undo))
		put(len(n.pending))
		put(len(n.cur))
		for _, e := range n.cur {
			h.WriteString(e.name)
			put(len(e.name))
			walk(e.n)
		}
	}
	walk(d.root)
	return h.Sum64()
}
