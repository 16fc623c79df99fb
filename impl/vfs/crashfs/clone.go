package crashfs

import "slices"

// Clone returns an independent copy of the disk, without its open files, hook and call log.
func (d *Disk) Clone() *Disk {
	return d.copyNodes(d.reachable(), func(_, copied *node) { copied.data = copied.data.clone() })
}

// Snapshot is like Clone, but copies a part of a file only when either disk changes that part. It therefore counts
// as a change of d, and must not overlap another call. The snapshot lacks the directory entries whose
// names omit accepts, unless omit is nil.
func (d *Disk) Snapshot(omit func(name string) bool) *Disk {
	return d.copyNodes(d.reachableWithout(omit), func(original, copied *node) {
		copied.data = original.data.share()
		if omit != nil {
			copied.cur = slices.DeleteFunc(copied.cur, func(e entry) bool { return omit(e.name) })
			copied.stable = slices.DeleteFunc(copied.stable, func(e entry) bool { return omit(e.name) })
			copied.pending = slices.DeleteFunc(copied.pending, func(op nameOp) bool { return omit(op.from) || omit(op.to) })
		}
	})
}

// Deduplicate saves memory: wherever a file has the same bytes as the one with its path on the other disk, both then
// share them until either changes. Like Snapshot, it counts as a change of both disks.
func (d *Disk) Deduplicate(other *Disk) {
	d.WalkContents(func(path string, _ uint64, dir bool, _ Contents) {
		if twin := other.find(path); !dir && twin != nil {
			d.find(path).data.shareEqual(twin.data.share())
		}
	})
}

// copyNodes returns a disk with copies of the given nodes. It passes each copy to adjust, which must
// remove the entries of all other nodes.
func (d *Disk) copyNodes(all []*node, adjust func(original, copied *node)) *Disk {
	c := &Disk{nextID: d.nextID, boot: d.boot + 1, crashed: d.crashed, capacity: d.capacity}
	nodes, copies := make(map[*node]*node, len(all)), make([]node, len(all))
	both := map[*decision]*decision{}
	for i, n := range all {
		copies[i] = *n
		nodes[n] = &copies[i]
	}
	for _, n := range all {
		m := nodes[n]
		m.undo = slices.Clone(n.undo)
		m.cur, m.stable, m.pending = slices.Clone(n.cur), slices.Clone(n.stable), slices.Clone(n.pending)
		adjust(n, m)
		for _, list := range [][]entry{m.cur, m.stable} {
			for i := range list {
				list[i].n = nodes[list[i].n]
			}
		}
		for i := range m.pending {
			op := &m.pending[i]
			if op.n != nil {
				op.n = nodes[op.n]
			}
			if op.both != nil {
				if both[op.both] == nil {
					copied := *op.both
					both[op.both] = &copied
				}
				op.both = both[op.both]
			}
		}
	}
	c.root = nodes[d.root]
	c.visit = d.visit
	if d.witness != nil {
		c.witness = d.witness.Copied(c)
	}
	return c
}
