package vectordriver_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/internal/vectordriver"
	"purgelab/linearizability/suite"
	"purgelab/linearizability/verdict"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// runSegmentLog runs testdata/logs/segments.py.
func runSegmentLog(t *testing.T, arguments string) *vectordriver.Report {
	suite.Integration(t)
	needFUSE(t)
	return runCommand(t, stored(t, "delete-records-001"), waiving(vectors.FailedFsync), pythonLog(t, "segments.py", arguments)...)
}

func TestLargeSegmentsRoll(t *testing.T) {
	report := runSegmentLog(t, "16384")
	require.Equal(t, verdict.Pass, report.Verdict, report.String())
	require.InDelta(t, 16384*5/8, report.Padding, 16384/4)
	require.False(t, report.NeverRolled)
	require.True(t, report.NeverFreed)

	report = runSegmentLog(t, "16384 unsynced-roll")
	require.Equal(t, []string{"the log depends on the write of <n>.seg before an fsync has made it durable"}, causes(report))
	_, text := saved(t, report)
	require.Contains(t, text, "each message has")
}

func TestPassSaysThatNoSegmentHasRolled(t *testing.T) {
	report := runSegmentLog(t, "67108864 unsynced-roll")
	require.Zero(t, report.Padding, "such a log gets no further runs")
	require.Contains(t, report.String(), "pass, with the crash states of ext4; no append has created a further file;")
	require.Contains(t, report.String(), "give them at most 2 MiB")
}

func TestSmallSegmentsNeedNoPadding(t *testing.T) {
	report := runSegmentLog(t, "30 splits-batch")
	require.Zero(t, report.Padding)
	require.False(t, report.NeverRolled)
	require.Equal(t, []vectors.Guarantee{vectors.AtomicAppend}, violated(report))
	require.Len(t, report.Kinds, 1, report.String())
}

func TestTornWriteIsAFaultOfTheRecovery(t *testing.T) {
	report := runSegmentLog(t, "67108864 strict-tail")
	require.Len(t, report.Kinds, 1, report.String())
	require.Empty(t, report.Kinds[0].Shortest.Fsyncs)
	require.Contains(t, report.String(), "  fix       in the recovery; the power failed before the log could fsync")
}

// The limit of an adapter's buffer says nothing about its log.
func TestRefusedPaddingIsNoViolation(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	log := &vectordriver.Process{Command: pythonLog(t, "segments.py", "16384"), Timeout: timeout}
	defer log.Close()
	report := run(t, stored(t, "delete-records-001"), waiving(vectors.FailedFsync), vectordriver.Func(func(q adapter.Request) adapter.Reply {
		if q.Op != nil && len(q.Op.Messages) > 0 && strings.HasPrefix(q.Op.Messages[0], "m3xx") && len(q.Op.Messages[0]) > 8000 {
			return adapter.Reply{Result: adapter.Error}
		}
		reply, err := log.Ask(t.Context(), q)
		require.NoError(t, err)
		return reply
	}))
	require.Equal(t, verdict.Pass, report.Verdict, report.String())
	require.Contains(t, report.String(), "not tested padded messages in 1 case")
}
