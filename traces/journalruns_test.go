package traces_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/linearizability/run"
	"purgelab/traces"
)

var skippingRun = traces.NewTraceSet(func(t *testing.T) []*traces.Trace {
	for seed := range uint64(100) {
		r, err := run.Run(t.Context(), run.Settings{
			Design: "advance", Seed: seed + 1, Ops: 10, Clients: 1, Tune: "disk-kib=256,election-ticks=10,checkpoint-ops=1000,rushes=1",
		})
		require.NoError(t, err)
		if slices.ContainsFunc(r.Trace, func(e observe.Event) bool { return e.Action == observe.Skip }) {
			return []*traces.Trace{traceOf(t, r)}
		}
	}
	t.Fatal("no replica skips")
	return nil
})

func TestSkipOnAFullDiskIsAccepted(t *testing.T) { skippingRun.RequireAccepted(t) }

var earlyAcks = traces.NewTraceSet(func(t *testing.T) (list []*traces.Trace) {
	for seed := range uint64(6) {
		r, err := run.Run(t.Context(), run.Settings{Design: "advance", Defect: "ack-before-sync", Faults: "power", Ops: 100, Seed: seed + 1})
		require.NoError(t, err)
		list = append(list, traceOf(t, r))
	}
	return list
})

// The defect shows only in a run in which a leader commits before the follower's fsync.
func TestCommitBeforeTheFsyncIsRejected(t *testing.T) {
	require.True(t, slices.ContainsFunc(earlyAcks.Reports(t), func(r traces.Report) bool {
		return len(r.Rejections) > 0 && strings.Contains(r.Rejections[0].Reason, "only 1 have reported a JournalSync")
	}))
}
