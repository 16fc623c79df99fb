package check_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// With many clients, the search must use the known order of the purge requests to prune. Without
// that, this history takes over a million steps.
func TestEffortWithManyClients(t *testing.T) {
	r, err := run.Run(t.Context(), run.Settings{Seed: 6, Faults: "all", Clients: 64, Ops: 2000, CompactOps: 1000, NoTrace: true})
	require.NoError(t, err)
	ops, err := history.Operations("run", r.History)
	require.NoError(t, err)
	total, partitions, err := check.History(t.Context(), ops, check.Options{Checker: "fast"})
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, total.Verdict)
	require.Less(t, partitions[0].Steps, int64(200_000))
}
