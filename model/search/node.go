package search

import (
	"math"
	"slices"
)

// node is a point in the linearizability search: a model state, and the set of operations linearized
// so far. To save memory, the set is stored as a difference. It consists of the first n.called
// operations in call order, minus those in n.open, which are still pending.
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

// progress measures how far the linearizability search has come at node n. With the operations sorted by
// the latest time at which they can take effect, it is the index of the first one not yet linearized.
func (n *node) progress() int32 {
	if len(n.open) == 0 {
		return math.MaxInt32
	}
	return n.open[0]
}

func (n *node) hash(v view) uint64 {
	return Mix(Mix(v.hash(n.state), multiset(n.open).hash()), uint64(n.called))
}

// graph generates the search space of the linearizability checker on demand. A node is a model state
// with the operations linearized so far, and an edge linearizes further operations.
type graph struct {
	*meter
	*schedule
	classes *classes
	scratch []State
	// eager holds the flags of the state-changing steps that are applied without branching.
	eager Flags
}

func (g *graph) step(rank int32) *Step { return &g.Steps[g.byRank[rank]] }

// waits reports whether operation x is blocked at search node n: x must follow another operation
// (x.After), which has not been linearized yet.
func (g *graph) waits(n *node, x *Step) bool {
	return x.After > 0 && slices.Contains(n.open, g.rankOf[x.After-1])
}

// ceiling returns upper bounds for the model's monotonic counters, such as the log's end offset, at
// search node n. Exceeding one would contradict the reply to an operation that is not yet
// linearized. One operation is ignored; the last argument is its index in g.byRank.
func (g *graph) ceiling(n *node, except int32) Clock {
	hi := g.futureHi[n.called]
	for _, rank := range n.open {
		if rank != except {
			hi.lowerTo(&g.step(rank).Hi)
		}
	}
	return hi
}

// child returns the search node reached from n by linearizing the operations in m. The argument rank
// identifies the last of them, as an index in g.byRank. The result is nil if they advance a monotonic
// counter, such as the log's end offset, further than the reply to a remaining operation allows.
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

// project returns a copy of search node n for a smaller problem, which omits the operations of all
// consumers except those in v.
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

// settle finishes building search node n. It extends n.open, the candidates to be linearized next,
// with every operation that was called before the earliest pending one must take effect. An
// operation that needs no branching, such as a matching read, is applied immediately.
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

// takeAtOnce linearizes an operation at search node n without trying other orders, if that is safe,
// and reports whether it did. It is safe for a read whose reply matches n's state (flag Observes),
// and for an operation that commutes with all others (flag Commutes).
//
// No solution is lost. The operation has been called and is valid at n, and it invalidates no other
// operation. Any linearization from n therefore stays valid with that operation moved to the front.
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

// cursor iterates over the choices of what to linearize next at a search node, the most promising
// first. It makes three passes:
//  1. Operations that may enable the most urgent pending one.
//  2. Sequences of operations of unknown outcome.
//  3. Barriers that could also wait. A barrier is an operation past which those of unknown outcome
//     cannot be postponed.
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

// nextChild advances the iterator c, and returns the next node that the linearizability search can
// reach from c's node, or nil after the last. s supplies the operations of unknown outcome to try;
// if it is nil, none are tried.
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

// moves lists the ways to linearize the operation that iterator c points at: directly, or after some
// operations of unknown outcome. The iterator scans the pending operations several times, to try the
// likelier choices first, and moves returns only those that belong to the current scan.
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
