package run

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
)

// volatile returns settings for reset-record with a journal that a power loss destroys.
func volatile(replicas int, variant string) Settings {
	return Settings{
		Design: "reset-record", Variant: variant, Replicas: replicas, Messages: "replicated", Bookmarks: "replicated",
		Faults: string(faults.PowerAll), NoTrace: true,
	}
}

const fullVolatileSeeds = 40

func volatileSeeds() int { return seeds.OrFewer(fullVolatileSeeds, 5) }

// violatedIn counts the runs that violate each property.
func violatedIn(t *testing.T, s Settings) map[string]int {
	violations, n := map[string]int{}, uint64(volatileSeeds())
	sequences := 0
	for s.Seed = 1; s.Seed <= n || sequences == 0 && s.Seed <= fullVolatileSeeds; s.Seed++ {
		r, err := Run(context.Background(), s)
		require.NoError(t, err)
		sequences += r.Effects.Sequences
		for _, x := range r.Results {
			require.NotEqual(t, verdict.Undecided, x.Verdict, x)
			if x.Verdict == verdict.Fail {
				violations[x.Property]++
			}
		}
	}
	require.Positive(t, sequences)
	return violations
}

// A single replica of the reset-record design violates nothing when a power loss restarts its log
// indexes.
func TestSeedsVolatile(t *testing.T) {
	sum, err := (&Sweep{Settings: volatile(1, ""), From: 1, To: seeds.OrFewer(seeds.Count(), 3)}).Run(context.Background())
	require.NoError(t, err)
	for _, bad := range append(sum.Reds, sum.Undecided...) {
		t.Errorf("%v %s: %s\nreplay: %s", bad.Verdict, bad.Property, bad.Reason, bad.Replay)
	}
	require.NotZero(t, sum.Effects.Sequences)
}

// If a replica keeps the log index of its last purge when log indexes restart, it treats newly
// acknowledged messages below that index as purged. The invariants and the history checker both
// detect that, whether a design variant or a defect causes it.
func TestKeptFloorHidesFreshMessages(t *testing.T) {
	for _, s := range []Settings{volatile(1, "keep-floor"), volatile(1, "")} {
		if s.Variant == "" {
			s.Defect = "floor-kept-across-sequences"
		}
		violations := violatedIn(t, s)
		require.Greater(t, violations["NoHiddenFresh"], volatileSeeds()/4)
		require.Greater(t, violations[check.Property], volatileSeeds()/4)
		for property := range violations { // what is hidden is answered as of the generation before
			require.Contains(t, []string{"NoHiddenFresh", check.Property, "GenerationMonotone"}, property)
		}
	}
}

// In the reset-record design, messages and consumer offsets share one journal. A power loss
// discards that journal unless both are configured to be fsynced before acknowledgement, so
// configuring only one of them loses data that was promised to be durable.
func TestOneOfTwoIsPersisted(t *testing.T) {
	for _, messages := range []bool{true, false} {
		s := volatile(1, "")
		if messages {
			s.Messages = "persisted"
		} else {
			s.Bookmarks = "persisted"
		}
		violations := violatedIn(t, s)
		require.Greater(t, violations["AckDurable"], volatileSeeds()/4)
		delete(violations, "AckDurable")
		require.Empty(t, violations)
	}
}

// Three reset-record replicas whose log indexes restart have only the violations that come from
// purging at different indexes, and always become quiescent.
func TestVolatileGroup(t *testing.T) {
	for _, class := range []faults.Class{faults.PowerAll, faults.All} {
		s := volatile(3, "")
		s.Faults = string(class)
		violations := violatedIn(t, s)
		for _, property := range []string{
			"CommittedPrefixSafe", "CompletionLast", "NoErrorNoAdvance", "RetryIdempotent", "CommittedOnlyDurable",
			"NoPhantomEmpty", "PurgeEventuallyApplied", "NoStuckReplica",
		} {
			require.Zero(t, violations[property], property)
		}
	}
}

// Further power losses while the machines are already off do not restart the op numbers again. The
// first power loss also discards the unsynced data of a machine whose process had already crashed.
func TestPowerThatFailsInTheDark(t *testing.T) {
	all := []int{1, 2, 3}
	s := volatile(3, "")
	s.Plan = &faults.Plan{Faults: []faults.Fault{
		{At: 500, For: 400, Kind: faults.ProcessCrash, Replicas: []int{2}},
		{At: 600, For: 200, Kind: faults.PowerLoss, Replicas: all},
		{At: 700, For: 200, Kind: faults.PowerLoss, Replicas: all},
		{At: 750, For: 200, Kind: faults.PowerLoss, Replicas: all},
	}}
	for s.Seed = 1; s.Seed <= 5; s.Seed++ {
		r, err := Run(context.Background(), s)
		require.NoError(t, err)
		require.Equal(t, 1, r.Effects.Sequences)
		require.Equal(t, 2, r.Partitions)
	}
}

// If writes are acknowledged before fsync, the reset-record design rejects a fault plan that cuts
// the power on only one of three machines.
func TestVolatilePlans(t *testing.T) {
	s := volatile(3, "")
	s.Plan = &faults.Plan{Faults: []faults.Fault{{At: 50, For: 20, Kind: faults.PowerLoss, Replicas: []int{2}}}}
	require.ErrorContains(t, s.Complete(), "a power loss must hit all 3 replicas at once")
	s.Plan.Faults[0].Replicas = []int{2, 3, 1}
	require.NoError(t, s.Complete())
	s.Recreate = 1
	require.ErrorContains(t, s.Complete(), "recreate 1: design reset-record cannot recreate")
}
