package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// Faults do not spare a partition that is recovering.
func TestFaultsStrikeARecoveringPartition(t *testing.T) {
	outage := faults.Fault{At: 600, For: 20, Kind: faults.PowerLoss, Replicas: []int{1, 2, 3}}
	rejoin := faults.Fault{At: 600, For: 20, Kind: faults.PowerLoss, Replicas: []int{2}}
	for name, before := range map[string][]faults.Fault{
		"joining": {rejoin},
		"sealed":  {outage},
		"copying": {outage},
		// The joining replica is down.
		"ProcessCrash": {rejoin, {When: "joining", For: 100, Kind: faults.ProcessCrash, Replicas: []int{2}}},
	} {
		for _, kind := range []faults.Kind{faults.Rot, faults.ReplaceDisk} {
			t.Run(name+"/"+string(kind), func(t *testing.T) {
				strike := faults.Fault{At: 600, When: sim.Cue(name), For: 20, Kind: kind, Replicas: []int{3}}
				if kind == faults.Rot {
					strike.Record = "member"
				}
				r := requirePass(t, Settings{Seed: 1, Ops: 150, Messages: "replicated", Plan: plan(append(before, strike)...)})
				require.Equal(t, 1, r.Faults[kind])
				require.Equal(t, 1, r.Effects.AmidRecovery)
			})
		}
	}
}

// The only replica loses power, and the log that it has set aside rots. The partition must wait for the operator.
func TestPartitionWithoutALogMustWait(t *testing.T) {
	s := Settings{Seed: 1, Replicas: 1, Ops: 150, Bookmarks: "replicated", CompactOps: 4, Tune: "journal-bytes=256,checkpoint-ops=5", Plan: plan(
		faults.Fault{At: 600, For: 20, Kind: faults.PowerLoss, Replicas: []int{1}},
		faults.Fault{At: 700, For: 20, Kind: faults.Rot, Replicas: []int{1}, Record: "start", Live: true},
	)}
	require.Positive(t, requirePass(t, s).Effects.Stalled)
	s.Defect = "incarnation-without-majority"
	requireCaught(t, s, openReplica, "began-without-majority")
}
