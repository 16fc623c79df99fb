package crashfs

import "slices"

// SetOrigin labels the changes from now on, so that a caller can tell which of its own calls made each.
func (d *Disk) SetOrigin(origin any) { d.origin = origin }

// Unsynced is a change that a power loss may drop: one write, one truncation, or one change of names in a
// directory. A rename between two directories has one in each.
type Unsynced struct {
	Change
	// Inode identifies the file or directory at Change.Path.
	Inode uint64
	// Length is the length of the file before the change.
	Length int64
	// Forgotten is set if a failed fsync has made sure that the change, or the data of a write, is dropped.
	Forgotten bool
}

// Unsynced lists the changes that are not durable. Those of one file or directory are in order.
func (d *Disk) Unsynced() (changes []Unsynced) {
	paths := d.paths()
	for _, n := range d.reachable() {
		for i, op := range n.pending {
			if op.fate != kept {
				c := Change{Path: paths[n], Nth: i, From: op.from, To: op.to, Origin: op.origin}
				changes = append(changes, Unsynced{Change: c, Inode: n.id, Forgotten: op.fate == lost})
			}
		}
		for i, u := range n.undo {
			c := Change{Path: paths[n], Nth: i, Offset: u.off, Origin: u.origin}
			if !u.trunc {
				c.End = u.off + u.n
			}
			if u.fate != kept || u.dataLost {
				changes = append(changes, Unsynced{Change: c, Inode: n.id, Length: u.prev, Forgotten: u.fate == lost || u.dataLost})
			}
		}
	}
	return changes
}

// Inodes lists the files and directories that the cache shows, and those that a power loss could bring back.
func (d *Disk) Inodes() (inodes []uint64) {
	for _, n := range d.reachable() {
		inodes = append(inodes, n.id)
	}
	return inodes
}

// Shorten reverts the part of an unsynced write from the offset end on, as if that part had never been written.
// It reports whether it could: the write must be the latest change of its file, and end must lie within it.
func (d *Disk) Shorten(write Unsynced, end int64) bool {
	nodes := d.reachable()
	i := slices.IndexFunc(nodes, func(n *node) bool { return n.id == write.Inode })
	if i < 0 || write.Nth != len(nodes[i].undo)-1 || end <= write.Offset || end >= write.End {
		return false
	}
	n := nodes[i]
	u := &n.undo[write.Nth]
	n.data.resize(max(u.prev, end))
	if u.n = end - u.off; u.n < int64(len(u.old)) {
		n.data.write(u.old[u.n:], end)
		u.old = u.old[:u.n]
	}
	return true
}

// Walk is like WalkContents, but passes a copy of each file's bytes, including its holes.
func (d *Disk) Walk(visit func(path string, inode uint64, dir bool, data []byte)) {
	d.WalkContents(func(path string, inode uint64, dir bool, data Contents) { visit(path, inode, dir, data.Bytes()) })
}

// WalkContents calls visit for each file and directory that the cache shows, in the order of their paths, with each
// directory before its entries. data stays valid until the disk changes.
func (d *Disk) WalkContents(visit func(path string, inode uint64, dir bool, data Contents)) {
	var walk func(path string, n *node, above []*node)
	walk = func(path string, n *node, above []*node) {
		if slices.Contains(above, n) { // a power loss may keep only one of two moves of directories
			return
		}
		visit(path, n.id, n.dir, n.data)
		for _, e := range n.cur {
			if n == d.root {
				walk(e.name, e.n, append(above, n))
			} else {
				walk(path+"/"+e.name, e.n, append(above, n))
			}
		}
	}
	walk(".", d.root, nil)
}
