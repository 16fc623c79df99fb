package driver_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/play"
)

// This file compares what the vectors find in a real log with the track record. reallogs_test.go lists the logs.

// A realLog lists all that the delete-records suite finds in an unmodified log on the driver's disk.
type realLog struct {
	// sample has the numbers of the cases that get a smoke run in the end-to-end suite.
	sample []int
	// The nightly suite adds smoke runs of the quick cases and of every stride-th long case.
	stride int
	// cheap is set if the sample and the quick cases also get the faults at every call.
	cheap bool
	// largeSegments is set if a filling takes minutes, so that only the sample and the full disk get one.
	largeSegments bool
	// production holds the arguments that give the log its own default size of a segment, which is productionMiB.
	production    []string
	productionMiB int
	// productionBugs has the forms that its bugs take only with those segments.
	productionBugs []recordedBug
	// keepsFiles is set if no removal or checkpoint unlinks two segments.
	keepsFiles bool
	// bookmarks is set if the adapter stores them.
	bookmarks bool
	// waived has the guarantees that the log does not give. It must violate each, or it needs no waiver.
	waived []vectors.Guarantee
	bugs   []recordedBug
	// blocked is the number of faults that the sample's steps do not get, because a bug ends their case before them.
	blocked int
	// untested has the guarantees that the adapter's features leave out, apart from those of bookmarks.
	untested []vectors.Guarantee
	// whenFull has those of the full disk's own guarantees that the log does not give, and fullBugs its other failures there.
	whenFull []vectors.Guarantee
	fullBugs []recordedBug
	// hangsWhenFull is set if some requests on the full disk last until their timeout, which is then shorter.
	hangsWhenFull bool
	// mapsHoles is set if the log stores to a sparse mapping there, which leaves the run undecided.
	mapsHoles bool
}

// A recordedBug is a row of docs/bugs/README.md.
type recordedBug struct {
	// row is a part of the row's text, and shownBy the number of the case that its command runs.
	row      string
	shownBy  int
	violates []vectors.Guarantee
	// cause matches all of Kind.Cause, and calls, unless it is empty, each call at which a fault causes the bug.
	cause, calls string
	// report matches the three lines with a failure's requests, what it has found, and the changes that it needs to lose.
	report string
	// masksTears is set if the bug fails the runs that would test TornWrites, even without their assumption. That guarantee
	// is then never held, and it is violated only if violates has it.
	masksTears bool
}

// The causes that several logs have, as patterns that lack the file.
const (
	unsyncedCause  = `the log depends on the %s before an fsync has made it durable`
	inheritedCause = `the log relies on changes of %s that an interrupted or failed request has not made durable`
)

