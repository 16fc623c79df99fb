package run

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/foreign"
)

// TestRecordedOperationsAreThoseOfTheFile checks that a run and a later check of its history file
// give the checker the same operations.
func TestRecordedOperationsAreThoseOfTheFile(t *testing.T) {
	suite.Integration(t)
	for seed := range seeds.OrFewer(uint64(100), 12) {
		r, err := Run(t.Context(), Settings{Seed: seed + 1, Vary: true, Fixed: "variant"})
		require.NoError(t, err)
		recorded, err := r.operations()
		require.NoError(t, err)

		var file bytes.Buffer
		require.NoError(t, r.WriteHistory(&file))
		var reader foreign.Reader
		require.NoError(t, reader.Add(HistoryFile, foreign.Purgelab, &file))
		read, err := reader.Finish()
		require.NoError(t, err)
		require.Len(t, read.Ops, len(recorded))
		for i := range recorded {
			require.Equal(t, read.Ops[i], recorded[i], "seed %d", seed+1)
		}
	}
}
