package search

// novelty prunes search nodes that resemble failed ones. With n concurrent writes, up to 2^n nodes
// have the same state and next deadline, and differ only in the steps that they have taken. After
// some of them have failed, another is explored only if it has taken a step that none of them took,
// or left out one that all of them took. Each step can be new in those two ways only once, which
// leaves about 2n nodes. Pruning can miss an order, so it is never used to prove a violation.
type novelty map[uint64]openSets

// openSets hold the steps that were still pending in any, and in all, of the failed search nodes.
type openSets struct{ any, all rankSet }

// rankSet is a bit set of step ranks (places in deadline order), taken modulo its number of bits.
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

// admits reports whether a node differs enough from the nodes that failed to be worth exploring. A
// nil novelty admits every node.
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
