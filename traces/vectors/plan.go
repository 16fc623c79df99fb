package vectors

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A plan is the path of one case.
type plan struct {
	path        []edge
	description string
}

// plans returns paths in which every situation is followed by every ending, and which together contain
// every pair. A path consists of an opening, simple moves that lead to its situation, the ending, and its
// share of the pairs. The paths of the first ending have no opening and no share, so that a simple bug
// has a short failure.
func (g *graph) plans() []plan {
	p := planner{graph: g, missing: g.pairs(), random: rand.New(rand.NewPCG(1, 1))}
	situations := g.situations()
	for i, ending := range g.endings {
		for j, situation := range situations {
			if p.path = nil; i > 0 {
				p.follow(g.openings[(i+j)%len(g.openings)])
			}
			p.reach(situation)
			p.follow(ending)
			p.plans = append(p.plans, plan{p.path, fmt.Sprintf("%s; then ending %d", situation, i+1)})
			p.markCovered()
		}
	}
	for i := len(situations); i < len(p.plans); i++ {
		p.path = p.plans[i].path
		p.coverPairs(1 + len(p.missing)/(len(p.plans)-i))
		p.plans[i].path = p.path
	}
	// Some pairs are possible only before the first removal.
	for len(p.missing) > 0 {
		p.path = nil
		p.coverPairs(pairsPerExtraCase)
		p.plans = append(p.plans, plan{p.path, "further pairs of situations"})
	}
	return p.plans
}

const pairsPerExtraCase = 8

// A planner extends one path at a time.
type planner struct {
	*graph
	missing map[pair]bool // the pairs that no path contains yet
	random  *rand.Rand    // breaks ties, so that the paths to a situation differ
	path    []edge
	plans   []plan
}

// last returns the last edge of the path, or one that leads to the initial class.
func (p *planner) last() edge {
	if len(p.path) == 0 {
		return edge{to: p.initial}
	}
	return p.path[len(p.path)-1]
}

// markCovered removes the pairs of the path from the missing ones.
func (p *planner) markCovered() {
	for i := 1; i < len(p.path); i++ {
		delete(p.missing, pair{p.path[i-1].situation, p.path[i].situation})
	}
}

// coverPairs extends the path through n missing pairs, or those that are in reach. It then takes the
// first move of the first ending, which checks what they have left on the disk.
func (p *planner) coverPairs(n int) {
	length := len(p.path)
	for ; n > 0 && len(p.missing) > 0 && p.extend(func(x pair) bool { return p.missing[x] }, anyMove); n-- {
		p.markCovered()
	}
	if len(p.path) > length {
		p.follow(p.endings[0][:1])
		p.markCovered()
	}
}

// reach extends the path to a situation. It first drops the moves that have made that impossible.
func (p *planner) reach(situation string) {
	wanted := func(x pair) bool { return x[1] == situation }
	for !p.extend(wanted, simpleMove) && !p.extend(wanted, anyMove) {
		p.path = p.path[:len(p.path)-1]
	}
}

// follow appends those of the moves that are possible.
func (p *planner) follow(moves []string) {
	for _, move := range moves {
		class := p.last().to
		if i, possible := p.find(class, move); possible {
			p.path = append(p.path, p.out[class][i])
		}
	}
}

func simpleMove(e edge) bool { return e.simple }
func anyMove(edge) bool      { return true }

// extend appends a shortest path that leads over usable edges to a wanted pair, and reports whether
// there is one.
func (p *planner) extend(wanted func(pair) bool, usable func(edge) bool) bool {
	type node struct{ class, situation string }
	visited := map[node]bool{}
	for queue := [][]edge{{p.last()}}; len(queue) > 0; queue = queue[1:] {
		route := queue[0]
		at := route[len(route)-1]
		edges := p.out[at.to]
		for _, i := range p.random.Perm(len(edges)) {
			next := edges[i]
			if wanted(pair{at.situation, next.situation}) {
				p.path = append(append(p.path, route[1:]...), next)
				return true
			}
			if n := (node{next.to, next.situation}); usable(next) && !visited[n] {
				visited[n] = true
				queue = append(queue, append(slices.Clip(route), next))
			}
		}
	}
	return false
}
