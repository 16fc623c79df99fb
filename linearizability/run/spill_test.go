package run

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
)

// A run that streams its history and trace to disk writes the same output directory as a run that
// keeps them in memory.
func TestStreamEqualsRun(t *testing.T) {
	suite.Integration(t)
	list := []Settings{
		{Seed: 1, Faults: "all", Ops: 3000, Clients: 8}, // drains several times
		{Seed: 2, Faults: "all", Defect: "sessions-lost-at-purge"},
		{Seed: 3, Faults: "power", Design: "reset-record", Messages: "replicated"},
	}
	for seed := range seeds.OrFewer(seeds.Count(), 6) {
		list = append(list, Settings{Seed: seed, Vary: true, Fixed: "variant"})
	}
	failed := 0
	for _, s := range list {
		require.NoError(t, s.Draw())
		want, got := t.TempDir(), t.TempDir()
		require.NoError(t, mustRun(t, s).Write(want))
		r, err := stream(t.Context(), s, got)
		require.NoError(t, err)
		require.Empty(t, r.History)
		require.NoError(t, r.Write(got))
		require.NoError(t, r.Close())
		if r.Verdict == verdict.Fail {
			failed++
		}
		files, err := os.ReadDir(got)
		require.NoError(t, err)
		require.Len(t, files, 6, "the five files and their checksums; no temporary file is left")
		for _, f := range files {
			a, errA := os.ReadFile(filepath.Join(want, f.Name()))
			b, errB := os.ReadFile(filepath.Join(got, f.Name()))
			require.NoError(t, errA)
			require.NoError(t, errB)
			require.Equal(t, string(a), string(b), "%s of %s", f.Name(), s.Replay())
		}
	}
	require.Positive(t, failed)
}

func TestStreamReportsDiskErrors(t *testing.T) {
	s := Settings{Ops: LongOps + 1}
	_, err := Stream(t.Context(), s, filepath.Join(t.TempDir(), "missing"))
	require.ErrorIs(t, err, os.ErrNotExist)

	closed, err := os.Create(filepath.Join(t.TempDir(), "closed"))
	require.NoError(t, err)
	require.NoError(t, closed.Close())
	require.NoError(t, s.Complete())
	_, err = simulateTo(t.Context(), &s, nil, &spill{history: closed, workload: closed, events: traces.NewWriter(closed, traces.Header{})})
	require.ErrorIs(t, err, os.ErrClosed)
}
