package driver_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/play"
)

// segmentCases returns the cases that keep several segments, which the command adds to those of a suite.
func segmentCases(suite string) []play.Case {
	cases, _ := play.WrittenCases(suite, client.Declaration{Features: []adapter.Feature{adapter.Directory}})
	return cases
}

// runOnSegments runs testdata/logs/segments.py on the cases that keep several segments.
func runOnSegments(t *testing.T, name, arguments string) *explain.Report {
	return runOnSegmentsWithin(t, 8<<20, name, arguments)
}

func runOnSegmentsWithin(t *testing.T, limit int, name, arguments string) *explain.Report {
	suite.Integration(t)
	needFUSE(t)
	o := play.Options{Waive: []vectors.Guarantee{vectors.FailedFsync}, Smoke: true, SegmentLimit: limit}
	return runCommand(t, segmentCases(name), o, pythonLog(t, "segments.py", arguments)...)
}

func TestBugsThatNeedSeveralSegmentsFailAtAnySize(t *testing.T) {
	sizes := []string{"20000"}
	if suite.Exhaustive() {
		sizes = append(sizes, "30", "200000", "600000", "300 counts")
	}
	for _, size := range sizes {
		design := size + " frees ends-at-gap "
		t.Run(design, func(t *testing.T) {
			report := runOnSegmentsWithin(t, fill.DefaultSegmentLimit, vectors.DeleteRecordsSuite, design)
			require.Equal(t, play.VerdictPass, report.Verdict, report.String())
			require.Greater(t, report.SegmentsRead, 10)
			require.GreaterOrEqual(t, report.SegmentsUnlinked, 2)
			require.Equal(t, play.Held, status(report, vectors.DurableRemoval))
		})
		for _, bug := range []string{
			"frees-too-much", "frees-last-message", "frees-at-base", "keeps-last-two", "rolls-once", "reuses-names",
			"frees-newest-first", "ignores-unlink-error", "sorts-as-text",
		} {
			t.Run(design+bug, func(t *testing.T) {
				report := runOnSegmentsWithin(t, fill.DefaultSegmentLimit, vectors.DeleteRecordsSuite, design+bug)
				want := []vectors.Guarantee{vectors.Messages}
				if bug == "reuses-names" { // it also loses appends of the case itself
					want = append(want, vectors.DurableAppends)
				}
				require.Equal(t, want, violated(report), report.String())
			})
		}
	}
}

func TestDeletionReachesABoundaryWithinABatch(t *testing.T) {
	const design = "777 counts splits-at-roll frees"
	report := runOnSegments(t, vectors.DeleteRecordsSuite, design)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	report = runOnSegments(t, vectors.DeleteRecordsSuite, design+" frees-last-message")
	require.Equal(t, []vectors.Guarantee{vectors.Messages}, violated(report), report.String())
}

func TestCorrectDesignsPassOnSeveralSegments(t *testing.T) {
	suite.Nightly(t)
	for _, design := range []string{"frees kills-only", "frees rolls-at-open", "frees rolls-at-deletion", "frees-at-checkpoint", "frees limits-messages"} {
		t.Run(design, func(t *testing.T) {
			report := runOnSegments(t, vectors.DeleteRecordsSuite, "100000 "+design)
			require.Equal(t, play.VerdictPass, report.Verdict, report.String())
		})
	}
	for _, design := range [][]trait{nil, {replays}, {wholeSegments}} {
		for _, name := range client.Suites {
			t.Run(fmt.Sprint(name, design), func(t *testing.T) {
				needFUSE(t)
				report := run(t, segmentCases(name), play.Options{Waive: []vectors.Guarantee{vectors.ExactDeletion}, Smoke: true}, fileAdapter(design...))
				require.Empty(t, report.Kinds, report.String())
				require.Greater(t, report.SegmentsRead, 10)
			})
		}
	}
}

func TestPurgeRemovesSeveralSegments(t *testing.T) {
	report := runOnSegments(t, vectors.PurgeSuite, "20000 purges frees ends-at-gap")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	for _, bug := range []string{"frees-newest-first", "keeps-last-two"} {
		report = runOnSegments(t, vectors.PurgeSuite, "20000 purges frees ends-at-gap "+bug)
		require.Equal(t, play.VerdictFail, report.Verdict, report.String())
	}
}

func TestLogThatRollsMustUnlinkTwoSegments(t *testing.T) {
	report := runOnSegments(t, vectors.DeleteRecordsSuite, "20000")
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
	require.Contains(t, report.Undecided[0], "no removal has unlinked two segments")

	// The run that lists a failure must already name the reason for which the job with that list is undecided.
	report = runOnSegments(t, vectors.DeleteRecordsSuite, "20000 sorts-as-text")
	require.Equal(t, play.VerdictFail, report.Verdict, report.String())
	require.Contains(t, report.ReasonNames, client.TooFewSegments)

	// Twelve of these segments are too large, and three are too few.
	report = runOnSegments(t, vectors.DeleteRecordsSuite, "1000000 frees keeps-two-more")
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Equal(t, 5, report.SegmentsRead)
	require.Contains(t, report.String(), "not tested more than ten segments")
	report = runOnSegments(t, vectors.DeleteRecordsSuite, "1000000 frees keeps-two-more ends-at-gap frees-newest-first")
	require.Equal(t, []vectors.Guarantee{vectors.Messages}, violated(report), report.String())
}

func TestSegmentAndItsIndexCountAsOne(t *testing.T) {
	report := runOnSegments(t, vectors.DeleteRecordsSuite, "400000 frees has-indexes keeps-one-more ends-at-gap frees-newest-first")
	require.Equal(t, []vectors.Guarantee{vectors.Messages}, violated(report), report.String())
}

func TestFillingIsJudged(t *testing.T) {
	const never = "1000000000 "
	for bug, want := range map[string]string{
		"exits-when-large": "the adapter exits", "has-capacity cuts-long-records": "a message is lost", "reads-a-mebibyte": "a message is lost",
	} {
		t.Run(bug, func(t *testing.T) {
			report := runOnSegments(t, vectors.DeleteRecordsSuite, never+bug)
			require.Equal(t, play.VerdictFail, report.Verdict, report.String())
			require.Equal(t, want, report.Kinds[0].Shortest.Symptom)
			saved(t, report)
		})
	}
	t.Run("without those cases", func(t *testing.T) {
		require.Equal(t, []vectors.Guarantee{vectors.Opens}, violated(runSegmentLog(t, "013", never+"exits-when-large")))
	})
	t.Run("a log at its capacity", func(t *testing.T) {
		report := runOnSegments(t, vectors.DeleteRecordsSuite, never+"has-capacity")
		require.Equal(t, play.VerdictPass, report.Verdict, report.String())
		require.Contains(t, report.String(), "it has refused a further append (stopped: the index is full)")
	})
	t.Run("a refusal and no roll", func(t *testing.T) {
		report := runOnSegments(t, vectors.DeleteRecordsSuite, never+"limits-messages")
		require.Regexp(t, `verdict +pass, .*; no append has created a further file`, report.String())
	})
}
