// Package sweeps prepares the output directory of a sweep and aggregates the
// results of sweeps for printing. Package run executes them.
package sweeps

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// DefaultDir names a directory after everything that a sweep depends on, so that
// different sweeps never share saved state.
func DefaultDir(s *run.Settings, from, to uint64, traces bool) string {
	h := fnv.New32a()
	fmt.Fprint(h, s.Flags())
	name := fmt.Sprintf("sweep-%d-%d-%08x", from, to, h.Sum32())
	if traces {
		name += "-traces"
	}
	return filepath.Join("out", name)
}

// Prepare removes the results of an earlier sweep from dir. It keeps those of an
// interrupted sweep, which then resumes, unless fresh is set.
func Prepare(dir string, fresh bool) error {
	if !fresh {
		old, err := run.ReadSweep(dir)
		if err != nil {
			return fmt.Errorf("%w; remove the file or use --fresh", err)
		}
		if old == nil || slices.Contains(old.Done, false) && !old.Stopped {
			return nil
		}
	}
	return run.ClearSweep(dir)
}

// Checkers returns a phrase that says how many of a sweep's histories each linearizability checker
// decided.
func Checkers(s *run.Summary) string {
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(s.Checkers)) {
		counts = append(counts, fmt.Sprintf("%d decided by %s", s.Checkers[name], name))
	}
	return cmp.Or(strings.Join(counts, ", "), "none decided")
}

// TraceCounts is the outcome of trace validation in a sweep.
type TraceCounts struct {
	Accepted  int    `json:"accepted"`
	Rejected  int    `json:"rejected"`
	Undecided int    `json:"undecided"`
	Tool      string `json:"tlc"`
}

// CountTraces counts the accepted, rejected and undecided traces of a sweep, or returns nil if
// traces were not validated. It also returns, as secondary, the rejected or undecided traces that
// the sweep's summary hides. The summary shows one problem per run, so it hides a trace's result if
// the run also has a problem with another property.
func CountTraces(s *run.Summary, validator *run.TraceJudge) (counts *TraceCounts, secondary []run.Failure) {
	if validator == nil {
		return nil, nil
	}
	count := map[verdict.Verdict]int{}
	for _, r := range slices.Concat(s.Reds, s.Undecided) {
		if r.Trace != nil {
			r = *r.Trace
			secondary = append(secondary, r)
		}
		if r.Property == run.TraceAccepted {
			count[r.Verdict]++
		}
	}
	rejected, undecided := count[verdict.Fail], count[verdict.Undecided]
	return &TraceCounts{s.Runs - rejected - undecided, rejected, undecided, validator.Tool.String()}, secondary
}

// Totals is the sum of the results of several sweeps. "purgelab policies" prints it after it has run
// one sweep for each combination of design, durability policies and cluster size.
type Totals struct {
	Started         int // number of sweeps started
	Planned, Runs   int // numbers of runs planned and executed
	Fail, Undecided []run.Failure
	Unanswered      int   // runs without a reply
	Rested, Served  int64 // most ticks that a run took to quiesce and to serve; see run.RestTicks
}

// Total adds up the results of those sweeps in list that were started.
func Total(list ...run.PolicySweep) Totals {
	var t Totals
	for _, sweep := range list {
		s := sweep.Summary
		if s == nil {
			continue
		}
		t.Started++
		t.Planned += len(s.Done)
		t.Runs += s.Runs
		t.Unanswered += s.Unanswered.Runs
		t.Fail = append(t.Fail, s.Reds...)
		t.Undecided = append(t.Undecided, s.Undecided...)
		t.Rested, t.Served = max(t.Rested, s.Rested), max(t.Served, s.Served)
	}
	return t
}
