package compaction

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var everything = Space{Tombstones: true, Transactions: true}

func TestShortestScripts(t *testing.T) {
	var sequences [][]Request
	for _, s := range everything.Scripts(FewestSteps) {
		if s.From == 0 && s.To == FewestSteps {
			sequences = append(sequences, s.Requests)
		}
	}
	require.Equal(t, [][]Request{
		{{Kind: Value}, {Kind: Tombstone}},
		{{Kind: Value, Producer: 1}, {Kind: Commit, Producer: 1}},
		{{Kind: Value, Producer: 1}, {Kind: Abort, Producer: 1}},
	}, sequences)
	require.Len(t, everything.Scripts(FewestSteps), 3*len(sequences), "the middle phase has the first request, the second, or both")
	require.Empty(t, everything.Scripts(FewestSteps-1))
}

func TestScriptsKeepToTheirSpace(t *testing.T) {
	for _, space := range []Space{everything, {Tombstones: true}, {Transactions: true}} {
		seen := map[string]bool{}
		for _, s := range space.Scripts(4) {
			require.False(t, seen[fmt.Sprint(s)], s)
			seen[fmt.Sprint(s)] = true
			require.Empty(t, openTransactions(s.Requests), s)
			require.False(t, slices.ContainsFunc(s.Requests, func(r Request) bool {
				return r.Kind == Tombstone && !space.Tombstones || r.Producer > 0 && !space.Transactions
			}), s)
		}
		require.NotEmpty(t, seen)
	}
}

// The theme's first batch must hold the whole selection.
func TestSelectionHasEveryTraitInOneBatch(t *testing.T) {
	selection, covered := everything.Selection(), map[trait]bool{}
	require.Less(t, len(selection), 200)
	for _, s := range selection {
		s.eachTrait(func(t trait) { covered[t] = true })
	}
	for _, kind := range []Kind{Value, Tombstone} {
		for _, end := range []Kind{Commit, Abort} {
			for _, next := range []Kind{Commit, Abort} {
				missedEnd := write{kind: kind, end: end, phase: 0, endPhase: 1, replaces: kind == Tombstone}
				for phase := 1; phase <= lastPhase; phase++ {
					require.True(t, covered[trait{missedEnd, nextTransaction, write{end: next, phase: phase}}], "%v before %v", missedEnd, next)
				}
				require.True(t, covered[trait{missedEnd, overlaps, write{end: next}}], "%v beside %v", missedEnd, next)
			}
		}
	}
}
