package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
)

// A joining member reports the log of its predecessor, which has discarded nothing.
func TestOnlyAVoterMustReportTheRemovalOfItsDiscard(t *testing.T) {
	e := evidence{ledgers: []ledger{{base: 1}}, discarded: true, removal: removal{op: 9, generation: 1, offset: 5}}
	var report replica.Standing
	report.Evidence.Intact, report.Evidence.Last = true, 8
	require.Error(t, e.checkRemovalReported(report, &replica.View{Compacted: true}))
	require.NoError(t, e.checkRemovalReported(report, &replica.View{Compacted: true, Joining: true}))
	require.NoError(t, e.checkRemovalReported(report, &replica.View{}), "a journal that has dropped no op needs no messages")
	require.Error(t, e.checkRemovalReported(report, &replica.View{Compacted: true, Facts: engine.Facts{Generation: 1, Start: 4}}))
	for _, applied := range []engine.Facts{{Generation: 1, Start: 5}, {Generation: 2}} {
		require.NoError(t, e.checkRemovalReported(report, &replica.View{Compacted: true, Facts: applied}), "an op before that of the snapshot has removed them")
	}
}
