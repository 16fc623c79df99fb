package behaviours

import "fmt"

// Cover generates behaviours (paths from the initial state) that together take every transition of a
// model's state graph, in as few steps as possible. It passes each to the callback "use".
//
// This is the Chinese postman problem, in which starting a new behaviour is a free return to the
// initial state. A minimum-cost flow decides which transitions to repeat, so that each state is
// entered as often as it is left. An Euler tour then exists, and Cover splits it at each return.
func (g *Graph) Cover(use func(*Behaviour) error) error {
	r := tour{Graph: g, times: make([]int, len(g.from)), ends: make([]int, len(g.states)), next: make([]int, len(g.states))}
	r.count()
	b := g.begin(1)
	for _, t := range r.walk() {
		if t != end {
			b.add(g.act(g.acts[t], g.to[t]))
			continue
		}
		if len(b.Acts) > 1 {
			if err := use(b); err != nil {
				return err
			}
			b = g.begin(b.Number + 1)
		}
	}
	for t, n := range r.times {
		if n > 0 {
			return fmt.Errorf("behaviours: model %s: transition %v cannot be reached", g.head.Model, g.acts[t].With)
		}
	}
	if len(b.Acts) > 1 {
		return use(b)
	}
	return nil
}

// begin starts a new path through the state graph: a Behaviour that holds only the initial state.
// The parameter "number" is the path's sequence number in the output file, from 1.
func (g *Graph) begin(number int) *Behaviour {
	b := &Behaviour{Header: g.head}
	b.Number = number
	b.add(g.act(Act{}, 0))
	b.Acts[0].Action = Init
	return b
}

// act completes a step of a path through TLC's state graph. It returns a copy of the step with its
// resulting state set to g.states[state].
func (g *Graph) act(a Act, state int) Act {
	a.State = g.states[state]
	a.fill()
	return a
}

// end is a sentinel in the list of transitions that covers a model's state graph. It ends one path,
// and the next path begins in the initial state.
const end = -1

// A tour is the state of the search for an Euler tour that takes every transition of a Graph.
type tour struct {
	*Graph
	times []int // by transition: remaining traversals
	ends  []int // per state: how many behaviours end there
	next  []int // per state: the transition to try next
}

// count plans a shortest set of paths that covers every transition of the state graph. It computes
// how often each transition must be taken, and how many paths end in each state.
func (r *tour) count() {
	n := len(r.states)
	f := newFlow(n + 2)
	spare := make([]int, n) // in-degree minus out-degree
	for t := range r.from {
		r.times[t] = 1
		spare[r.to[t]]++
		spare[r.from[t]]--
		f.arc(r.from[t], r.to[t], unlimited, 1) // arc 2t
	}
	ends := len(f.to)
	for s := range n {
		f.arc(s, 0, unlimited, 0)
	}
	for s, much := range spare {
		if much > 0 {
			f.arc(n, s, much, 0)
		} else if much < 0 {
			f.arc(s, n+1, -much, 0)
		}
	}
	f.run(n, n+1)
	for t := range r.times {
		r.times[t] += f.flows(2 * t)
	}
	for s := range r.ends {
		r.ends[s] = f.flows(ends + 2*s)
	}
}

// walk computes the Euler tour with Hierholzer's algorithm.
func (r *tour) walk() []int {
	type hop struct{ state, by int }
	stack, out := []hop{{0, end}}, []int{}
	for len(stack) > 0 {
		at := stack[len(stack)-1].state
		switch t := r.take(at); {
		case t >= 0:
			stack = append(stack, hop{r.to[t], t})
		case t == end && r.ends[at] > 0 && at != 0:
			r.ends[at]--
			stack = append(stack, hop{0, end})
		default:
			out = append(out, stack[len(stack)-1].by)
			stack = stack[:len(stack)-1]
		}
	}
	for i, j := 0, len(out)-1; i < j; i, j = i+1, j-1 {
		out[i], out[j] = out[j], out[i]
	}
	return out
}

// take returns an edge out of state s that the Euler tour of the state graph still has to traverse,
// and counts one traversal of it. If no such edge remains, it returns the constant end (-1).
func (r *tour) take(s int) int {
	for ; r.next[s] < len(r.out[s]); r.next[s]++ {
		if t := r.out[s][r.next[s]]; r.times[t] > 0 {
			r.times[t]--
			return t
		}
	}
	return end
}
