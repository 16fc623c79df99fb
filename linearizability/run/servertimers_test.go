package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/node"
	"purgelab/internal/seeds"
)

// The server's election timeout is long enough to have a grace period, which the simulator's default lacks.
func TestServersElectionTimeout(t *testing.T) {
	tune := fmt.Sprintf("election-ticks=%d,async-fsync=1,stalls=3", node.DefaultElectionTicks)
	for _, replicas := range []int{3, 5} {
		for seed := uint64(1); seed <= seeds.OrFewer(uint64(50), 4); seed++ {
			r := mustRun(t, Settings{Seed: seed, Replicas: replicas, Faults: "all", Tune: tune, NoTrace: true})
			require.Equal(t, "pass", r.Verdict.String(), "%d replicas, seed %d", replicas, seed)
		}
	}
}
