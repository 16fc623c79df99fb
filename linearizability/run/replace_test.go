package run

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/run/faults"
)

// A machine that restarts with an empty disk rejoins despite other faults, and nothing
// that a quorum held is lost.
func TestReplacedDisks(t *testing.T) {
	var all sim.Effects
	n := seeds.OrFewer(seeds.Count(), 2)
	for seed := uint64(1); seed <= n; seed++ {
		for _, policy := range []string{"persisted", "replicated"} {
			s := Settings{Seed: seed, Replicas: 3 + 2*int(seed%2), Partitions: 2, Messages: policy, Bookmarks: policy, NoTrace: true}
			require.NoError(t, s.Complete())
			plan, err := faults.Draw(faults.Process, s.Replicas, span(&s), sim.Split(seed, "faults"))
			require.NoError(t, err)
			for i := range int64(8) {
				plan.Faults = append(plan.Faults, faults.Fault{At: 200 + 150*i, For: 60, Kind: faults.ReplaceDisk, Replicas: []int{int(i+int64(seed)) % (s.Replicas + 1)}})
			}
			s.Plan = plan
			r, err := Run(context.Background(), s)
			require.NoError(t, err)
			require.Equal(t, "pass", r.Verdict.String(), "seed %d %s: %v", seed, policy, r.Results)
			all.Add(r.Effects)
		}
	}
	require.Greater(t, all.Replaced, int(n)/4)
	require.GreaterOrEqual(t, all.Rejoined, all.Replaced-all.AmidRecovery, "a disk may be replaced again before its replicas have rejoined")
}

// A replica loses power repeatedly on a slow network, so a late Join message gives it a new Raft member ID while it runs. The
// invariant checker must then treat the replica as restarted.
func TestMemberBecomesAnother(t *testing.T) {
	plan := &faults.Plan{Network: sim.Network{Slow: 0.3, Duplicate: 0.3}}
	for at := int64(400); at < 700; at += 30 {
		plan.Faults = append(plan.Faults, faults.Fault{At: at, For: 5, Kind: faults.PowerLoss, Replicas: []int{2}})
	}
	r := requirePass(t, Settings{Seed: 15, Ops: 60, Clients: 1, Messages: "replicated", Bookmarks: "replicated", Tune: "election-ticks=10", Plan: plan})
	require.True(t, slices.ContainsFunc(r.Trace, func(e observe.Event) bool { return errors.As(e.Err, new(*replica.RemovedError)) }),
		"about one seed in forty reaches that state")
}
