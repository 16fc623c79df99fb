package crashfs

// Change is one unsynced change: to the names in a directory, or to part of a file's data or its
// length.
type Change struct {
	// Path of the directory or file, as the cache shows it, or as it may be after a
	// power loss if the cache does not show it.
	Path string
	// Nth is the change's index among the unsynced changes of its file or directory.
	Nth int
	// In a change of names, From is removed and To is created or replaced. Either may be empty.
	From, To string
	// In a write, Offset and End are the bounds of the whole write. In a truncation, Offset is
	// the new length and End is 0.
	Offset, End int64
	// Origin is the argument of the latest call of SetOrigin before the change.
	Origin any
}

// Names reports whether c changes a directory entry, as opposed to a file's data or length.
func (c Change) Names() bool { return c.From != "" || c.To != "" }

// PowerLossKeeping is PowerLoss, with keep deciding whether each change survives. For a write it
// is called once per sector, and once for the length.
func (d *Disk) PowerLossKeeping(keep func(Change) bool) {
	d.cutPower()
	nodes, paths := d.reachable(), d.paths()
	for _, n := range nodes {
		c := Change{Path: paths[n]}
		switch {
		case n.dir:
			pending := n.pending
			n.keepNames(func(i int) bool {
				c.Nth, c.From, c.To, c.Origin = i, pending[i].from, pending[i].to, pending[i].origin
				return keep(c)
			})
		case len(n.undo) > 0:
			undo := n.undo
			n.keepBytes(func(i int) bool {
				c.Nth, c.Offset, c.End, c.Origin = i, undo[i].off, undo[i].off+undo[i].n, undo[i].origin
				if undo[i].trunc {
					c.End = 0
				}
				return keep(c)
			})
		}
	}
}

// paths returns the path of every reachable file and directory.
func (d *Disk) paths() map[*node]string {
	out := map[*node]string{d.root: "."}
	var walk func(n *node)
	walk = func(n *node) {
		var found []entry
		found = append(append(found, n.cur...), n.stable...)
		for _, op := range n.pending {
			if op.n != nil && op.to != "" {
				found = append(found, entry{op.to, op.n})
			}
		}
		for _, e := range found {
			if _, named := out[e.n]; named {
				continue
			}
			out[e.n] = e.name
			if n != d.root {
				out[e.n] = out[n] + "/" + e.name
			}
			walk(e.n)
		}
	}
	walk(d.root)
	return out
}
