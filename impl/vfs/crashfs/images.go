package crashfs

import (
	"math/rand/v2"
)

// Image is one possible outcome of a power loss: whether each unsynced change survives, in the
// order in which PowerLoss decides them.
type Image []bool

// Decisions returns the number n of unsynced changes. Each survives a power loss or not, so there
// are 2^n outcomes.
func (d *Disk) Decisions() int {
	total := 0
	both := map[*decision]bool{}
	for _, n := range d.reachable() {
		for _, op := range n.pending {
			switch {
			case op.both == nil && op.fate == undecided:
				total++
			case op.both == nil:
			case !op.both.made && !both[op.both]:
				both[op.both] = true
				total++
			}
		}
		for _, u := range n.undo {
			if u.fate == undecided {
				total += u.pieces()
			}
		}
	}
	return total
}

// pieces returns how many parts of u, an unsynced write or truncation, can survive a power loss
// independently. Each sector is one part, and a change of the file's length is another.
func (u *undo) pieces() int {
	if u.trunc {
		return 1
	}
	k := int((u.off+u.n-1)/Sector - u.off/Sector + 1)
	if u.off+u.n > u.prev {
		k++
	}
	return k
}

// PowerLossAs simulates a power loss whose outcome the caller chooses. m says, for each unsynced
// change in order, whether it survives. Changes without an entry in m are lost, so nil loses all.
func (d *Disk) PowerLossAs(m Image) {
	d.cutPower()
	next := 0
	keep := func(int) bool {
		next++
		return next <= len(m) && m[next-1]
	}
	for _, n := range d.reachable() {
		if n.dir {
			n.keepNames(keep)
		} else if len(n.undo) > 0 {
			n.keepBytes(keep)
		}
	}
}

// Images lists the distinct outcomes of a power loss now. If there are at most limit, it returns
// them all and all is true. Otherwise it returns the outcomes that keep nothing and everything,
// and random ones.
func (d *Disk) Images(limit int, r *rand.Rand) (list []Image, all bool) {
	n := d.Decisions()
	all = n < 31 && 1<<n <= limit
	ways := limit
	if all {
		ways = 1 << n
	}
	seen := map[uint64]bool{}
	for i := range ways {
		m := make(Image, n)
		for k := range m {
			switch {
			case all:
				m[k] = i>>k&1 == 1
			case i < 2:
				m[k] = i == 1
			default:
				m[k] = r.IntN(2) == 0
			}
		}
		if !all && i > 1 && i%2 == 0 { // keep a random prefix, and about half of the rest
			cut := r.IntN(n + 1)
			for k := range cut {
				m[k] = true
			}
		}
		c := d.Clone()
		c.PowerLossAs(m)
		if h := c.Digest(); !seen[h] {
			seen[h] = true
			list = append(list, m)
		}
	}
	return list, all
}
