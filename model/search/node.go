package search

import (
	"math"
	"slices"
)

// node is a node of the linearizability search: a model state and the set of steps that led to it.
// To save memory, that set is stored as the number of steps called so far (the field called) and the
// list of those among them that have not taken effect yet (the field open).
type node struct {
	move
	clock  Clock
	called int32
	// changed is the only key that the move to this node changed, or Shared.
	changed Key
	// open holds the ranks of the steps that may take effect next, sorted: those called no
	// later than the first deadline.
	open []int32
}

// progress returns the rank (the place in deadline order) of the first step that has not taken effect.
func (n *node) progress() int32 {
	if len(n.open) == 0 {
		return math.MaxInt32
	}
	return n.open[0]
}

func (n *node) hash(v view) uint64 {
	return Mix(Mix(v.hash(n.state), multiset(n.open).hash()), uint64(n.called))
}

// graph generates the nodes of the fast search.
type graph struct {
	*meter
	*schedule
	classes *classes
	scratch []State
	// eager holds the flags of the state-changing steps that are applied without branching.
	eager Flags
}

func (g *graph) step(rank int32) *Step { return &g.Steps[g.byRank[rank]] }

// waits reports whether the step that must precede x has not taken effect yet.
func (g *graph) waits(n *node, x *Step) bool {
	return x.After > 0 && slices.Contains(n.open, g.rankOf[x.After-1])
}

// ceiling returns how far the Clock, the state's never-decreasing quantities such as the log's end,
// may advance from node n before some remaining step becomes impossible. It ignores one step, whose
// place in deadline order is given by except.
func (g *graph) ceiling(n *node, except int32) Clock {
	hi := g.futureHi[n.called]
	for _, rank := range n.open {
		if rank != except {
			hi.lowerTo(&g.step(rank).Hi)
		}
	}
	return hi
}

// child returns the search node that results from taking the steps of m at node n; rank is the last
// step's place in deadline order. It returns nil if m advances the Clock (quantities such as the
// log's end) past the upper bound of a remaining step, which could then never take effect.
func (g *graph) child(n *node, v view, rank int32, m move) *node {
	clock := m.state.Clock()
	if clock != n.clock {
		if hi := g.ceiling(n, rank); !clock.atMost(&hi) {
			return nil
		}
		m.used = g.classes.relevant(m.used, v, &clock)
	}
	c := &node{move: m, clock: clock, called: n.called, open: make([]int32, 0, len(n.open)+2)}
	if len(m.taken) == 1 {
		c.changed = g.step(rank).Key
	}
	for _, r := range n.open {
		if r != rank {
			c.open = append(c.open, r)
		}
	}
	g.settle(c, v)
	return c
}

// project returns n without the steps of the consumers that are not in view v.
func (g *graph) project(n *node, v view) *node {
	// No step has the key All, so settle does not retry the reads that the model rejected at n.
	p := &node{clock: n.clock, called: n.called, changed: All, open: make([]int32, 0, len(n.open))}
	p.state, p.used = n.state, g.classes.relevant(n.used, v, &n.clock)
	for _, rank := range n.open {
		if v.covers(g.step(rank).Key) {
			p.open = append(p.open, rank)
		}
	}
	g.settle(p, v)
	return p
}

// settle completes a new search node. It adds to n.open, the steps that may take effect next, those
// that were called by the earliest pending deadline. It applies at once the steps for which no other
// order needs to be tried.
func (g *graph) settle(n *node, v view) {
	for checked := State(nil); checked != n.state; {
		checked = n.state
		for i := 0; i < len(n.open); i++ {
			affected := n.changed == Shared || n.changed == g.step(n.open[i]).Key
			if affected && g.takeAtOnce(n, g.byRank[n.open[i]]) {
				n.open = slices.Delete(n.open, i, i+1)
				i--
			}
		}
		for ; int(n.called) < len(g.byCall); n.called++ {
			step := g.byCall[n.called]
			if len(n.open) > 0 && g.Steps[step].Call > g.deadline[g.byRank[n.open[0]]] {
				break
			}
			if v.covers(g.Steps[step].Key) && !g.takeAtOnce(n, step) {
				i, _ := slices.BinarySearch(n.open, g.rankOf[step])
				n.open = slices.Insert(n.open, i, g.rankOf[step])
			}
		}
	}
}

