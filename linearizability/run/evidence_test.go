package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/faults"
)

// misreports is a replica that says the same about the origin of every log.
type misreports struct {
	*replica.Replica
	copied bool
}

func (m misreports) Standing() replica.Standing {
	s := m.Replica.Standing()
	s.Copied = m.copied
	return s
}

// Replica 2 loses its disk, and all power fails before it has rejoined. Only the other two logs are intact.
func TestOnlyIntactLogsCount(t *testing.T) {
	s := Settings{Seed: 1, Bookmarks: "replicated", Tune: "rare-probes=1", Plan: plan(
		faults.Fault{At: 900, For: 20, Kind: faults.ReplaceDisk, Replicas: []int{2}},
		faults.Fault{At: 900, For: 100, Kind: faults.Partition, Replicas: []int{2}},
		faults.Fault{At: 950, For: 20, Kind: faults.PowerLoss, Replicas: []int{1, 2, 3}},
	)}
	require.Equal(t, 1, requirePass(t, s).Effects.Incarnations)
	for check, copied := range map[string]bool{"short-log-counts": false, "intact-log-discounted": true} {
		requireCaught(t, s, wrapReplicas(func(r *replica.Replica) sim.Member { return misreports{r, copied} }), check)
	}
}

// A replica that formats its empty disk passes for the member that it was. No incarnation has to end to show that.
func TestTrialSealFindsAnEmptyLog(t *testing.T) {
	s := Settings{Tune: "rare-probes=1", Plan: plan(faults.Fault{At: 900, For: 20, Kind: faults.ReplaceDisk, Replicas: []int{2}})}
	formats := changeConfig(func(c *replica.Config) { require.NoError(t, replica.Format(*c)) })
	require.Contains(t, requireCaught(t, s, formats, "short-log-counts"), "after a seal at this point")
}

func TestRebuiltReplicaMustBeANewMember(t *testing.T) {
	requireCaught(t, Settings{Tune: "repairs=3"}, changeConfig(func(c *replica.Config) { c.Damaged = nil }), "damaged-member-runs")
}

func TestSealsFollowRecoveries(t *testing.T) {
	incarnations := func(tune string) int {
		sum, err := (&Sweep{Settings: Settings{Faults: "transfer", CompactOps: 4, Ops: 200, Tune: tune}, From: 1, To: 4}).Run(t.Context())
		require.NoError(t, err)
		require.Empty(t, sum.Reds)
		return sum.Effects.Incarnations
	}
	require.Greater(t, incarnations("repairs=1,recovery-seals=3"), incarnations("repairs=1"))
}
