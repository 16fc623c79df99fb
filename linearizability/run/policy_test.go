package run

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/impl/transfer"
	"purgelab/internal/output"
	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

// Under every durability policy, a partition keeps the data that the policy promises, and continues
// after some or all replicas lose their state. The runs exercise every required event.
func TestPolicies(t *testing.T) {
	suite.Integration(t)
	const enough = 8 // seeds after which every required case has occurred
	p := &Policies{Settings: Settings{Partitions: 2, Faults: "all"}, From: 1, To: seeds.OrFewer(max(enough, seeds.Count()/5), 1)}
	all, err := p.Run(context.Background())
	require.NoError(t, err)
	require.Len(t, all, 48)
	for _, s := range all {
		for _, bad := range append(s.Summary.Reds, s.Summary.Undecided...) {
			t.Errorf("%s: %s: %.300s", bad.Replay, bad.Property, bad.Reason)
		}
	}
	if p.To >= enough {
		require.Empty(t, Unmet(all))
		require.Equal(t, verdict.Pass, VerdictOf(all))
	}
}

// Sweeps whose runs all pass still fail if an event that they must exercise never occurred.
// Unfinished sweeps are undecided, and can be resumed.
func TestPoliciesThatShowNothing(t *testing.T) {
	p := &Policies{Settings: Settings{Faults: "network", Ops: 20}, From: 1, To: 2, Out: t.TempDir()}
	all, err := p.Run(context.Background())
	require.NoError(t, err)
	require.ElementsMatch(t, append(compactedLogEffects(), wholeLogEffects...), Unmet(all))
	require.Equal(t, verdict.Fail, VerdictOf(all))
	for i := range all {
		require.Equal(t, verdict.Pass, all[i].Summary.Verdict())
	}
	all[3].Summary.Effects.Add(sim.Effects{Rejoined: 1})
	require.NotContains(t, Unmet(all), "suspects rejoined")
	refusals := sim.Moves{Refused: make([]int, len(transfer.Reasons))}
	refusals.Refused[0] = 1
	all[3].Summary.Effects.Add(sim.Effects{Moves: refusals})
	require.Contains(t, Unmet(all), "transfers refused, suspect", "where logs are whole it counts for nothing")
	all[24].Summary.Effects.Add(sim.Effects{Moves: refusals})
	require.NotContains(t, Unmet(all), "transfers refused, suspect")

	require.NoError(t, p.Clear(false))
	ctx, stop := context.WithCancel(context.Background())
	p.Progress = func(done, total int) {
		require.Equal(t, 96, total)
		if done == 5 {
			stop()
		}
	}
	p.Jobs = 1
	part, err := p.Run(ctx)
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, VerdictOf(part))
	require.NoError(t, p.Clear(false))
	made := 0
	p.Progress = func(done, total int) { made++ }
	_, err = p.Run(context.Background())
	require.NoError(t, err)
	require.Equal(t, 91, made)
	require.NoError(t, os.WriteFile(filepath.Join(p.Out, part[0].Name(), stateFile), []byte(`{"flags":torn`), 0o644))
	require.ErrorContains(t, p.Clear(false), "ordered-1-persisted-persisted/sweep.json")
	require.ErrorIs(t, p.Clear(true), output.ErrEdited)
	defer output.Force()()
	require.NoError(t, p.Clear(true))
	require.NoDirExists(t, filepath.Join(p.Out, part[0].Name()))
}

// A power loss on all machines loses only what the policy allows, and the history records
// the loss.
func TestPowerOfAll(t *testing.T) {
	lost := map[string]int{}
	for _, p := range []string{"persisted", "replicated"} {
		s := Settings{Replicas: 3, Faults: "power-all", Messages: p, Bookmarks: p}
		sum, err := (&Sweep{Settings: s, From: 1, To: seeds.OrFewer(seeds.Count(), 4)}).Run(context.Background())
		require.NoError(t, err)
		for _, bad := range append(sum.Reds, sum.Undecided...) {
			t.Errorf("%s: %s: %.300s", bad.Replay, bad.Property, bad.Reason)
		}
		lost[p] = sum.Effects.LostAcked
		require.Equal(t, p == "replicated", sum.Effects.Incarnations > 0)
	}
	require.Zero(t, lost["persisted"])
	require.Positive(t, lost["replicated"])
}
