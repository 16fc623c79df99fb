package run

import (
	"context"
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run/faults"
)

func TestSweepCountsEachSeedOnce(t *testing.T) {
	reporting := func(seeds ...uint64) Executor {
		return func(_ context.Context, _ iter.Seq[uint64], report func(*Outcome) error) error {
			for _, seed := range seeds {
				if err := report(&Outcome{Seed: seed, Operations: 10}); err != nil {
					return err
				}
			}
			return nil
		}
	}
	sum, err := (&Sweep{From: 1, To: 3, Executor: reporting(3, 1, 3)}).Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, []bool{true, false, true}, sum.Done)
	require.Equal(t, 20, sum.Operations)
	_, err = (&Sweep{From: 1, To: 3, Executor: reporting(4)}).Run(t.Context())
	require.ErrorContains(t, err, "seed 4, which is not in 1..3")
}

// A sweep records no trace until a run fails, and then simulates that run a second time to get its
// trace. It records the trace of the following run the first time.
func TestSweepKeepsTheTracesOfFailingRuns(t *testing.T) {
	w := Sweep{Settings: Settings{Faults: "all", Defect: "sessions-lost-at-purge"}, From: 2, To: 3, Jobs: 1, Out: t.TempDir()}
	sum, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Len(t, sum.Reds, 2)
	for _, failure := range sum.Reds {
		kept, err := ReadRecord(failure.Dir)
		require.NoError(t, err)
		want, err := mustRun(t, kept.Settings).Digest()
		require.NoError(t, err)
		require.Equal(t, want, kept.Digest)
	}
}

func TestSweepNamesTheSeedOfAPanic(t *testing.T) {
	unchecked := &faults.Plan{Faults: []faults.Fault{{At: 1, For: 1, Kind: faults.ProcessCrash, Replicas: []int{99}}}}
	_, err := (&Sweep{Settings: Settings{Plan: unchecked}, From: 7, To: 7}).Run(t.Context())
	require.ErrorContains(t, err, "seed 7: panic: ")
}
