package search

// novelty is a heuristic that makes the linearizability search skip partial orders that resemble
// ones that failed. With n concurrent writes, up to 2^n partial orders reach the same state and
// differ only in which writes they include.
//
// Among such orders, the search explores one only if it includes an operation that no failed order
// included, or omits one that they all included. That leaves about 2n orders. The heuristic can miss
// a linearization, so it is never used to prove a violation.
type novelty map[uint64]openSets

// openSets summarizes a group of partial linearizations that could not be completed. It holds two
// sets of operations that were not linearized yet: the union over the group, and the intersection.
type openSets struct{ any, all rankSet }

// rankSet is a fixed-size bit set of operations, which the search can compare cheaply. An
// operation's bit is its position in the order of latest possible linearization times, modulo 256.
type rankSet [4]uint64

func noveltyKey(n *node, v view) (key uint64, open rankSet) {
	for _, rank := range n.open {
		open[int(rank/64)%len(open)] |= 1 << (rank % 64)
	}
	return Mix(Mix(v.hash(n.state), uint64(n.progress())), n.used.hash()), open
}

func (s openSets) with(open rankSet) openSets {
	for i, bits := range open {
		s.any[i] |= bits
		s.all[i] &= bits
	}
	return s
}

// admits reports whether the linearizability search should explore the partial order n. It returns false
// if n is too similar to partial orders that already failed. If f is nil, it always returns true.
func (f novelty) admits(n *node, v view) bool {
	if f == nil {
		return true
	}
	key, open := noveltyKey(n, v)
	failed, ok := f[key]
	return !ok || failed.with(open) != failed
}

func (f novelty) fail(n *node, v view) {
	if f == nil {
		return
	}
	key, open := noveltyKey(n, v)
	failed, ok := f[key]
	if !ok {
		failed.all = open
	}
	f[key] = failed.with(open)
}
