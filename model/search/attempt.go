package search

import "slices"

// attempt is one depth-first search for a linearization that gets past the goal, the operation at
// which the checker is stuck.
//
// Independent consumers have too many interleavings to try. So attempt first tests each search node
// on projections: smaller histories that keep only a few consumers' operations and those of no
// consumer. A node that fails in a projection also fails in the full history, and is pruned. The
// test is cheap because many nodes have the same projection.
type attempt struct {
	*graph
	supply *supply
	goal   int32
	// suspects are the projections used for pruning. Each has explained an earlier dead end.
	suspects []view
	// culprit is the key whose projection failed last.
	culprit Key
	failed  frontier
	novelty novelty         // nil unless the attempt is narrow
	passed  map[uint64]bool // hashes of (node, used steps) that lead past goal
}

// Estimated bytes that the depth-first linearizability search uses for each node that it has
// visited, and for each node on its current path.
const (
	visitedBytes = 96
	stackBytes   = 640
)

// diagnose looks for the smallest set of consumers that causes the linearizability search to fail at
// node n. It repeats the search without the other consumers' operations. A set that still fails is
// saved for pruning other nodes.
func (a *attempt) diagnose(n *node) {
	if len(a.suspects) == 0 || !a.viable(n, whole, Shared) {
		return
	}
	var keys []Key
	for _, rank := range append(slices.Clip(n.open), a.goal) {
		if key := a.step(rank).Key; key != Shared && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	for _, v := range a.suspects {
		if key := v.key(); key > Shared && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	for _, v := range viewsOf(keys) {
		if a.explore(a.project(n, v), v) == nil {
			a.suspects, a.culprit = append(a.suspects, v), v.key()
			return
		}
	}
	a.culprit = All
}

// viable reports whether the linearizability search may still get from node n past the operation at
// which it is stuck. It tests smaller histories, each limited to a few consumers that caused earlier
// failures; a failure in one rules n out. It tests only the sets of consumers that are proper
// subsets of the argument within, and that include the consumer whose state has just changed.
func (a *attempt) viable(n *node, within view, changed Key) bool {
	if within.key() != All {
		return true
	}
	for _, v := range a.suspects {
		if v.covers(changed) && within.contains(v) && a.explore(a.project(n, v), v) == nil {
			a.culprit = v.key()
			return false
		}
	}
	return true
}

func (a *attempt) promising(n *node, v view, first bool) bool {
	if first {
		return a.viable(n, v, Shared)
	}
	return a.novelty.admits(n, v) && a.viable(n, v, n.changed)
}

// explore searches depth first, from the given node, for a sequence of operations that gets past the one
// at which the linearizability check is stuck. It returns that path, or nil if it finds none. If v limits
// the search to some consumers, the path may stop at a node that an earlier call showed to succeed.
func (a *attempt) explore(start *node, v view) []cursor {
	var stack []cursor
	var hashes []uint64
	defer func() { a.Keep(-stackBytes * len(stack)) }()
	backtracked := false
	for n := start; !a.stopped(); {
		if n != nil {
			a.Count()
			hash := n.hash(v)
			if n.progress() > a.goal || a.passed[Mix(hash, n.used.hash())] {
				for i := range stack {
					a.passed[Mix(hashes[i], stack[i].used.hash())] = true
				}
				return append(stack, cursor{node: n})
			}
			if !a.failed.covers(a.meter, hash, n.used) && a.promising(n, v, len(stack) == 0) {
				stack, hashes = append(stack, cursor{node: n}), append(hashes, hash)
				a.Keep(stackBytes + visitedBytes)
			}
		}
		top := len(stack) - 1
		if top < 0 {
			break
		}
		n = nil
		if !backtracked || a.viable(stack[top].node, v, Shared) {
			n = a.nextChild(&stack[top], v, a.supply)
		}
		if backtracked = n == nil; backtracked {
			a.failed.add(a.meter, hashes[top], stack[top].used)
			a.novelty.fail(stack[top].node, v)
			if v == whole {
				a.diagnose(stack[top].node)
			}
			stack, hashes = stack[:top], hashes[:top]
			a.Keep(-stackBytes)
		}
	}
	return nil
}
