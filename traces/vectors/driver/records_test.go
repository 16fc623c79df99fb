package driver_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/known"
)

// These tests run the broken and the correct logs of testdata/logs/records.py. It is a process, so the driver sees its threads.

func recordLog(t *testing.T, switches string) []string { return pythonLog(t, "records.py", switches) }

func pythonLog(t *testing.T, name, switches string) []string {
	interpreter, err := suite.Python()
	require.NoError(t, err)
	script, err := filepath.Abs("testdata/logs/" + name)
	require.NoError(t, err)
	return append([]string{interpreter, "-S", script}, strings.Fields(switches)...)
}

// runRecordLog runs the case of delete-records with the given number.
func runRecordLog(t *testing.T, number, switches string, o play.Options) *explain.Report {
	suite.Integration(t)
	needFUSE(t)
	return runCommand(t, stored(t, "delete-records-"+number), o, recordLog(t, switches)...)
}

func waiving(guarantees ...vectors.Guarantee) play.Options {
	return play.Options{Waive: guarantees}
}

func causes(r *explain.Report) (list []string) {
	for _, k := range r.Kinds {
		list = append(list, k.Cause)
	}
	return list
}

const (
	unsyncedWrite = "the log depends on the write of log before an fsync has made it durable"
	ignoredError  = "append succeeds although a call on log has failed"
	zeroedWrite   = "a power loss leaves zeros in the place of a write of log"
)

func TestEachBugHasOneCauseWhateverIsWaived(t *testing.T) {
	for switches, want := range map[string][]string{
		"never-syncs":              {unsyncedWrite},
		"acks-before-fsync":        {unsyncedWrite},
		"acks-during-fsync":        {unsyncedWrite},
		"acks-failed-op":           {ignoredError},
		"acks-failed-fsync":        {ignoredError},
		"zero-tail":                {zeroedWrite},
		"zero-tail acks-failed-op": {zeroedWrite, ignoredError},
	} {
		t.Run(switches, func(t *testing.T) {
			report := runRecordLog(t, "002", switches, waiving(play.Waivable...))
			require.Equal(t, play.VerdictFail, report.Verdict)
			require.Equal(t, want, causes(report), report.String())
		})
	}
}

// The thread and the random marker keep the driver from seeing that two faults leave the same disk. The thread's calls
// fall anywhere between the others, and are no cause.
func TestPowerLossThatEqualsAnEarlierCrashHasItsCause(t *testing.T) {
	report := runRecordLog(t, "002", "prepares-in-thread stale-marker", waiving())
	require.Equal(t, []string{"append is interrupted after create run/marker"}, causes(report), report.String())
}

// A crash at the thread's call keeps the marker from being unlinked, but not from being truncated. The call before the
// thread's is then no cause.
func TestCallsDuringAHeldOneAreNotOverlooked(t *testing.T) {
	report := runRecordLog(t, "002", "empties-marker kills-only", waiving(play.Waivable...))
	require.Equal(t, []string{"append is interrupted after truncate marker"}, causes(report), report.String())
	require.Empty(t, report.Kinds[0].OtherCauses, report.String())
}

// A kill before the thread's write fails in the same way, so no fsync would help.
func TestInterruptedThreadLacksNoFsync(t *testing.T) {
	report := runRecordLog(t, "002", "counts-in-thread", waiving(play.Waivable...))
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.NotContains(t, report.String(), "before an fsync has made it durable")
	require.NotContains(t, report.String(), "  missing   an fsync")
}

func TestCorrectLogsPass(t *testing.T) {
	for _, switches := range []string{"", "syncs-in-thread", "prepares-in-thread", "short-messages", "short-lines"} {
		t.Run(switches, func(t *testing.T) {
			report := runRecordLog(t, "002", switches, waiving())
			require.Regexp(t, "verdict    pass, with the crash states of ext4; (.*; )?no append has created a further file; no removal has freed a file\n", report.String())
			require.Equal(t, switches == "short-messages", strings.Contains(report.String(), "; no message has crossed a page;"))
			require.Equal(t, play.Held, status(report, vectors.DurableAppends))
			require.Equal(t, switches == "short-messages", report.ShortMessagesOnly)
		})
	}
	t.Run("raises-bookmark", func(t *testing.T) {
		report := runRecordLog(t, "010", "raises-bookmark", waiving(vectors.BookmarkStays))
		require.Equal(t, play.VerdictPass, report.Verdict, report.String())
		require.Equal(t, play.Waived, status(report, vectors.BookmarkStays))
	})
}

