package traces_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
	"purgelab/traces/tlc"
)

// A shownDefect is a defect whose trace the specification rejects.
type shownDefect struct {
	design, defect string
	property       string         // its violation on the replicas marks a run that hit the defect
	rejected       observe.Action // the rejected action, or empty if that varies between runs
	says           string         // part of the reason
}

var shown = []shownDefect{
	{"ordered", "suspect-votes", "AckDurable", observe.Boot, "may have lost acknowledged writes"},
	{"ordered", "suspect-acks", "AckDurable", observe.Boot, "may have lost acknowledged writes"},
	{"advance", "commit-clamped", "AckDurable", observe.Boot, "may have lost acknowledged writes"},
	{"ordered", "local-boundary", "HistoryAgreement", observe.PurgeComplete, "as the boundary, but the purge is op"},
	{"ordered", "apply-past-purge", "HistoryAgreement", "", `does not match the agreed log, which has a purge of generation 1`},
	{"ordered", "replay-below-boundary", "BoundaryScope", "", "recovery from the disk yields"},
	{"ordered", "marker-no-dirsync", "GenerationMonotone", "", "the purge marker on disk is \"complete\""},
	{"ordered", "complete-early", "CompletionLast", observe.PurgeComplete, "the new generation's directory does not exist"},
	{"ordered", "future-bookmarks", "NoStuckReplica", observe.Boot, "bookmarks, but the disk holds"},
	{"ordered", "stale-auto-commit", "BookmarkBound", "", "is not below the end offset 0"},
	{"ordered", "duplicate-purge-wipes", "RetryIdempotent", "", "is already settled"},
	{"advance", "delete-moves-bookmarks", "HistoryAgreement", "", "the replica holds"},
	{"advance", "start-not-replayed", "HistoryAgreement", observe.Materialize, `does not match the agreed log, which has an advance to offset`},
	{"advance", "start-not-stored", "Linearizable", observe.Materialize, "must take effect as an advance to offset"},
	{"reset-record", "bookmark-no-dirsync", "NoResurrectedBookmark", observe.Boot, "bookmarks, but the disk holds 0"},
	{"reset-record", "commit-during-cleanup", "HeldCommits", observe.Materialize, "changes during the bookmark cleanup"},
	{"reset-record", "complete-before-cleanup", "CompletionLast", observe.PurgeComplete, `the purge is at stage "clean"`},
	{"reset-record", "floor-not-kept", "BoundaryScope", observe.Boot, "reports floor 0, but the disk holds"},
	{"reset-record", "held-reordered", "HeldCommits", observe.Release, "the oldest held request is"},
	{"reset-record", "retry-resets-again", "RetryIdempotent", "", "the boot reports floor"},
}

var defectsPage = flag.String("defects-page", "", "file for the table of rejected defects")

// met returns a simulated run in which the defect causes a violation of the property.
func met(t *testing.T, design, defect, property string) *run.Result {
	t.Helper()
	s := run.Settings{Design: design, Ops: 150, Faults: "all", Defect: defect}
	switch {
	case design == "reset-record":
		s.Replicas = 1 // larger groups violate properties even without a defect
	case property == "AckDurable": // it needs a power loss that drops unsynced writes
		s.Replicas, s.Messages, s.Bookmarks, s.Faults = 5, "replicated", "replicated", "power-minority"
	}
	for seed := range uint64(200) {
		s.Seed = seed + 1
		r, err := run.Run(context.Background(), s)
		require.NoError(t, err)
		for _, x := range r.Results {
			if x.Property == property && x.Verdict == verdict.Fail {
				return r
			}
		}
	}
	t.Fatalf("no run violates %s: replay with: purgelab sweep --seeds 1..200 --explore=false %s", property, strings.Join(s.Flags(), " "))
	return nil
}

func traceOf(t testing.TB, r *run.Result) *traces.Trace {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, r.WriteTrace(&b))
	tr, err := traces.Read(&b, r.Settings.Replay())
	require.NoError(t, err)
	return tr
}

// inShortRun lists the defects whose traces are validated in the quick suite.
var inShortRun = []string{"local-boundary", "complete-early", "start-not-replayed", "start-not-stored"}

func testedDefects() []shownDefect {
	return slices.DeleteFunc(slices.Clone(shown), func(d shownDefect) bool { return !suite.Exhaustive() && !slices.Contains(inShortRun, d.defect) })
}

var defectTraces = traces.NewTraceSet(func(t *testing.T) (list []*traces.Trace) {
	for _, d := range testedDefects() {
		list = append(list, traceOf(t, met(t, d.design, d.defect, d.property)))
	}
	return list
})

// Traces of an implementation with a defect are rejected.
func TestDefectsAreRejected(t *testing.T) {
	shown, reports := testedDefects(), defectTraces.Reports(t)
	require.Len(t, reports, len(shown))
	table := "# Defects that trace validation rejects\n\n| defect | run | rejected event | reason |\n|---|---|---|---|\n"
	for i, r := range reports {
		if r.Verdict != tlc.Fail {
			t.Errorf("%s: %s %s, want it rejected", r.Trace, r.Verdict, r.Reason)
			continue
		}
		x := r.Rejections[0]
		if want := shown[i].rejected; want != "" {
			require.Equal(t, want, x.Event.Action, r.Trace)
		}
		require.Contains(t, x.Reason, shown[i].says, r.Trace)
		table += fmt.Sprintf("| %s | `%s` | %s, line %d | %s |\n", shown[i].defect, r.Trace, x.Event.Action, x.Line, strings.ReplaceAll(x.Reason, "|", `\|`))
		t.Logf("%s", x.Explain(r.Trace))
	}
	writePage(t, *defectsPage, table)
}

// writePage writes generated documentation to file, unless the file name is empty.
func writePage(t *testing.T, file, text string) {
	if file != "" {
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	}
}

// BenchmarkValidate measures steps per second of one TLC process, its start
// included.
func BenchmarkValidate(b *testing.B) {
	var list []*traces.Trace
	for seed := range uint64(4) {
		r, err := run.Run(context.Background(), run.Settings{Seed: seed + 1, Faults: "all"})
		require.NoError(b, err)
		list = append(list, traceOf(b, r))
	}
	tool := traces.FindTLC(b)
	steps := 0
	for b.Loop() {
		reports, err := traces.Validate(context.Background(), tool, traces.Options{Spec: "../spec", Jobs: 2}, list)
		require.NoError(b, err)
		for _, r := range reports {
			require.Equal(b, tlc.Pass, r.Verdict)
			steps += r.Judged
		}
	}
	b.ReportMetric(float64(steps)/b.Elapsed().Seconds(), "steps/s")
}
