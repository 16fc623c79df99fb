package vectors

import (
	"maps"
	"slices"
	"strings"
)

// An edge is a move from one class of states to another.
type edge struct {
	from, to, move, situation string
	simple                    bool // the move is one op or a checkpoint
	recreates                 bool // the move deletes and re-creates the partition, or retries that
	removes                   bool // the move ends with a purge, a deletion or a re-creation that has an effect
}

// A pair is two consecutive situations.
type pair [2]string

// A graph holds every move that is possible in each class of states.
type graph struct {
	initial  string
	out      map[string][]edge // by class, sorted by move
	openings [][]string        // the sequences of moves with which a case may begin
	endings  [][]string        // the sequences of moves that must follow each situation
}

// add adds an edge. The first one must leave the initial class.
func (g *graph) add(e edge) {
	if g.out == nil {
		g.initial, g.out = e.from, map[string][]edge{}
	}
	if i, known := g.find(e.from, e.move); !known {
		g.out[e.from] = slices.Insert(g.out[e.from], i, e)
	}
}

// find returns the position of a move among the edges that leave a class.
func (g *graph) find(class, move string) (int, bool) {
	return slices.BinarySearchFunc(g.out[class], move, func(e edge, move string) int { return strings.Compare(e.move, move) })
}

// withoutRecreation returns the part of the graph that a log reaches if it cannot be re-created.
func (g *graph) withoutRecreation() *graph {
	part := &graph{openings: g.openings, endings: g.endings}
	for queue := []string{g.initial}; len(queue) > 0; queue = queue[1:] {
		if _, visited := part.out[queue[0]]; visited {
			continue
		}
		for _, e := range g.out[queue[0]] {
			if !e.recreates {
				part.add(e)
				queue = append(queue, e.to)
			}
		}
	}
	return part
}

// situations returns all situations in sorted order, with the simple ones first.
func (g *graph) situations() []string {
	simple, others := map[string]bool{}, map[string]bool{}
	for _, edges := range g.out {
		for _, e := range edges {
			if e.simple {
				simple[e.situation] = true
			} else {
				others[e.situation] = true
			}
		}
	}
	return append(slices.Sorted(maps.Keys(simple)), slices.Sorted(maps.Keys(others))...)
}

// pairs returns all pairs that a path can contain.
func (g *graph) pairs() map[pair]bool {
	all := map[pair]bool{}
	for _, edges := range g.out {
		for _, first := range edges {
			for _, second := range g.out[first.to] {
				all[pair{first.situation, second.situation}] = true
			}
		}
	}
	return all
}
