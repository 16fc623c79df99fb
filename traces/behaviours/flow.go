package behaviours

// flow solves a minimum-cost flow problem with non-negative costs by the primal-dual
// method: it updates node potentials, saturates all shortest paths, and repeats.
type flow struct {
	first     [][]int // the arcs out of each node; a^1 is the reverse of arc a
	to, left  []int   // by arc: its target and residual capacity
	cost      []int
	potential []int
	dist      []int
	next      []int // per node: the arc to try next
	on        []bool
}

const unlimited = 1 << 40

func newFlow(nodes int) *flow {
	return &flow{first: make([][]int, nodes), potential: make([]int, nodes), dist: make([]int, nodes), next: make([]int, nodes), on: make([]bool, nodes)}
}

// arc adds an arc to the flow network and returns its index. The parameter most is its capacity.
func (f *flow) arc(from, to, most, cost int) int {
	n := len(f.to)
	f.to, f.left, f.cost = append(f.to, to, from), append(f.left, most, 0), append(f.cost, cost, -cost)
	f.first[from], f.first[to] = append(f.first[from], n), append(f.first[to], n+1)
	return n
}

// flows returns how many units the minimum-cost flow sends along the arc with the given index. That
// amount is the residual capacity of the reverse arc.
func (f *flow) flows(arc int) int { return f.left[arc^1] }

// run computes the cheapest maximum flow from source to sink.
func (f *flow) run(source, sink int) {
	for f.distances(source, sink) {
		clear(f.next)
		for f.push(source, sink, unlimited) > 0 {
			clear(f.on)
		}
		clear(f.on)
	}
}

// distances is the shortest-path phase of the minimum-cost flow algorithm. It runs Dijkstra's
// algorithm from the source, adds each node's distance to its potential, and reports whether the
// sink is reachable. The distances are small integers, so it uses a bucket queue instead of a heap.
func (f *flow) distances(source, sink int) bool {
	for i := range f.dist {
		f.dist[i] = unlimited
	}
	f.dist[source] = 0
	buckets := [][]int{{source}}
	for d := 0; d < len(buckets); d++ {
		for i := 0; i < len(buckets[d]); i++ {
			v := buckets[d][i]
			if f.dist[v] != d {
				continue
			}
			for _, a := range f.first[v] {
				w := f.to[a]
				e := d + f.cost[a] + f.potential[v] - f.potential[w]
				if f.left[a] == 0 || e >= f.dist[w] {
					continue
				}
				f.dist[w] = e
				for len(buckets) <= e {
					buckets = append(buckets, nil)
				}
				buckets[e] = append(buckets[e], w)
			}
		}
	}
	far := f.dist[sink]
	for v := range f.potential {
		f.potential[v] += min(f.dist[v], far)
	}
	return far < unlimited
}

// push is the augmenting step of the minimum-cost flow algorithm. It sends flow along one shortest
// path from node v to the sink, and returns the amount sent. The last parameter caps that amount.
func (f *flow) push(v, sink, much int) int {
	if v == sink {
		return much
	}
	f.on[v] = true
	for ; f.next[v] < len(f.first[v]); f.next[v]++ {
		a := f.first[v][f.next[v]]
		w := f.to[a]
		if f.left[a] == 0 || f.on[w] || f.cost[a]+f.potential[v]-f.potential[w] != 0 {
			continue
		}
		if done := f.push(w, sink, min(much, f.left[a])); done > 0 {
			f.left[a] -= done
			f.left[a^1] += done
			f.on[v] = false
			return done
		}
	}
	return 0
}
