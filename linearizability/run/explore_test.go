package run

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/transfer"
	"purgelab/internal/suite"
	"purgelab/linearizability/run/faults"
)

func TestExploreDrawsEveryDesignWhateverTheDefect(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(200) {
		s, broken := Settings{Seed: seed, Explore: true}, Settings{Seed: seed, Explore: true, Defect: "held-dropped"}
		require.NoError(t, s.Draw())
		require.NoError(t, broken.Draw())
		broken.Defect = ""
		require.Equal(t, s, broken)
		drawn[s.Design+" "+s.Variant] = true
	}
	require.Equal(t, []string{
		"advance ", "ordered ", "ordered in-place", "reset-record ", "reset-record keep-floor", "reset-record tagged-bookmarks",
	}, slices.Sorted(maps.Keys(drawn)))
}

// Every seed chooses valid settings that keep those of the user and avoid the causes of expected violations.
func TestExploreKeepsFixedSettings(t *testing.T) {
	for _, fixed := range []Settings{
		{}, {Replicas: 3}, {Replicas: 1}, {Design: "reset-record"}, {Design: "advance"}, {PurgeAck: "mixed"},
		{Variant: "keep-floor"}, {Variant: "in-place"}, {Messages: "replicated"}, {Messages: "replicated", Bookmarks: "persisted"},
		{Recreate: 1}, {Recreate: 1, Bookmarks: "replicated"}, {Faults: "none"}, {Fixed: "compact-ops"}, {Ops: 7, Clients: 5},
		{Plan: &faults.Plan{}},
	} {
		fixed.Explore = true
		require.NoError(t, fixed.Complete())
		for seed := range uint64(100) {
			s := fixed
			s.Seed = seed
			require.NoError(t, s.Draw())
			if s.Design == "reset-record" {
				require.True(t, (s.Messages == s.Bookmarks || fixed.Bookmarks != "") && !(s.volatile() && s.Variant == "keep-floor"), s.Replay())
			}
			s.Vary, s.Fixed = true, fixed.Fixed // so that Flags lists defaults too
			flags := s.Flags()
			for pair := range slices.Chunk(fixed.Flags()[1:], 2) {
				require.Equal(t, pair[1], flags[slices.Index(flags, pair[0])+1], pair[0])
			}
		}
	}
}

// The first seeds of the default sweep pass, and reach the rare situations that Policies requires.
func TestExploredRunsPass(t *testing.T) {
	suite.Integration(t)
	last, required := uint64(200), wholeLogEffects
	if suite.Exhaustive() {
		last, required = 20_000, slices.Concat(required, compactedLogEffects())
	}
	sum, err := (&Sweep{Settings: Settings{Explore: true}, From: 1, To: last}).Run(t.Context())
	require.NoError(t, err)
	require.Empty(t, slices.Concat(sum.Reds, sum.Undecided))
	require.Less(t, sum.ExpectedRuns()+sum.Unanswered.Runs, sum.Runs/10)
	c := sum.Coverage
	require.Greater(t, min(c.Purges, c.Retries, c.Recoveries, c.Installs), sum.Runs/5, "%+v", c)
	require.Positive(t, c.FullDiskRemovals)
	require.Positive(t, sum.Effects.AmidRecovery)
	sum.Effects.Each(func(name string, n int) {
		require.False(t, n == 0 && slices.Contains(required, name), "never reached: %s", name)
	})
}

func TestLateEntriesOvertakeSnapshots(t *testing.T) {
	obsolete := func(tune string) int {
		plan := &faults.Plan{Faults: []faults.Fault{{At: 900, For: 150, Kind: faults.Partition, Replicas: []int{1}}}}
		sum, err := (&Sweep{Settings: Settings{Plan: plan, CompactOps: 4, Tune: tune}, From: 1, To: 10}).Run(t.Context())
		require.NoError(t, err)
		require.Empty(t, sum.Reds)
		if refused := sum.Effects.Moves.Refused; refused != nil {
			return refused[slices.Index(transfer.Reasons, transfer.NotAbove)]
		}
		return 0
	}
	require.Greater(t, obsolete("late-entries=1"), obsolete(""))
}
