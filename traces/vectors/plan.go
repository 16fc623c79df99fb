package vectors

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
)

// A plan is the path of one case.
type plan struct {
	path        []edge
	description string
	quick       bool
	faults      []int // the number of faults for each move of the path
	ending      int   // the index of the ending
	subject     int   // the position in the path of the situation that the case is about, or -1
}

// A situation gets faults before each ending, and once after each situation that can precede it. An append or a
// bookmark op gets none if it only prepares a removal or a snapshot.

// plans returns paths in which every situation is followed by every ending, and which together contain
// every pair. A path consists of an opening, simple moves that lead to its situation, the ending, and its
// share of the pairs. The paths of the first quick endings have no share, so that a simple bug has a short
// failure. The first of them has no opening either. The second has the first opening, which leaves durable
// messages and a bookmark for a fault to damage.
//
// The paths that re-create the partition come last, so that a log that leaves them out loses no other
// situation or pair.
func (g *graph) plans(quick int) []plan {
	basic := g.withoutRecreation()
	p := planner{graph: basic, missing: basic.pairs(), random: rand.New(rand.NewPCG(1, 1))}
	p.cover(basic.situations(), quick)

	p.graph, p.missing = g, g.pairs()
	maps.DeleteFunc(p.missing, hasKey(basic.pairs()))
	covered := basic.situations()
	p.cover(slices.DeleteFunc(g.situations(), func(s string) bool { return slices.Contains(covered, s) }), quick)
	assignFaults(p.plans)
	assignCheckpointFaults(p.plans)
	return p.plans
}

func hasKey(set map[pair]bool) func(pair, bool) bool {
	return func(x pair, _ bool) bool { return set[x] }
}

// cover adds the paths of some situations, and those that the missing pairs need.
func (p *planner) cover(situations []string, quick int) {
	firstLong := len(p.plans) + quick*len(situations)
	for i, ending := range p.endings {
		for j, situation := range situations {
			p.path = nil
			if i >= quick {
				p.follow(p.openings[(i+j)%len(p.openings)])
			} else if i > 0 {
				p.follow(p.openings[0])
			}
			p.reach(situation)
			subject := len(p.path) - 1
			p.follow(ending)
			description := fmt.Sprintf("%s; then ending %d", situation, i+1)
			p.plans = append(p.plans, plan{path: p.path, description: description, quick: i < quick, ending: i, subject: subject})
			p.markCovered()
		}
	}
	for i := firstLong; i < len(p.plans); i++ {
		p.path = p.plans[i].path
		p.coverPairs(1 + len(p.missing)/(len(p.plans)-i))
		p.plans[i].path = p.path
	}
	// Some pairs are possible only before the first removal.
	for len(p.missing) > 0 {
		p.path = nil
		p.coverPairs(pairsPerExtraCase)
		p.plans = append(p.plans, plan{path: p.path, description: "further pairs of situations", subject: -1})
	}
}

// assignFaults gives faults to the subject of each plan, and to the second move of each pair where it
// first occurs. Each situation also gets a second fault, in the recovery, once. That multiplies its runs, so
// only a simple one gets it in a quick plan.
func assignFaults(plans []plan) {
	assigned := map[pair]bool{}
	for i := range plans {
		p := &plans[i]
		p.faults = make([]int, len(p.path))
		previous := ""
		for k, e := range p.path {
			x := pair{previous, e.situation}
			switch {
			case k == p.subject && (e.simple && p.ending == 1 || !e.simple && p.ending == 2):
				p.faults[k] = 2
			case k == p.subject, !assigned[x]:
				p.faults[k] = 1
			}
			assigned[x], previous = true, e.situation
		}
	}
}

// assignCheckpointFaults gives faults to the first checkpoint after each kind of removal, in a quick plan that does not
// crash before it. Many logs unlink their segments only there.
func assignCheckpointFaults(plans []plan) {
	assigned := map[string]bool{} // by move
	for _, p := range plans {
		if !p.quick || p.ending != 1 {
			continue
		}
		subject := p.path[p.subject]
		next := slices.IndexFunc(p.path[p.subject:], func(e edge) bool { return e.move == string(Checkpoint) })
		if subject.removes && !assigned[subject.move] && next > 0 {
			assigned[subject.move] = true
			p.faults[p.subject+next] = 1
		}
	}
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
