package run

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

func planOf(list ...faults.Fault) *faults.Plan { return &faults.Plan{Faults: list} }

func TestPausedLeaderIsReplaced(t *testing.T) {
	r := requirePass(t, Settings{Seed: 1, Ops: 400, Tune: "async-fsync=1", Plan: planOf(faults.Fault{At: 800, For: 900, Kind: faults.Pause, Replicas: []int{0}})})
	require.Equal(t, 1, r.Faults[faults.Pause])
	require.Zero(t, r.Effects.Restarts)
	require.Positive(t, r.Effects.LeaderChanges)
	leader := 0
	for _, e := range r.Trace {
		if e.Action == observe.BecomeLeader && e.Time < 800 {
			leader = e.Replica
		}
		require.False(t, e.Replica == leader && 800 < e.Time && e.Time < 1700, "%+v", e)
	}
}

// A resumed leader must confirm its leadership again. Clients see it if it does not.
func TestPauseShowsStaleReadsInTheHistory(t *testing.T) {
	pause := faults.Fault{At: 400, For: 500, Kind: faults.Pause, Replicas: []int{0}}
	sum, err := (&Sweep{Settings: Settings{Ops: 200, Defect: "stale-read", Tune: "election-ticks=10", Plan: planOf(pause)}, From: 1, To: 10}).Run(t.Context())
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(sum.Reds, func(r Failure) bool { return slices.Contains(r.Violated, "Linearizable") }))
}

func TestAgreedFloors(t *testing.T) {
	passed := func(tune string) int {
		s := Settings{Design: "reset-record", Faults: "transfer", CompactOps: 6, Ops: 100, Tune: "purge-weight=3," + tune}
		sum, err := (&Sweep{Settings: s, From: 1, To: 10}).Run(t.Context())
		require.NoError(t, err)
		require.Positive(t, sum.Coverage.Installs)
		return sum.Passed()
	}
	require.LessOrEqual(t, passed("agreed-floors=0"), 2)
	require.GreaterOrEqual(t, passed("agreed-floors=1"), 7)
}

// The floors differ in such a run, which does not excuse a replica that goes back to an older generation.
func TestLateLeaderShowsAnOlderSnapshot(t *testing.T) {
	s := Settings{
		Design: "reset-record", Faults: "rare", CompactOps: 4, Ops: 100, PurgeAck: "accepted",
		Tune: "election-ticks=10,plane-heartbeat=3,purge-weight=3",
	}
	for defect, want := range map[string]bool{"": false, "older-generation-installed": true} {
		s.Defect = defect
		sum, err := (&Sweep{Settings: s, From: 1, To: 6}).Run(t.Context())
		require.NoError(t, err)
		require.Positive(t, sum.Faults[faults.DelayIntents])
		require.Equal(t, want, slices.ContainsFunc(sum.Reds, func(r Failure) bool { return !r.Expected() }))
		require.Equal(t, want, slices.ContainsFunc(sum.Reds, func(r Failure) bool { return r.Check == "snapshot-of-older-generation" }))
	}
}

func TestRareProbesFollowOnlyRareSteps(t *testing.T) {
	probes := func(class string) int {
		boots := func(tune string) (n int) {
			_, err := run(t.Context(), Settings{Seed: 3, Ops: 100, Faults: class, Tune: tune}, func(c replica.Config) (sim.Member, error) {
				n++
				return replica.Open(c)
			})
			require.NoError(t, err)
			return n
		}
		return boots("rare-probes=1") - boots("")
	}
	require.Equal(t, 8, probes("none"), "seven in the trial seals after the first checkpoint, and one after the shutdown")
	require.Greater(t, probes("process-crash"), 8)
}

func TestPlaneAuditChecksEveryDesign(t *testing.T) {
	s := Settings{
		Design: "reset-record", Partitions: 2, Recreate: 2, Replicas: 1, PurgeAck: "accepted",
		Defect: "partition-failure-fails-topic", Tune: "plane-audit=1,purge-weight=3",
	}
	sum, err := (&Sweep{Settings: s, From: 1, To: 3}).Run(t.Context())
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(sum.Reds, func(r Failure) bool { return r.Check == "plane-reply-differs" }))
}

// Each of these faults must take effect in some runs, and the replicas must recover from it.
func TestReplicasRecoverFromRareFaults(t *testing.T) {
	const fast = "election-ticks=10,plane-heartbeat=3,audit=1"
	outage := faults.Fault{At: 400, For: 20, Kind: faults.PowerLoss, Replicas: []int{1, 2, 3}}
	lost := faults.Fault{At: 500, For: 20, Kind: faults.LoseMessages, Replicas: []int{2}}
	early := lost
	early.At = 300
	for name, c := range map[string]struct {
		tune    string
		faults  []faults.Fault
		rejoins bool // the affected replica must notice, and rejoin as a new member
	}{
		"corrupt base": {fast, []faults.Fault{outage, {At: 400, For: 2000, Kind: faults.RotBase, Draw: 7}}, false},
		"lost segment": {fast + ",checkpoint-ops=1", []faults.Fault{lost}, true},
		"empty store":  {fast + ",checkpoint-ops=1,stores=1", []faults.Fault{lost}, true},
		// The replica is idle for a while before it can check its store.
		"empty store that fails calls": {fast + ",checkpoint-ops=1,stores=1,fsync-ms=8,store-failures=10", []faults.Fault{early}, true},
		"slow store":                   {fast + ",stores=1", []faults.Fault{{At: 200, For: 400, Kind: faults.SlowStore, Replicas: []int{2}}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			effects, rejoins := 0, false
			for seed := range uint64(5) {
				r := requirePass(t, Settings{Seed: seed + 1, Ops: 200, Messages: "replicated", Tune: c.tune, Plan: &faults.Plan{Faults: c.faults}})
				effects += r.Faults[c.faults[len(c.faults)-1].Kind]
				rejoins = rejoins || slices.ContainsFunc(r.Trace, func(e observe.Event) bool { return e.Action == observe.Rejoin && e.Replica == 2 })
			}
			require.Positive(t, effects)
			require.True(t, rejoins || !c.rejoins)
		})
	}
}
