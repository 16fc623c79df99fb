package driver_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// runSegmentLog makes a smoke run of testdata/logs/segments.py on the case of delete-records with the given number.
func runSegmentLog(t *testing.T, number, arguments string) *explain.Report {
	suite.Integration(t)
	needFUSE(t)
	o := play.Options{Waive: []vectors.Guarantee{vectors.FailedFsync}, Smoke: true, SegmentLimit: 4 << 20}
	return runCommand(t, stored(t, "delete-records-"+number), o, pythonLog(t, "segments.py", arguments)...)
}

const unsyncedSegment = "the log depends on the write of <n>.seg before an fsync has made it durable"

func TestEachKindOfSegmentRolls(t *testing.T) {
	for _, design := range []string{"1000 counts", "65536 limits-messages", "2048 rolls-at-open", "2048 rolls-at-deletion"} {
		t.Run(design, func(t *testing.T) {
			report := runSegmentLog(t, "002", design)
			require.Equal(t, play.VerdictPass, report.Verdict, report.String())
			require.NotNil(t, report.Filling, report.String())
			require.False(t, report.NeverRolled)
			require.Equal(t, []string{unsyncedSegment}, causes(runSegmentLog(t, "002", design+" unsynced-roll")))
		})
	}
}

// Appends and deletions both lack the fsync, and a failed fsync of the next record loses the first too.
func TestUnsyncedRollIsOneKindOfFailure(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	o := play.Options{Waive: []vectors.Guarantee{vectors.FailedFsync}, Smoke: true}
	cases := stored(t, "delete-records-010", "delete-records-062")
	report, printed := runPrinting(t, cases, o, pythonLog(t, "segments.py", "40 unsynced-roll")...)
	require.Equal(t, []string{unsyncedSegment}, causes(report), report.String())
	require.Greater(t, len(printed), 1)
	for _, k := range printed {
		require.False(t, k.Shortest.NoFsyncInTime, k.Shortest.Requests)
	}
}

func TestSegmentOfTheLimitsSizeRolls(t *testing.T) {
	report := runSegmentLog(t, "002", "4194304 unsynced-roll")
	require.Equal(t, []string{unsyncedSegment}, causes(report), report.String())
	require.InDelta(t, 4<<20, report.Filling.Bytes, 1<<12)
	_, text := saved(t, report)
	require.Contains(t, text, "have the log's own offsets")
}

func TestFilledSegmentIsRemoved(t *testing.T) {
	report := runSegmentLog(t, "010", "65536 frees")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.False(t, report.NeverFreed)

	// The message that this log loses is in the old segment only if that had room for the case's first append.
	report = runSegmentLog(t, "010", "1000 counts frees frees-too-much")
	require.Contains(t, violated(report), vectors.Messages, report.String())
}

func TestSegmentThatACheckpointRemovesGetsFaults(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	// Case 062 has the same situations in fewer steps, but removes nothing before its checkpoints.
	cases := stored(t, "delete-records-010", "delete-records-062", "delete-records-108")
	o := play.Options{Waive: []vectors.Guarantee{vectors.FailedFsync}, Smoke: true}
	smoke := func(switches string) *explain.Report {
		return runCommand(t, cases, o, pythonLog(t, "segments.py", "2048 frees-at-checkpoint "+switches)...)
	}
	report := smoke("")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.NotContains(t, report.String(), "removal of a segment")
	require.Equal(t, []string{"checkpoint is interrupted after rename <n>.seg"}, causes(smoke("leaves-trash")))

	// The suites of earlier releases have no faults in that checkpoint.
	cases = cases[2:]
	for i, s := range cases[0].Steps {
		if s.Action == vectors.Checkpoint {
			cases[0].Steps[i].Faults = 0
		}
	}
	require.Regexp(t, `verdict +pass, .*; no fault has fallen in the removal of a file`, smoke("leaves-trash").String())
}

func TestPurgeRemovesTheFilling(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	o := onAFullDisk(vectors.FailedFsync, vectors.FreesWhenFull)
	report := runCommand(t, stored(t, "purge-017"), o, pythonLog(t, "segments.py", "2048 purges")...)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.NotNil(t, report.Filling)

	o.FullDisk, o.FailFast = false, true
	report = runCommand(t, stored(t, "purge-017"), o, pythonLog(t, "segments.py", "2048 purges purges-last-segment")...)
	require.Contains(t, report.String(), "  expected  nothing of the prefill\n")
}

func TestFailuresOfTheFillingCount(t *testing.T) {
	require.Equal(t, []vectors.Guarantee{vectors.Opens}, violated(runSegmentLog(t, "002", "65536 exits-at-roll")))
	report := runSegmentLog(t, "002", "65536 cuts-long-records")
	require.Equal(t, []vectors.Guarantee{vectors.Messages}, violated(report), report.String())
	require.Contains(t, report.String(), "of the prefill")
}

func TestPassSaysThatNoSegmentHasRolled(t *testing.T) {
	report := runSegmentLog(t, "002", "67108864 unsynced-roll")
	require.Nil(t, report.Filling)
	require.Regexp(t, `verdict +pass, .*; no append has created a further file; no removal has freed a file`, report.String())
	for _, name := range []string{"features", "segment-roll", "segment-removal"} {
		require.True(t, slices.ContainsFunc(report.NotTested, func(g play.Gap) bool { return g.Name == name }), name)
	}
	require.Contains(t, report.String(), "--segment-limit raises")
}

func TestSmallSegmentsNeedNoFilling(t *testing.T) {
	report := runSegmentLog(t, "001", "30 splits-batch")
	require.Nil(t, report.Filling)
	require.False(t, report.NeverRolled)
	require.Equal(t, []vectors.Guarantee{vectors.AtomicAppend}, violated(report))
	require.Len(t, report.Kinds, 1, report.String())
}

func TestTornWriteIsAFaultOfTheRecovery(t *testing.T) {
	report := runSegmentLog(t, "001", "67108864 strict-tail")
	require.Len(t, report.Kinds, 1, report.String())
	require.Empty(t, report.Kinds[0].Shortest.Fsyncs)
	require.Contains(t, report.String(), "  fix       in the recovery; the power failed before the log could fsync")
}
