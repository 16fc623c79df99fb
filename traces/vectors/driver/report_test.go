package driver_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// runAndCompare runs testdata/logs/segments.py, and requires that the report has each failure that was printed before.
func runAndCompare(t *testing.T, number, arguments string, waive ...vectors.Guarantee) *explain.Report {
	suite.Integration(t)
	needFUSE(t)
	o := play.Options{Waive: waive, Smoke: true}
	report, printed := runPrinting(t, stored(t, "delete-records-"+number), o, pythonLog(t, "segments.py", arguments)...)
	for _, k := range printed {
		require.Contains(t, report.String(), k.Cause)
		require.Contains(t, report.String(), k.Shortest.Symptom)
	}
	return report
}

func TestFailureIsGroupedByItsSecondFault(t *testing.T) {
	report := runAndCompare(t, "064", "1000000 repairs-in-place", vectors.FailedFsync)
	require.Contains(t, causes(report), "recover is interrupted after rename <n>.seg", report.String())
	require.NotContains(t, report.String(), "a power loss tears")
}

func TestSuppliedFsyncDoesNotHideAnIgnoredError(t *testing.T) {
	report := runAndCompare(t, "001", "30 lazy forgets-old-segments ignores-checkpoint-error")
	require.Contains(t, causes(report), "checkpoint succeeds although a call on <n>.seg has failed", report.String())
}

func TestLogMaySurviveOnlyKills(t *testing.T) {
	report := runAndCompare(t, "064", "1000000 kills-only")
	require.Contains(t, report.String(), "verdict    pass, with kills and failed calls, but no power loss;")
	require.Equal(t, play.Held, status(report, vectors.DurableAppends))
	require.Equal(t, play.NotTested, status(report, vectors.FailedFsync))

	// A kill between two writes tears a record too.
	report = runAndCompare(t, "064", "1000000 kills-only repairs-in-place")
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.Equal(t, "crash+crash", report.Kinds[slices.IndexFunc(report.Kinds, func(k explain.Kind) bool {
		return k.Cause == "recover is interrupted after rename <n>.seg"
	})].Shortest.Fault)
}

func TestTitleNamesTheLossAndTheWeakestFault(t *testing.T) {
	report := runAndCompare(t, "010", "1000000 empties-at-open")
	first := report.Kinds[0].Shortest
	require.Equal(t, vectors.DurableAppends, first.Guarantee, report.String())
	require.Equal(t, "an acknowledged append is lost, and the offsets are those before a completed removal", first.Symptom)
	require.Equal(t, "crash-between-steps", first.Fault)
}

func TestLogThatCannotDeleteUndoesNoRemoval(t *testing.T) {
	report := runAndCompare(t, "010", "1000000 lazy never-deletes", vectors.ExactDeletion, vectors.FailedFsync)
	require.Empty(t, report.Kinds, report.String())
}

func TestLogThatStaysClosedComesFirst(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	o := play.Options{Waive: []vectors.Guarantee{vectors.FailedFsync}, Smoke: true}
	cases := stored(t, "delete-records-002", "delete-records-010")
	report := runCommand(t, cases, o, pythonLog(t, "segments.py", "20 trips-over-empty-file keeps-lock")...)
	require.Len(t, report.Kinds, 2, report.String())
	require.Equal(t, "the log does not open, and a second attempt fails too", report.Kinds[0].Shortest.Symptom)
	require.Equal(t, "the log opens only at the second attempt", report.Kinds[1].Shortest.Symptom)
	require.NotEmpty(t, report.Kinds[1].OtherCauses, "an empty marker and an empty segment give the same error")
}

func TestLogThatRepairsOneFileAtEachAttemptDoesNotStayClosed(t *testing.T) {
	report := runSegmentLog(t, "002", "20 trips-over-empty-file leaves-two-markers")
	require.Len(t, report.Kinds, 1, report.String())
	require.Contains(t, report.String(), "opens only at the third attempt")
	require.NotContains(t, report.String(), "fails too")
}

func TestReportNamesNoFileThatIsNeverRead(t *testing.T) {
	report := runAndCompare(t, "010", "40 unsynced-roll writes-diagnostics", vectors.FailedFsync)
	require.Contains(t, report.String(), "  missing   an fsync of")
	require.NotContains(t, strings.Join(slices.Concat(report.Kinds[0].Shortest.Dropped, report.Kinds[0].Shortest.Fsyncs), "; "), "LOG")
}

func TestCallThatTheDiskLacksGivesNoVerdict(t *testing.T) {
	report := runSegmentLog(t, "010", "40 needs-fifo")
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
	require.Contains(t, report.Undecided[0], "the driver's disk does not support")
	require.Equal(t, play.VerdictFail, runSegmentLog(t, "001", "67108864 tries-fifo strict-tail").Verdict)
}

func TestSyncfsMakesDataDurable(t *testing.T) {
	report := runSegmentLog(t, "010", "40 calls-syncfs")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Equal(t, play.Held, status(report, vectors.DurableRemoval))
	require.Equal(t, play.VerdictFail, runSegmentLog(t, "010", "40 calls-syncfs unsynced-roll").Verdict)
}
