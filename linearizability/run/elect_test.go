package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/internal/seeds"
	"purgelab/linearizability/run/faults"
)

// Varied runs keep every property while the leadership is transferred among their other faults.
func TestLeadershipTransfers(t *testing.T) {
	runs, transfers := seeds.OrFewer(uint64(100), 8), 0
	for seed := uint64(1); seed <= runs; seed++ {
		s := Settings{Seed: seed, Vary: true, Fixed: "variant", Replicas: 3 + 2*int(seed%4/3), Ops: 100, NoTrace: true}
		require.NoError(t, s.Draw())
		plan, err := s.drawBranched()
		require.NoError(t, err)
		random := sim.Split(seed, "elect")
		for at := int64(0); at < span(&s); at += random.Int64N(100) {
			plan.Faults = append(plan.Faults, faults.Fault{At: at, For: 30, Kind: faults.Elect, Replicas: []int{1 + random.IntN(s.Replicas)}})
		}
		s.Plan = plan
		r := mustRun(t, s)
		property, reason := r.FirstFailure()
		require.Equal(t, "pass", r.Verdict.String(), "seed %d: %s %s", seed, property, reason)
		transfers += r.Faults[faults.Elect]
	}
	require.Greater(t, transfers, 2*int(runs))
}
