package run

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/model/operation"
)

// The checker finds a linearization for runs in which a majority of the replicas lost their state.
// That includes seed 528, which has so many operations of unknown outcome that trying every
// combination is infeasible.
func TestRunsWithNewIncarnationsHaveOrders(t *testing.T) {
	begun := 0
	for _, s := range []Settings{{Seed: 528, CompactOps: 6}, {Seed: 1021}, {Seed: 1033, Replicas: 1}, {Seed: 1035, CompactOps: 6}} {
		s.Faults, s.Partitions, s.Messages, s.Bookmarks, s.NoTrace = "all", 2, "replicated", "replicated", true
		r, err := Run(context.Background(), s)
		require.NoError(t, err)
		ops, err := history.Operations("history.jsonl", r.History)
		require.NoError(t, err)
		_, all, err := check.History(context.Background(), ops, r.CheckOptions())
		require.NoError(t, err)
		for _, x := range all {
			require.NotNil(t, x.Order, "%s: partition %d: %s", r.Settings.Replay(), x.Partition, x.Reason)
		}
		for i := range ops {
			if ops[i].F == operation.NewIncarnation && ops[i].HasAnswer() {
				begun++
			}
		}
	}
	require.Greater(t, begun, 4)
}

// The checker finds and verifies a linearization for runs with many concurrent clients. The seeds
// used with 64 clients are the hardest of the first 200.
func TestCrowdedRunsAreDecided(t *testing.T) {
	runs := []Settings{{Seed: 15, Clients: 16, Ops: 5000}, {Seed: 190, Clients: 64, Ops: 2000}, {Seed: 196, Clients: 64, Ops: 2000}}
	for _, s := range seeds.OrFewer(runs, runs[:1]) {
		s.Faults, s.NoTrace, s.Checker = "all", true, "fast"
		r, err := Run(t.Context(), s)
		require.NoError(t, err)
		require.NotNil(t, r.Checked[0].Order, "%s: %s", r.Settings.Replay(), r.Checked[0].Reason)
	}
}