// TestCorrectLogsPass has the log that refuses such a message.
func TestLongMessageBindsUnlessItIsRefused(t *testing.T) {
	for switches, want := range map[string]vectors.Guarantee{
		"exits-in-long-append": vectors.Opens, "exits-at-long-record": vectors.Opens, "drops-long-record": vectors.DurableAppends,
	} {
		t.Run(switches, func(t *testing.T) {
			report := runRecordLog(t, "002", switches, waiving(play.Waivable...))
			require.Equal(t, want, report.Kinds[0].Shortest.Guarantee, report.String())
			require.Equal(t, []string{"a message is longer than a page"}, causes(report), report.String())
			require.False(t, report.ShortMessagesOnly)
		})
	}
}

// The hint gives each op a call, although that call stores nothing.
func TestNothingIsHeldForALogThatStoresOutsideItsDirectory(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	for op, log := range map[vectors.Kind]struct {
		command []string
		runs    string
		waived  []vectors.Guarantee
	}{
		vectors.Append:        {recordLog(t, "memory-only"), "delete-records-002", nil},
		vectors.DeleteRecords: {recordLog(t, "start-outside writes-hint"), "delete-records-010", nil},
		vectors.StoreBookmark: {recordLog(t, "bookmark-outside writes-hint"), "delete-records-010", nil},
		vectors.Purge:         {pythonLog(t, "segments.py", "100000 purges purge-in-memory"), "purge-032", []vectors.Guarantee{vectors.FailedFsync}},
	} {
		t.Run(string(op), func(t *testing.T) {
			t.Setenv("OUTSIDE", t.TempDir())
			report := runCommand(t, stored(t, log.runs), waiving(log.waived...), log.command...)
			require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
			require.Contains(t, report.String(), "the log shows the effect of "+string(op)+" on a copy of its directory")
			for _, row := range report.Guarantees {
				require.NotEqual(t, play.Held, row.Status, row.Guarantee)
			}
		})
	}
}

func TestInexactDeletionMustBeInTheDirectory(t *testing.T) {
	t.Setenv("OUTSIDE", t.TempDir())
	o := play.Options{Waive: []vectors.Guarantee{vectors.ExactDeletion}, Smoke: true}
	for switches, want := range map[string]play.Status{
		"":                          play.Held,
		"start-outside":             play.NotTested,
		"start-outside writes-hint": play.Undecided,
	} {
		report := runRecordLog(t, "108", "deletes-in-sevens "+switches, o)
		require.Equal(t, want, status(report, vectors.DurableRemoval), report.String())
		require.Equal(t, switches == "", report.Verdict == play.VerdictPass, report.String())
	}
}

func TestDurabilityIsHeldOnlyAfterFaultsInItsOp(t *testing.T) {
	// Only the recovery of this case has faults.
	report := runRecordLog(t, "013", "", waiving())
	for _, g := range []vectors.Guarantee{vectors.DurableAppends, vectors.DurableRemoval, vectors.AtomicAppend, vectors.AtomicRemoval} {
		require.Equal(t, play.NotTested, status(report, g), g)
	}

	// Only a power loss can take back what the log has served.
	require.Equal(t, play.Held, status(runRecordLog(t, "002", "", waiving()), vectors.DurableReads))
	require.Equal(t, play.NotTested, status(runRecordLog(t, "002", "kills-only", waiving()), vectors.DurableReads))

	// An op of this log makes no call, unless one of its thread falls there.
	for _, switches := range []string{"kills-only maps never-syncs", "kills-only maps never-syncs prepares-in-thread"} {
		require.Equal(t, play.Held, status(runRecordLog(t, "002", switches, waiving()), vectors.DurableAppends), switches)
		require.Equal(t, play.Held, status(runRecordLog(t, "010", switches, waiving()), vectors.DurableRemoval), switches)
	}
}

func TestAcknowledgedDeletionBinds(t *testing.T) {
	report := runRecordLog(t, "010", "acks-before-fsync", play.Options{FailFast: true})
	require.Equal(t, []vectors.Guarantee{vectors.DurableRemoval}, violated(report), report.String())
}

func TestTearThatRestsOnAnAssumptionCanBeWaived(t *testing.T) {
	report := runRecordLog(t, "001", "short-header", waiving())
	require.Equal(t, []vectors.Guarantee{vectors.TornWrites}, violated(report), report.String())
	require.Contains(t, report.String(), "  assumes   longer messages put the end of a page there\n")
	require.Equal(t, play.VerdictPass, runRecordLog(t, "001", "short-header", waiving(vectors.TornWrites)).Verdict)

	// This log fails with and without a tear.
	require.Equal(t, play.NotTested, status(runRecordLog(t, "002", "never-syncs", waiving()), vectors.TornWrites))
}

func TestReportNamesTheChangeThatMatters(t *testing.T) {
	report := runRecordLog(t, "002", "trusts-cache writes-hint", waiving())
	require.Equal(t, []vectors.Guarantee{vectors.DurableReads, vectors.FailedFsync}, violated(report), report.String())
	require.Len(t, report.Kinds, 1, report.String())
	for _, v := range report.Kinds[0].Violations {
		require.Len(t, v.Shortest.Lost, 1)
		require.Equal(t, "log", v.Shortest.Lost[0].Path)
	}
	require.Contains(t, report.String(), "after a failed fsync log, in append")
	require.NotContains(t, report.String(), "spare")
}