// takeAtOnce applies a step without branching, if it is a read that the model accepts or a step that
// commutes with the others.
//
// This loses no solution, because any valid order from n stays valid if the step is moved to its
// front. The step has been called, the model accepts it at n, and its flag (Observes or Commutes)
// guarantees that the model still accepts all other steps.
func (g *graph) takeAtOnce(n *node, step int32) bool {
	x := &g.Steps[step]
	if !x.Is(Observes|g.eager) || !x.Lo.atMost(&n.clock) || g.waits(n, x) {
		return false
	}
	g.scratch = g.apply(n.state, step, g.scratch[:0])
	for i, next := range g.scratch {
		outcome := int32(unchanged)
		if next != n.state {
			if !x.Is(g.eager) {
				continue
			}
			clock := next.Clock()
			if hi := g.ceiling(n, g.rankOf[step]); !clock.atMost(&hi) {
				continue
			}
			n.state, n.clock, n.changed, outcome = next, clock, Shared, int32(i)
		}
		n.taken = append(n.taken, Taken{step, outcome})
		return true
	}
	return false
}

// cursor iterates over the children of a search node, the most promising first. It makes three
// passes: the steps that may enable the step with the earliest deadline, then sequences of steps of
// unknown outcome, and last the Barrier steps that are not yet due. A Barrier is a step past which
// no step of unknown outcome can be postponed.
type cursor struct {
	*node
	pass    int
	index   int    // index into open
	rank    int32  // rank of the step with which the pending moves end
	pending []move // generated and not yet returned
}

const (
	passUrgent = iota
	passShared
	passOthers
	passChains
	passEarlyBarriers
)

// nextChild returns the next child of the cursor's node, or nil after the last. If s is nil, it
// tries no steps of unknown outcome.
func (g *graph) nextChild(c *cursor, v view, s *supply) *node {
	for !g.stopped() {
		if len(c.pending) > 0 {
			m := c.pending[0]
			c.pending = c.pending[1:]
			if n := g.child(c.node, v, c.rank, m); n != nil {
				return n
			}
			continue
		}
		if c.index == len(c.open) {
			c.pass, c.index = c.pass+1, 0
		}
		if c.pass > passEarlyBarriers || c.pass == passChains && s == nil {
			break
		}
		c.rank = c.open[c.index]
		c.index++
		c.pending = g.moves(c, v, s)
	}
	return nil
}

// moves lists the ways to take the step that iterator c points at, from c's search node: directly,
// or after a sequence of steps of unknown outcome. It returns only those that c's current pass over
// the steps is meant to try.
func (g *graph) moves(c *cursor, v view, s *supply) []move {
	step := g.byRank[c.rank]
	x := &g.Steps[step]
	now := g.deadlineAt(int(c.open[0]))
	early := x.Is(Barrier) && g.deadline[step] > now
	if g.waits(c.node, x) || early != (c.pass == passEarlyBarriers) || early && !s.speculative && g.deadline[step] > s.until {
		return nil
	}
	var moves []move
	if x.Lo.atMost(&c.clock) && (early || g.passOf(c.node, x) == c.pass) {
		g.scratch = g.apply(c.state, step, g.scratch[:0])
		for i, next := range g.scratch {
			moves = append(moves, move{next, c.used, append(make([]Taken, 0, 4), Taken{step, int32(i)})})
		}
	}
	if c.pass >= passChains && len(s.offered) > 0 {
		if at := (site{c.state, c.used, v, now, g.ceiling(c.node, -1)}); x.Lo.atMost(&at.hi) {
			moves = append(moves, s.chains(&at, step)...)
		}
	}
	return moves
}

func (g *graph) passOf(n *node, x *Step) int {
	switch first := g.step(n.open[0]); {
	case x.Key == first.Key && first.Lo.atMost(&n.clock):
		return passUrgent
	case x.Key == Shared:
		return passShared
	}
	return passOthers
}
