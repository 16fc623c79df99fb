package search

import "slices"

// attempt is a depth-first search for an order that gets past one step, the goal. To avoid trying
// every combination of the orders of independent consumers, it also searches projections: smaller
// problems with only the shared steps and those of a few consumers. If a node cannot pass the goal
// in a projection, it cannot in the whole problem either, and is pruned. That is cheap, because many
// nodes have the same projection.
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

// Estimated memory of a visited node, and of a node on the stack.
const (
	visitedBytes = 96
	stackBytes   = 640
)

// diagnose looks for the smallest set of consumers whose steps, with the shared steps, explain why
// the search is stuck at node n.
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

// viable reports whether search node n may still get past the step at which the search is stuck. It
// tests that cheaply on subproblems, each with only the shared steps and those of a few consumers
// that are suspected of blocking the search. It tests only those that are smaller than the
// subproblem being searched (within) and include the consumer whose state has changed.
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

// explore searches depth first from node start for a path past the step at which the search was
// stuck, and returns nil if it finds none. If v restricts the search to some consumers, the path may
// end early, at a node that is already known to lead past that step.
func (a *attempt) explore(start *node, v view) []cursor {
	var stack []cursor
	var hashes []uint64
	defer func() { a.keep(-stackBytes * len(stack)) }()
	backtracked := false
	for n := start; !a.stopped(); {
		if n != nil {
			a.count()
			hash := n.hash(v)
			if n.progress() > a.goal || a.passed[Mix(hash, n.used.hash())] {
				for i := range stack {
					a.passed[Mix(hashes[i], stack[i].used.hash())] = true
				}
				return append(stack, cursor{node: n})
			}
			if !a.failed.covers(a.meter, hash, n.used) && a.promising(n, v, len(stack) == 0) {
				stack, hashes = append(stack, cursor{node: n}), append(hashes, hash)
				a.keep(stackBytes + visitedBytes)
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
			a.keep(-stackBytes)
		}
	}
	return nil
}
