package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
)

// A joining member reports the log of its predecessor, which has discarded nothing.
func TestOnlyAVoterMustReportTheRemovalOfItsDiscard(t *testing.T) {
	e := evidence{ledgers: []ledger{{base: 1}}, discarded: true, removal: 9}
	var report replica.Standing
	report.Evidence.Intact, report.Evidence.Last = true, 8
	require.Error(t, e.checkRemovalReported(report, &replica.View{Compacted: true}))
	require.NoError(t, e.checkRemovalReported(report, &replica.View{Compacted: true, Joining: true}))
	require.NoError(t, e.checkRemovalReported(report, &replica.View{}), "a journal that has dropped no op needs no messages")
}
