package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

// Runs pass and are reproducible when replicas keep their messages in a failing database (a store).
// That includes clusters that mix stores with segment files and transfer state between them.
func TestStores(t *testing.T) {
	for i, s := range []Settings{
		{Design: "advance", Faults: "all", Tune: "stores=1,store-failures=3"},
		{Design: "ordered", Faults: "transfer", CompactOps: 4, Tune: "stores=2,store-failures=3"},
		{Design: "ordered", Faults: "power-all", Messages: "replicated", CompactOps: 6, Tune: "stores=1,store-failures=3"},
	} {
		for s.Seed = 1; s.Seed <= 3; s.Seed++ {
			r, err := Run(t.Context(), s)
			require.NoError(t, err)
			require.Equal(t, verdict.Pass, r.Verdict, r.Settings.Replay())
		}
		if i == 0 {
			healthy := s
			healthy.Tune = "stores=1"
			require.Equal(t, storeRunDigest(t, s), storeRunDigest(t, s))
			require.NotEqual(t, storeRunDigest(t, s), storeRunDigest(t, healthy), "no store call failed")
		}
	}
}

func storeRunDigest(t *testing.T, s Settings) string {
	r, err := Run(t.Context(), s)
	require.NoError(t, err)
	digest, err := r.Digest()
	require.NoError(t, err)
	return digest
}

func TestDeletionDefectsAreCaughtOverStores(t *testing.T) {
	for _, name := range []string{"reversed-range", "start-not-stored", "whole-batch-deleted", "earliest-from-records", "end-from-records"} {
		caught := false
		for seed := uint64(1); seed <= 20 && !caught; seed++ {
			r, err := Run(t.Context(), Settings{Seed: seed, Design: "advance", Faults: "network", Defect: name, Tune: "stores=1", NoTrace: true})
			require.NoError(t, err)
			caught = r.Verdict == verdict.Fail
		}
		require.True(t, caught, name)
	}
}

// The checks catch checkpoint defects when messages are kept in a database. Writes reach the
// database late, so the newest acknowledged appends exist only in the journal, where a wrong
// checkpoint can lose them.
func TestCheckpointDefectsAreCaughtOverStores(t *testing.T) {
	for _, name := range []string{"checkpoint-before-sync", "compact-past-checkpoint"} {
		caught := false
		for seed := uint64(1); seed <= 20 && !caught; seed++ {
			s := Settings{Seed: seed, Replicas: 1, Faults: "process", CompactOps: 4, Tune: "stores=1,store-failures=5,journal-bytes=256", NoTrace: true}
			r, err := Run(t.Context(), s)
			require.NoError(t, err)
			require.Equal(t, verdict.Pass, r.Verdict, r.Settings.Replay())
			s.Defect = name
			r, err = Run(t.Context(), s)
			require.NoError(t, err)
			caught = r.Verdict == verdict.Fail
		}
		require.True(t, caught, name)
	}
}
