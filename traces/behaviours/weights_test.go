package behaviours

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// appendsAfterPurge reports whether a replica purges a message, and holds another in a later state.
func appendsAfterPurge(b *Behaviour) bool {
	purged := false
	for i, a := range b.Acts[1:] {
		before := b.Acts[i]
		if purged && a.Start < a.End {
			return true
		}
		purged = purged || a.Action == observe.PurgeComplete && before.Start < before.End
	}
	return false
}

func TestMostRandomBehavioursAppendAfterPurge(t *testing.T) {
	suite.Integration(t)
	list, err := models.Load("../../spec")
	require.NoError(t, err)
	list, err = models.Select(list, "nightly", []string{"sim-ordered-long"})
	require.NoError(t, err)
	tool, err := tlc.Find(t.Context(), suite.ToolPath(), os.Stderr)
	require.NoError(t, err)
	const count = 20
	found := 0
	require.NoError(t, Simulate(t.Context(), tool, "../../spec", list[0], count, 30, 7, func(b *Behaviour) error {
		if appendsAfterPurge(b) {
			found++
		}
		return nil
	}))
	require.Greater(t, found, count/2)
}

func TestOlderExportNeedsNoWeights(t *testing.T) {
	_, _, ok := withWeights("../../spec", "SIMOrdered.tla", "SPECIFICATION SimSpec")
	require.True(t, ok)
	_, _, ok = withWeights(t.TempDir(), "SIMOrdered.tla", "SPECIFICATION SimSpec")
	require.False(t, ok)
}
