package crashfs

import (
	"slices"
	"strings"
)

// node is a file or a directory.
type node struct {
	id   uint64 // creation order, which fixes the order of random draws
	dir  bool
	mark uint64 // the last tree walk that visited this node
	// order is its position in the last walk that copied the disk.
	order int

	// File state.
	data Contents // what the cache shows
	undo []undo   // one entry per change since the last Sync, oldest first
	lost bool     // some changes, of bytes or of names, never become stable; see Forget
	open handles

	// Directory state.
	cur     []entry // names in the cache, sorted
	stable  []entry // names at the last SyncDir, sorted
	pending []nameOp
	listed  string // the name that List last returned for it, with the trailing slash
}

// undo holds what is needed to revert one unsynced change to a file's bytes or length.
type undo struct {
	off  int64  // position of old in the file; for a truncation, the new size
	n    int64  // bytes written; 0 for a truncation
	prev int64  // file length before the change
	old  []byte // bytes that a write has replaced
	// uncut is the file before a truncation that has shortened it.
	uncut *frozen
	trunc bool
	fate  fate
	// dataLost is set if the bytes of a write never become stable, whatever its length does.
	dataLost bool
	origin   any // see Disk.SetOrigin
}

// entry is one name in a directory.
type entry struct {
	name string
	n    *node
}

// nameOp is one change to a directory: it removes the name "from", and binds the name "to" to node
// n. Either name may be empty.
type nameOp struct {
	from, to string
	n        *node
	// Shared by the two halves of a rename between directories; nil otherwise.
	both   *decision
	fate   fate
	origin any // see Disk.SetOrigin
}

// decision records whether a rename between directories survives a power loss. The changes to both
// directories share it.
type decision struct{ made, keep bool }

// write changes the file's cached contents and records how to revert the change at a power loss.
func (n *node) write(p []byte, off int64, origin any) {
	if len(p) == 0 {
		return
	}
	end, prev := off+int64(len(p)), n.data.size
	u := undo{off: off, n: int64(len(p)), prev: prev, origin: origin}
	if off < prev {
		u.old = n.data.Range(off, min(end, prev))
	}
	n.data.write(p, off)
	n.undo = append(n.undo, u)
}

// truncate changes the file's length in the simulated page cache.
func (n *node) truncate(size int64, origin any) {
	prev := n.data.size
	if size == prev {
		return
	}
	u := undo{off: size, prev: prev, trunc: true, origin: origin}
	if size < prev {
		u.uncut = n.data.freeze()
	}
	n.data.resize(size)
	n.undo = append(n.undo, u)
}

// sync makes the file's cached contents durable.
func (n *node) sync() {
	if n.lost {
		n.syncRest()
		return
	}
	if cap(n.undo) > 1024 {
		n.undo = nil
		return
	}
	clear(n.undo)
	n.undo = n.undo[:0]
}

// syncNames makes the entries of a directory durable.
func (n *node) syncNames() {
	if n.lost {
		n.syncRest()
		return
	}
	n.stable = append(n.stable[:0], n.cur...)
	clear(n.pending)
	n.pending = n.pending[:0]
}

// change applies op to the directory's cached entries, and records it as an unsynced change.
func (n *node) change(op nameOp) {
	n.cur = op.apply(n.cur)
	n.pending = append(n.pending, op)
}

// apply returns the directory entries in names with this change applied.
func (op nameOp) apply(names []entry) []entry {
	if op.from != "" {
		if i, found := search(names, op.from); found {
			names = slices.Delete(names, i, i+1)
		}
	}
	if op.to != "" {
		i, found := search(names, op.to)
		if found {
			names[i].n = op.n
		} else {
			names = slices.Insert(names, i, entry{op.to, op.n})
		}
	}
	return names
}

// lookup returns the node with this name among the directory's cached entries, or nil.
func (n *node) lookup(name string) *node {
	if len(n.cur) <= 8 { // a linear scan is faster than a binary search here
		for _, e := range n.cur {
			if e.name == name {
				return e.n
			}
		}
	} else if i, found := search(n.cur, name); found {
		return n.cur[i].n
	}
	return nil
}

func search(names []entry, name string) (int, bool) {
	return slices.BinarySearchFunc(names, name, func(e entry, s string) int { return strings.Compare(e.name, s) })
}
