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

func TestSyncfsMakesDataDurable(t *testing.T) {
	report := runSegmentLog(t, "010", "40 calls-syncfs")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Equal(t, play.Held, status(report, vectors.DurableRemoval))
	require.Equal(t, play.VerdictFail, runSegmentLog(t, "010", "40 calls-syncfs unsynced-roll").Verdict)
}
