package traces

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/tlc"
)

// Starting TLC costs more than validating a test's traces, and Validate starts it for each
// trace module, group size and variant. Outside the nightly suite, all tests that only need reports
// therefore share one call of Validate, with one group size per design.

// TraceSet is the traces that one test validates.
type TraceSet struct {
	build   func(*testing.T) []*Trace
	reports []Report
}

var traceSets []*TraceSet

// NewTraceSet registers a set of traces for validation. Call it from a package-level declaration.
func NewTraceSet(build func(*testing.T) []*Trace) *TraceSet {
	s := &TraceSet{build: build}
	traceSets = append(traceSets, s)
	return s
}

// inBatch reports whether this test run validates traces of the given design, group size and
// variant. Outside the nightly suite it validates only a few combinations.
func inBatch(design string, replicas int, variant string) bool {
	return suite.Exhaustive() || variant == "" && (replicas == 3 || replicas == 1 && design == "ordered")
}

// Reports returns, in order, the reports of the set's traces that this test run validates.
func (s *TraceSet) Reports(t *testing.T) []Report {
	t.Helper()
	suite.Integration(t)
	if s.reports != nil {
		return s.reports
	}
	sets := []*TraceSet{s}
	if !suite.Exhaustive() {
		sets = traceSets
	}
	var list []*Trace
	var sizes []int
	for _, set := range sets {
		own := slices.DeleteFunc(set.build(t), func(tr *Trace) bool { return !inBatch(tr.Header.Design, tr.Header.Replicas, tr.Header.Variant) })
		require.NotEmpty(t, own)
		list, sizes = append(list, own...), append(sizes, len(own))
	}
	reports := validate(t, list...)
	for i, set := range sets {
		set.reports, reports = reports[:sizes[i]], reports[sizes[i]:]
	}
	return s.reports
}

// RequireAccepted fails the test unless every step of every trace is accepted.
func (s *TraceSet) RequireAccepted(t *testing.T) {
	t.Helper()
	for _, r := range s.Reports(t) {
		for _, x := range r.Rejections {
			t.Log(x.Explain(r.Trace))
		}
		require.Equal(t, tlc.Pass, r.Verdict, "%s: %s", r.Trace, r.Reason)
		require.Equal(t, r.Steps, r.Judged, r.Trace)
	}
}

// FindTLC locates TLC or fails the test.
func FindTLC(t testing.TB) tlc.Tool {
	t.Helper()
	tool, err := tlc.Find(context.Background(), "../.tools", os.Stderr)
	require.NoError(t, err)
	return tool
}

// validate validates the traces, and checks that the reported progress grows until it covers all
// their steps.
func validate(t testing.TB, list ...*Trace) []Report {
	t.Helper()
	progress, total := []int{0}, 0
	out, err := Validate(context.Background(), FindTLC(t), Options{Spec: "../spec", Jobs: 2, Timeout: 5 * time.Minute, Keep: os.Getenv("KEEP"),
		Progress: func(done, all int) { progress, total = append(progress, done), all },
	}, list)
	require.NoError(t, err)
	require.Len(t, out, len(list))
	steps := 0
	for _, r := range out {
		steps += r.Steps
	}
	require.IsIncreasing(t, progress)
	require.Equal(t, [2]int{steps, steps}, [2]int{progress[len(progress)-1], total}, "steps done, of all")
	return out
}
