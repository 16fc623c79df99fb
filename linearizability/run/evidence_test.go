package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/model/op"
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

// exaggerates is a replica that reports one more op than its log has.
type exaggerates struct{ *replica.Replica }

func (e exaggerates) Standing() replica.Standing {
	s := e.Replica.Standing()
	s.Evidence.Last++
	return s
}

func TestReportedLogMustBeOnTheDisk(t *testing.T) {
	s := Settings{Bookmarks: "replicated", Plan: plan(faults.Fault{At: 900, For: 20, Kind: faults.PowerLoss, Replicas: []int{1, 2, 3}})}
	requireCaught(t, s, wrapReplicas(func(r *replica.Replica) sim.Member { return exaggerates{r} }), "log-not-on-disk")
}

func TestTrialSealFindsAJournalBehindItsCheckpoint(t *testing.T) {
	s := Settings{Ops: 40, Tune: "rare-probes=1,checkpoint-ops=5", Defect: "commit-clamped"}
	require.Contains(t, requireCaught(t, s, openReplica, "short-log-counts"), "the loss of the newest journal file")
}

// The flag makes a replica verify its old log. A wrong read leaves that log undamaged, so it must count again.
func TestWrongReadIsNoReasonToDiscountALog(t *testing.T) {
	s := Settings{Ops: 40, Tune: "rare-probes=1,checkpoint-ops=5"}
	dropsFlag := changeConfig(func(c *replica.Config) {
		_ = c.FS.Remove("test", c.Dir+"/doubt") // most startups have none
	})
	require.Contains(t, requireCaught(t, s, dropsFlag, "intact-log-discounted"), "a stop on a wrong read")
}

func TestRefusalOfAMalformedRequestHasNoResult(t *testing.T) {
	requireCaught(t, Settings{Design: "advance", Tune: "stray-requests=100"}, changeOutputs(func(out *replica.Output) {
		for i := range out.Answers {
			if reply := &out.Answers[i].Reply; reply.Code == op.BadRequest {
				reply.Position.Offset = 0
			}
		}
	}), "refusal-with-result")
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
