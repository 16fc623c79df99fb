package search

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
)

func TestBranchesPrintAndParse(t *testing.T) {
	const text = "0:1::5,427:3:after-joining:9051"
	list, err := Parse(text, 3)
	require.NoError(t, err)
	require.Equal(t, text, list[0].String()+","+list[1].String())
	require.EqualValues(t, 427, Recipe{Branches: text}.Since())

	for bad, want := range map[string]string{
		"427":                "expected MS:REPLICA:CUE:DRAW",
		"1:1::1,":            "expected MS:REPLICA:CUE:DRAW",
		"-1:1::1":            "expected a time",
		"99999999999:1::1":   "expected a time",
		"1:4::1":             "expected a replica from 1 to 3",
		"1:0::1":             "expected a replica from 1 to 3",
		"1:1:Joining:1":      "expected no cue, or one of",
		"1:1::4294967296":    "expected a draw",
		"9:1::1,8:1:Boot:22": "it precedes the branch at 9 ms",
	} {
		_, err := Parse(bad, 3)
		require.ErrorContains(t, err, want, bad)
	}
}

func TestBranchReplacesLaterOnes(t *testing.T) {
	r := Recipe{7, "0:1::5,300:1:Boot:6,900:2::7"}
	for text, want := range map[string]string{
		"900:3:Serve:1": "0:1::5,300:1:Boot:6,900:2::7,900:3:Serve:1",
		"500:3::1":      "0:1::5,300:1:Boot:6,500:3::1",
		"0:3::1":        "0:3::1",
	} {
		b, err := parseBranch(text, 3)
		require.NoError(t, err)
		require.Equal(t, Recipe{7, want}, r.with(b))
	}
}

// reportOf invents the report of a run. In each family, every run has one feature, and one run in fifty has a second.
func reportOf(number uint64, recipe Recipe) *Report {
	report := &Report{Work: SeedWork/2 + int64(number%5)*SeedWork/4}
	for family := range sim.Families {
		report.Visits = append(report.Visits, sim.Visit{Family: family, Feature: "common", At: recipe.Since() + 1000, Replica: 1, Cue: "Boot"})
		if number%50 == 0 {
			report.Visits = append(report.Visits, sim.Visit{Family: family, Feature: "rare", At: recipe.Since() + 2000, Replica: 2, Cue: "Joined"})
		}
	}
	return report
}

func TestSearchBranchesAtTheRareFeature(t *testing.T) {
	s := New(1, 0, 2000)
	require.True(t, s.Next(1000))
	require.Len(t, s.Round.Runs, firstRound)
	for i, recipe := range s.Round.Runs {
		require.Equal(t, Recipe{Seed: 1 + uint64(i)}, recipe)
		report := reportOf(recipe.Seed, recipe)
		report.Failed = recipe.Seed == 100
		s.Add(recipe.Seed, report)
	}
	require.True(t, s.Next(1000))
	rare, common := 0, 0
	for _, recipe := range s.Round.Runs {
		require.NotEqualValues(t, 100, recipe.Seed, "a failed run has no branches")
		rare += strings.Count(recipe.Branches, "2000:2:Joined:")
		common += strings.Count(recipe.Branches, ":Boot:")
	}
	require.Greater(t, rare, minRound/3)
	require.Less(t, common, rare/8)
}

func TestListedSeedsComeFirstAndLeaveTheBudget(t *testing.T) {
	for _, work := range []int64{1, 10 * SeedWork} {
		s := New(5, 400, 30)
		require.True(t, s.Next(1000))
		require.Len(t, s.Round.Runs, 400)
		for i, recipe := range s.Round.Runs {
			require.Equal(t, Recipe{Seed: 5 + uint64(i)}, recipe)
			report := reportOf(recipe.Seed, recipe)
			report.Work = work
			s.Add(recipe.Seed, report)
		}
		require.EqualValues(t, 30*SeedWork, s.Budget-s.Spent)
		require.True(t, s.Next(1000))
		require.Len(t, s.Round.Runs, 31)
	}
}

// Runs end in any order, and a search may be saved and loaded after each.
func TestSearchDependsOnlyOnStartAndBudget(t *testing.T) {
	search := func(shuffle *rand.Rand) (runs []Recipe, s *State) {
		for s = New(40, 0, 1500); s.Next(1 << 20); {
			runs = append(runs, s.Round.Runs...)
			for _, i := range shuffle.Perm(len(s.Round.Runs)) {
				number := s.Round.First + uint64(i)
				s.Add(number, reportOf(number, s.Round.Runs[i]))
				if shuffle.IntN(100) == 0 {
					saved, err := json.Marshal(s)
					require.NoError(t, err)
					s = new(State)
					require.NoError(t, json.Unmarshal(saved, s))
				}
			}
		}
		return runs, s
	}
	runs, state := search(rand.New(rand.NewPCG(1, 0)))
	again, same := search(rand.New(rand.NewPCG(2, 0)))
	require.Equal(t, runs, again)
	require.Equal(t, state, same)

	require.GreaterOrEqual(t, state.Spent, state.Budget)
	require.InEpsilon(t, state.Budget, state.Spent, 0.01)
	for _, recipe := range runs {
		branches, err := Parse(recipe.Branches, 2)
		require.NoError(t, err, fmt.Sprint(recipe))
		require.LessOrEqual(t, len(branches), maxBranches)
	}
}
