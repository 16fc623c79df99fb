package vectors

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// drawGraph returns a graph in which every class is reachable, but perhaps not from every other.
func drawGraph(t *rapid.T) *graph {
	g := &graph{openings: [][]string{{"next", "a"}, {"b"}}, endings: [][]string{{"a"}, {"b", "a"}, {"next"}}}
	classes := rapid.IntRange(1, 5).Draw(t, "classes")
	for from := range classes {
		for _, move := range []string{"next", "a", "b", "recreate"} {
			to := min(from+1, classes-1)
			if move != "next" {
				to = rapid.IntRange(0, classes-1).Draw(t, "to")
			}
			situation := fmt.Sprint(move, rapid.IntRange(0, 2).Draw(t, "fact"))
			g.add(edge{fmt.Sprint(from), fmt.Sprint(to), move, situation, move == "a", move == "recreate", move == "b"})
		}
	}
	return g
}

func TestPlansCoverPairsAndEndings(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawGraph(t)
		plans := g.plans(1)
		require.Equal(t, plans, g.plans(1))
		pairs, ended := map[pair]bool{}, map[string]bool{}
		for _, p := range plans {
			class := g.initial
			for i, e := range p.path {
				require.Contains(t, g.out[class], e)
				class = e.to
				rest := p.path[i+1:]
				if len(rest) > 0 {
					pairs[pair{e.situation, rest[0].situation}] = true
				}
				for _, ending := range g.endings {
					if slices.EqualFunc(rest[:min(len(rest), len(ending))], ending, func(e edge, move string) bool { return e.move == move }) {
						ended[fmt.Sprint(e.situation, ending)] = true
					}
				}
			}
		}
		require.Equal(t, g.pairs(), pairs)
		require.Len(t, ended, len(g.situations())*len(g.endings))
	})
}

func TestQuickPlansHaveFaultsInACheckpointAfterEachRemoval(t *testing.T) {
	g := &graph{openings: [][]string{{"append"}}, endings: [][]string{{"crash", "checkpoint"}, {"append", "checkpoint"}}}
	for _, move := range []string{"append", "checkpoint", "crash", "delete all", "delete some"} {
		g.add(edge{move: move, situation: move, simple: move != "crash", removes: strings.HasPrefix(move, "delete")})
	}
	var subjects []string
	for _, p := range g.plans(2) {
		if p.quick && p.ending == 1 && p.faults[p.subject+2] > 0 {
			subjects = append(subjects, p.path[p.subject].move)
		}
	}
	// The first of these plans is also the first in which a checkpoint follows an append.
	require.Equal(t, []string{"append", "delete all", "delete some"}, subjects)
}

func TestMeasureRejectsMissingPair(t *testing.T) {
	var g graph
	g.add(edge{move: "a", situation: "a"})
	g.add(edge{move: "b", situation: "b"})
	var s Suite
	require.ErrorContains(t, s.measure(&g, [][]string{{"a", "a", "b"}, {"b", "a"}}), "lack 1 of 4 pairs")
	require.NoError(t, s.measure(&g, [][]string{{"a", "a", "b", "b", "a"}}))
	require.Equal(t, []Situation{{"a", 3}, {"b", 2}}, s.Situations)
}