func (b recordedBug) explains(kind explain.Kind, f play.Failure) bool {
	matches := func(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	otherCall := func(call string) bool { return !matches(b.calls, call) }
	return slices.Contains(b.violates, f.Guarantee) &&
		matches("^("+b.cause+")$", kind.Cause) &&
		matches(b.report, f.Requests+"\n"+f.Found+"\n"+strings.Join(f.Dropped, "; ")) &&
		(b.calls == "" || len(kind.Calls) > 0 && !slices.ContainsFunc(kind.Calls, otherCall))
}

func caseName(number int) string { return fmt.Sprintf("%s-%03d", vectors.DeleteRecordsSuite, number) }

func (l realLog) check(t *testing.T, adapter ...string) {
	l.checkTrackRecord(t)
	all := generated(t, vectors.DeleteRecordsSuite)
	runCases := func(t *testing.T, cases []play.Case, smoke bool) *explain.Report {
		o := play.Options{Waive: l.waived, Smoke: smoke}
		if !l.largeSegments || strings.HasSuffix(t.Name(), "/sample") {
			o.SegmentLimit = fill.DefaultSegmentLimit
		}
		report := runCommand(t, cases, o, adapter...)
		t.Log(report)
		require.Empty(t, report.Undecided)
		return report
	}
	t.Run("sample", func(t *testing.T) {
		cases := numbered(all, l.sample)
		report := runCases(t, cases, !l.cheap)
		require.Equal(t, len(l.sample), report.Cases)
		require.Equal(t, l.blocked, report.Blocked, "every other step must get its faults")
		l.checkReport(t, report, cases)
	})
	t.Run("commands", func(t *testing.T) {
		suite.Nightly(t)
		for _, c := range all {
			cases := []play.Case{c}
			if bugs := l.bugsShownBy(cases); len(bugs) > 0 {
				kinds := l.kindsByRow(t, runCases(t, cases, false))
				for _, b := range bugs {
					require.Len(t, kinds[b.row], 1, "the report must show this bug once: %s", b.row)
				}
			}
		}
	})
	t.Run("smoke", func(t *testing.T) {
		suite.Nightly(t)
		l.checkReport(t, runCases(t, quick(all), true), quick(all))
	})
	t.Run("segments", func(t *testing.T) {
		suite.Nightly(t)
		l.checkSegments(t, adapter)
	})
	if l.cheap {
		t.Run("quick", func(t *testing.T) {
			suite.Nightly(t)
			l.checkReport(t, runCases(t, quick(all), false), quick(all))
		})
	}
	if l.production != nil {
		t.Run("production", func(t *testing.T) {
			suite.Nightly(t)
			l.checkProduction(t, quick(all), slices.Concat(adapter, l.production))
		})
	}
	t.Run("full-disk", func(t *testing.T) {
		suite.Nightly(t)
		l.checkFullDisk(t, numbered(all, []int{caseWithFullDisk}), adapter)
	})
	t.Run("long", func(t *testing.T) {
		suite.Nightly(t)
		long := slices.DeleteFunc(slices.Clone(all), func(c play.Case) bool { return c.Quick })
		l.kindsByRow(t, runCases(t, every(l.stride, long), true))
	})
}

// checkSegments requires that the cases on several segments reach them, and find only recorded bugs.
func (l realLog) checkSegments(t *testing.T, adapter []string) {
	o := play.Options{Waive: l.waived, Smoke: true, SegmentLimit: fill.DefaultSegmentLimit}
	report := runCommand(t, segmentCases(vectors.DeleteRecordsSuite), o, adapter...)
	t.Log(report)
	require.GreaterOrEqual(t, report.SegmentsRead, 3)
	require.Equal(t, l.keepsFiles, report.SegmentsUnlinked < 2)
	l.kindsByRow(t, report)
}

// checkProduction requires that a smoke run rolls and removes a segment of the default size, and finds only recorded bugs.
func (l realLog) checkProduction(t *testing.T, cases []play.Case, adapter []string) {
	report := runCommand(t, cases, play.Options{Waive: l.waived, Smoke: true, SegmentLimit: fill.DefaultSegmentLimit}, adapter...)
	t.Log(report)
	require.Empty(t, report.Undecided)
	require.NotNil(t, report.Filling)
	require.InEpsilon(t, l.productionMiB<<20, report.Filling.Bytes, 0.05)
	require.False(t, report.NeverFreed)
	l.bugs = slices.Concat(l.bugs, l.productionBugs)
	l.kindsByRow(t, report)
}

// caseWithFullDisk is the case that the commands with --full-disk name, because it has few faults of its own.
const caseWithFullDisk = 13

// checkFullDisk requires that the log needs each of its waivers on a full disk, and has only the recorded bugs there.
func (l realLog) checkFullDisk(t *testing.T, cases []play.Case, adapter []string) {
	o := play.Options{Waive: slices.Concat(l.waived, l.whenFull), Smoke: true, FullDisk: true, SegmentLimit: fill.DefaultSegmentLimit}
	process := &client.Process{Command: adapter, Timeout: timeout}
	if l.hangsWhenFull {
		process.Timeout = 20 * time.Second
	}
	defer process.Close()
	report := run(t, cases, o, process)
	t.Log(report)
	if l.mapsHoles {
		require.Len(t, report.Undecided, 1)
		require.Contains(t, report.Undecided[0], "SIGBUS")
	} else {
		require.Empty(t, report.Undecided)
	}
	for _, g := range l.whenFull {
		require.Equal(t, play.Waived, status(report, g), g)
	}
	l.bugs = slices.Concat(l.fullBugs, l.bugs)
	kinds := l.kindsByRow(t, report)
	for _, b := range l.fullBugs {
		require.NotEmpty(t, kinds[b.row], "the report must show this bug: %s", b.row)
	}
}

// numbered returns the cases with the given numbers.
func numbered(cases []play.Case, numbers []int) []play.Case {
	return slices.DeleteFunc(slices.Clone(cases), func(c play.Case) bool {
		return !slices.ContainsFunc(numbers, func(n int) bool { return c.Name == caseName(n) })
	})
}

// bugsShownBy returns the bugs whose commands run one of the cases.
func (l realLog) bugsShownBy(cases []play.Case) []recordedBug {
	return slices.DeleteFunc(slices.Clone(l.bugs), func(b recordedBug) bool { return len(numbered(cases, []int{b.shownBy})) == 0 })
}

// checkReport requires that a run has shown each bug of its cases once, has tested each guarantee and each fault, and
// has needed each waiver.
func (l realLog) checkReport(t *testing.T, report *explain.Report, cases []play.Case) {
	kinds, masksTears := l.kindsByRow(t, report), false
	for _, b := range l.bugsShownBy(cases) {
		require.Len(t, kinds[b.row], 1, "the report must show this bug once: %s", b.row)
		masksTears = masksTears || b.masksTears
	}
	for _, row := range report.Guarantees {
		ofBookmarks := !l.bookmarks && (row.Guarantee == vectors.Bookmarks || row.Guarantee == vectors.BookmarkStays)
		leftOut := ofBookmarks || slices.Contains(l.untested, row.Guarantee)
		if row.Guarantee == vectors.TornWrites && masksTears {
			require.Contains(t, []play.Status{play.NotTested, play.Undecided, play.Violated}, row.Status, row.Guarantee)
		} else {
			require.Equal(t, leftOut, row.Status == play.NotTested, "%s is %s", row.Guarantee, row.Status)
		}
		require.False(t, row.Status == play.Undecided && (report.Complete || len(l.bugs) == 0), row.Guarantee)
		require.Equal(t, slices.Contains(l.waived, row.Guarantee), row.Status == play.Waived, "%s is %s", row.Guarantee, row.Status)
	}
	for _, f := range report.Faults {
		require.Equal(t, f.Missing == "", f.Runs > 0, f.Fault)
	}
}

// kindsByRow requires that each violation is a recorded bug, and returns the kinds of failure that show each bug.
func (l realLog) kindsByRow(t *testing.T, report *explain.Report) map[string][]explain.Kind {
	kinds := map[string][]explain.Kind{}
	for _, kind := range report.Kinds {
		rows := map[string]bool{}
		for _, v := range kind.Violations {
			i := slices.IndexFunc(l.bugs, func(b recordedBug) bool { return b.explains(kind, v.Shortest) })
			require.GreaterOrEqual(t, i, 0, "neither a waiver nor a row of the track record covers %q in %s", v.Shortest.Requests, kind)
			rows[l.bugs[i].row] = true
		}
		for row := range rows {
			kinds[row] = append(kinds[row], kind)
		}
	}
	return kinds
}

// checkTrackRecord requires that the row of each bug links its script, or has the command that runs its case.
func (l realLog) checkTrackRecord(t *testing.T) {
	text, err := os.ReadFile("../../../docs/bugs/README.md")
	require.NoError(t, err)
	for _, b := range slices.Concat(l.bugs, l.fullBugs, l.productionBugs) {
		row := regexp.MustCompile(regexp.QuoteMeta(b.row) + `(\.txt\)|.*--case ` + caseName(b.shownBy) + `( --full-disk)? -- )`)
		require.True(t, row.Match(text), "no row of the track record matches %s", row)
	}
}

// prepare runs a command that fetches or builds what an adapter needs.
func prepare(t *testing.T, command ...string) {
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