func TestKnownFailuresMatchALogWithThreads(t *testing.T) {
	const switches = "prepares-in-thread zero-tail"
	options := play.Options{Known: knownFailures(t, runRecordLog(t, "002", switches, play.Options{}))}
	require.NotEmpty(t, options.Known.Lines)
	report := runRecordLog(t, "002", switches, options)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Zero(t, report.Fixed)
	options.FailFast = true
	require.Equal(t, play.VerdictFail, runRecordLog(t, "002", switches+" acks-before-fsync", options).Verdict)
}

// saved saves the first kind of failure, and returns its directory and the text of its report.
func saved(t *testing.T, report *explain.Report) (dir, text string) {
	dir = t.TempDir()
	require.NotEmpty(t, report.Kinds, report.String())
	require.NoError(t, report.Kinds[0].Save(dir, dir))
	written, err := os.ReadFile(filepath.Join(dir, "report.txt"))
	require.NoError(t, err)
	return dir, string(written)
}

func TestSavedDiskIsARegressionTest(t *testing.T) {
	report := runRecordLog(t, "002", "zero-tail", play.Options{FailFast: true})
	for switches, want := range map[string]string{"zero-tail": `"messages": ["", ""`, "": `"messages": []`} {
		dir, text := saved(t, report)
		require.NotContains(t, text, "live")
		requests, err := os.ReadFile(filepath.Join(dir, "after.jsonl"))
		require.NoError(t, err)
		command := recordLog(t, switches)
		log := exec.CommandContext(t.Context(), command[0], command[1:]...)
		log.Dir, log.Stdin = dir, bytes.NewReader(requests)
		replies, err := log.Output()
		require.NoError(t, err)
		require.Contains(t, string(replies), want)
	}
}

func TestFailedRepairOfATornTailIsFound(t *testing.T) {
	report := runRecordLog(t, "064", "repair-erases", play.Options{Waive: play.Waivable, FailFast: true})
	require.Equal(t, []string{"a call on log fails in recover"}, causes(report), report.String())
	require.Equal(t, "power-loss+error", report.Kinds[0].Shortest.Fault)
	require.Equal(t, []vectors.Guarantee{vectors.Messages, vectors.DurableAppends}, violated(report), report.String())
	_, text := saved(t, report)
	require.Contains(t, text, "needs a live fault: in line 1 of after.jsonl, the call truncate log must fail with EIO")
}

// Only a power loss separates a record from the file that counts it, and only a power loss drops what was never synced.
func TestProcessCrashKeepsStoresToAMapping(t *testing.T) {
	require.Equal(t, play.VerdictPass, runRecordLog(t, "002", "maps", waiving()).Verdict)
	for _, switches := range []string{"maps never-syncs", "maps counts-records", "maps maps-with-dsync"} {
		report := runRecordLog(t, "002", switches, waiving(play.Waivable...))
		require.Equal(t, []string{unsyncedWrite}, causes(report), report.String())
		require.NotContains(t, report.Kinds[0].Faults, "crash", report.String())
		require.NotContains(t, report.Kinds[0].Faults, "crash-between-steps", report.String())
		require.Equal(t, report.String(), runRecordLog(t, "002", switches, waiving(play.Waivable...)).String())
	}
}

func TestFailuresThatOneFsyncRemovesFormOneGroup(t *testing.T) {
	require.Equal(t, play.VerdictPass, runRecordLog(t, "002", "indexes-at-open", waiving()).Verdict)
	report, found := runPrinting(t, stored(t, "delete-records-002", "delete-records-030"), play.Options{}, recordLog(t, "trusts-cache indexes-at-open")...)
	require.Greater(t, len(found), 1, "the failures must differ until the repair is tried")
	require.Len(t, report.Kinds, 1, report.String())
	require.Contains(t, report.String(), "  missing   in the recovery or a later request, an fsync of log after")
}

// Release 0.5.0 wrote the list.
func TestReleasedListOfKnownFailuresMatches(t *testing.T) {
	list, err := known.Read("testdata/released/known.txt")
	require.NoError(t, err)
	report := runRecordLog(t, "002", "zero-tail acks-failed-op", play.Options{Known: list})
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Zero(t, report.Fixed)
}

func TestNoFsyncIsAskedForBeforeAChangeThatDoesNotMatter(t *testing.T) {
	report := runRecordLog(t, "002", "zero-tail hints-before-fsync", waiving(play.Waivable...))
	require.Equal(t, []string{zeroedWrite}, causes(report), report.String())
	require.NotContains(t, report.String(), "missing")
}
