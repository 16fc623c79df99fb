package crashfs

import "slices"

// Clone returns an independent copy of the disk, without its open files, hook and call log. It copies a part of a file
// only when either disk changes that part. It therefore counts as a change of d, and must not overlap another call.
func (d *Disk) Clone() *Disk { return d.Snapshot(nil) }

// Snapshot is like Clone, but leaves out the directory entries whose names omit accepts, unless omit is nil.
func (d *Disk) Snapshot(omit func(name string) bool) *Disk {
	c := &Disk{nextID: d.nextID, boot: d.boot + 1, crashed: d.crashed, capacity: d.capacity}
	d.visit++
	k := copier{visit: d.visit, omit: omit}
	c.root, c.visit = k.node(d.root), d.visit
	if d.witness != nil {
		c.witness = d.witness.Copied(c)
	}
	return c
}

// Deduplicate saves memory: wherever a file has the same bytes as the one with its path on the other disk, both then
// share them until either changes. Like Clone, it counts as a change of both disks.
func (d *Disk) Deduplicate(other *Disk) {
	d.WalkContents(func(path string, _ uint64, dir bool, _ Contents) {
		if twin := other.find(path); !dir && twin != nil {
			d.find(path).data.shareEqual(twin.data.share())
		}
	})
}

// copier copies the nodes of a disk in one walk.
type copier struct {
	visit     uint64
	omit      func(name string) bool
	copies    []*node // by node.order
	decisions map[*decision]*decision
}

// node returns the copy of n, which it makes on the first visit.
func (k *copier) node(n *node) *node {
	if n.mark == k.visit {
		return k.copies[n.order]
	}
	n.mark, n.order = k.visit, len(k.copies)
	m := new(*n)
	k.copies = append(k.copies, m)
	m.data, m.undo = n.data.share(), slices.Clone(n.undo)
	if n.dir {
		m.cur, m.stable, m.pending = k.entries(n.cur), k.entries(n.stable), k.nameOps(n.pending)
	}
	return m
}

func (k *copier) omits(name string) bool { return k.omit != nil && k.omit(name) }

func (k *copier) entries(list []entry) []entry {
	copied := make([]entry, 0, len(list))
	for _, e := range list {
		if !k.omits(e.name) {
			copied = append(copied, entry{e.name, k.node(e.n)})
		}
	}
	return copied
}

func (k *copier) nameOps(list []nameOp) (copied []nameOp) {
	for _, op := range list {
		if k.omits(op.from) || k.omits(op.to) {
			continue
		}
		if op.n != nil {
			op.n = k.node(op.n)
		}
		if op.both != nil {
			op.both = k.decision(op.both)
		}
		copied = append(copied, op)
	}
	return copied
}

// decision returns the one copy that both halves of a rename share.
func (k *copier) decision(d *decision) *decision {
	if k.decisions == nil {
		k.decisions = map[*decision]*decision{}
	}
	if k.decisions[d] == nil {
		k.decisions[d] = new(*d)
	}
	return k.decisions[d]
}
