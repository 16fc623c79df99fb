package run

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/internal/suite"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
)

func TestSearchIsTheSameOnAnyCoresAndAfterInterrupts(t *testing.T) {
	suite.Integration(t)
	small := Sweep{Settings: Settings{Explore: true, Ops: 30, Replicas: 3}, From: 1, To: 1, Budget: 20}
	alone := small
	alone.Jobs = 1
	want, err := alone.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, want.Verdict())
	require.Greater(t, want.Search.Branches, want.Runs/3)
	require.GreaterOrEqual(t, want.Search.Spent, want.Search.Budget)

	small.Jobs, small.Out = 4, t.TempDir()
	for _, runs := range []int{5, 12} { // the end of the first round, and the middle of the second
		ctx, interrupt := context.WithCancel(t.Context())
		w := small
		w.Progress = func(s *Summary) {
			if s.Runs >= runs {
				interrupt()
			}
		}
		part, err := w.Run(ctx)
		interrupt()
		require.NoError(t, err)
		require.Equal(t, verdict.Undecided, part.Verdict())
		require.Contains(t, part.Done, false)
	}
	other := small
	other.Budget++
	_, err = other.Run(t.Context())
	require.ErrorContains(t, err, "--search 20, not --search 21")

	resumed := 0
	small.Resumed = func(done int) { resumed = done }
	got, err := small.Run(t.Context())
	require.NoError(t, err)
	require.GreaterOrEqual(t, resumed, 12)
	require.Equal(t, want, got)
}

func TestSweepRepeatsABranchOnAnyReplicaOfItsSeed(t *testing.T) {
	for seed := uint64(1); seed <= 200; seed++ {
		s := Settings{Seed: seed, Explore: true, Ops: 10, Partitions: 1}
		drawn := s
		require.NoError(t, drawn.Draw())
		s.Seed, s.Branches = 0, "100:5::1"
		sum, err := (&Sweep{Settings: s, From: seed, To: seed}).Run(t.Context())
		if drawn.Replicas == 5 {
			require.NoError(t, err)
			require.Equal(t, 1, sum.Runs)
			return
		}
		require.ErrorContains(t, err, "expected a replica from 1 to")
	}
	t.Fatal("no seed has five replicas")
}

func TestBadSearches(t *testing.T) {
	for want, w := range map[string]Sweep{
		"expected a budget from 1 to":          {Budget: -1},
		"together with the budget":             {Budget: 5, From: 1, To: maxBudget},
		"a search must begin below":            {Budget: 5, From: math.MaxUint64, To: math.MaxUint64},
		"cannot be combined with a fault plan": {Budget: 5, Settings: Settings{Plan: planOf()}},
		"cannot be combined with branches":     {Budget: 5, Settings: Settings{Branches: "1:1::1"}},
	} {
		_, err := w.Run(t.Context())
		require.ErrorContains(t, err, want)
	}
}

func TestSearchReachesMoreStatesThanSeeds(t *testing.T) {
	suite.Nightly(t)
	const start, budget = 1000001, 800
	w := Sweep{Settings: Settings{Explore: true}, From: start, To: start, Budget: budget}
	sum, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Empty(t, slices.Concat(sum.Reds, sum.Undecided))

	seeds := search.New(start, 0, budget)
	w.Round = new(search.Round) // no run is a branch
	for seed := uint64(start); seeds.Spent < seeds.Budget; seed++ {
		require.NoError(t, w.Execute(t.Context(), slices.Values([]uint64{seed}), func(o *Outcome) error {
			seeds.Add(seed, o.Search)
			return nil
		}))
	}
	found, bySeeds := &sum.Search.Archive, &seeds.Archive
	for family := range sim.Families {
		t.Logf("family %d: %d features by the search, and %d by independent seeds", family, len(found[family]), len(bySeeds[family]))
	}
	require.Greater(t, len(found[sim.OwnStates]), len(bySeeds[sim.OwnStates]))
	require.Greater(t, len(found[sim.StatePair]), len(bySeeds[sim.StatePair]))
}
