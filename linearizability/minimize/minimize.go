// Package minimize shrinks a failing run or history while the same property is still
// violated.
//
//	minimize.go       the order of the reductions
//	case.go           a run as editable data: settings, faults, workload
//	remove.go         removal of faults, clients and operations
//	simplify.go       simpler payloads, faults and settings; tuning.go, fewer values of --tune
//	idletime.go       shorter idle periods
//	describe.go       operations and faults as text
//	scenario.go       the result as a scenario; scenariosteps.go, its steps;
//	                  regression.go, if the run has no defect; faultmodel.go, its faults
//	inputs.go         the input files of the result
//	history.go        minimizing a recorded history
//	table.go          the self-check that minimizes one run per defect
//
// The method is delta debugging over lists: large chunks are removed first and single
// items last, in rounds until a round changes nothing. The result does not depend on the
// number of parallel jobs.
//
// Removing anything from a run changes the random choices that follow, such as which replica
// campaigns first, and that alone can hide the violation. A smaller candidate that passes under one
// seed is therefore tried under others, and counts as failing if it fails under any. Later rounds,
// whose runs are short, try more seeds.
//
// If the run has a defect enabled, a candidate must also pass without the defect, so that the
// result shows that defect and nothing else. Otherwise its violation must have the same documented cause, or none, so
// that a bug does not shrink to a known weakness of the design.
package minimize

import (
	"context"
	"fmt"

	"purgelab/linearizability/internal/ddmin"
	"purgelab/linearizability/run"
)

// Options configure Run.
type Options struct {
	// Property must stay violated. If it is empty, the run's first violation is used.
	Property string
	Jobs     int // parallel runs; 0 means one per core
	// State, if not empty, is a file that records the result of each candidate. Repeating
	// an interrupted call with the same file resumes it.
	State string
	// Progress, if not nil, is called after each reduction step.
	Progress func(Progress)
}

// Progress reports how many candidate runs the minimizer has tested, and the current and original
// sizes of the failing run.
type Progress ddmin.Progress

func forwardProgress(report func(Progress)) func(ddmin.Progress) {
	if report == nil {
		return nil
	}
	return func(p ddmin.Progress) { report(Progress(p)) }
}

// Result is the smallest failing run that was found.
type Result struct {
	Run      *run.Result // includes its trace
	Property string
	Reason   string
	Runs     int // candidates tested
	// BeforeOps and BeforeFaults are the size of the original run.
	BeforeOps, BeforeFaults int
	Ops, Faults             int
	// Ended is the context's error if the search was interrupted.
	Ended error
}

// NotRedError reports that the run has no violation to minimize.
type NotRedError struct {
	Property string // the expected violation; empty means any
	Got      string // what happened instead
}

func (e *NotRedError) Error() string {
	if e.Property == "" {
		return "nothing to minimize: " + e.Got
	}
	return fmt.Sprintf("cannot minimize a violation of %s: %s", e.Property, e.Got)
}

// extraSeeds has one element per pass of the minimizer. If a shrunk run no longer fails, the pass
// retries it with this many other seeds. The last pass is skipped if the run is already down to the
// target number of operations and faults.
var extraSeeds = []int{0, 6, 30, 100}

// The minimizer aims for at most this many operations and faults, few enough to read at a glance.
const (
	GoalOps    = 10
	GoalFaults = 2
)

// Run minimizes a failing run. If ctx ends during the search, it returns the best result so far. It
// returns an error if the original run cannot be completed or does not violate the property
// (NotRedError), or if the saved progress in o.State is unusable.
func Run(ctx context.Context, s run.Settings, o Options) (*Result, error) {
	s.NoTrace = false
	first, err := run.Run(ctx, s)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, ctx.Err() // the run is incomplete
	}
	if o.Property == "" {
		o.Property, _ = first.FirstFailure()
	}
	if _, violated := first.Violates(o.Property); !violated {
		got := "the run violates no property"
		if p, _ := first.FirstFailure(); p != "" {
			got = "the run violates " + p + " instead"
		}
		return nil, &NotRedError{o.Property, got}
	}
	m, err := newMinimizer(caseOf(first), o)
	if err != nil {
		return nil, err
	}
	m.cause = first.Causes[o.Property]
	out := &Result{Property: o.Property}
	out.BeforeOps, out.BeforeFaults = m.Best.Size()
	m.reduce(ctx)
	if m.Err != nil {
		return nil, m.Err
	}
	out.Ended, out.Runs = ctx.Err(), m.Runs
	return out, m.finish(out)
}

// minimizer is the search for a smaller run that violates one property.
type minimizer struct {
	ddmin.Search[*runCase]
	property string
	cause    string // of the original violation, or "" if that is unexpected
}

func newMinimizer(first *runCase, o Options) (*minimizer, error) {
	m := &minimizer{property: o.Property}
	m.Jobs, m.Progress, m.Fails, m.Reseed = o.Jobs, forwardProgress(o.Progress), m.violates, (*runCase).withSeed
	return m, m.Start(first, o.State, o.Property)
}

// reduce tries every way to make the failing run smaller, until none succeeds.
func (m *minimizer) reduce(ctx context.Context) {
	if !m.Try(ctx, func(c *runCase) *runCase { return c }) && m.Active(ctx) {
		m.Err = &NotRedError{m.property, "the property is violated without the defect as well, or holds when the run is repeated from its files"}
	}
	for round, n := range extraSeeds {
		if ops, faults := m.Best.Size(); round == len(extraSeeds)-1 && ops <= GoalOps && faults <= GoalFaults {
			break
		}
		m.ExtraSeeds = n
		for before := ""; before != m.Best.Key() && m.Active(ctx); {
			before = m.Best.Key()
			m.remove(ctx)
			m.simplify(ctx)
		}
	}
	m.ExtraSeeds = 0
	m.shortenGaps(ctx)
}

// finish repeats the smallest run with tracing enabled, even after an interrupt.
func (m *minimizer) finish(out *Result) error {
	s := m.Best.settings()
	s.NoTrace = false
	r, err := run.Run(context.Background(), s)
	if err != nil {
		return err
	}
	reason, violated := r.Violates(m.property)
	if !violated {
		return &NotRedError{m.property, "the property holds when the run is repeated, so the run is not deterministic"}
	}
	out.Run, out.Reason = r, reason
	out.Ops, out.Faults = m.Best.Size()
	return nil
}

// violates reports whether candidate run c violates the property. If c has a defect enabled, the
// property must also hold without that defect. If it has none, the cause must stay the same.
func (m *minimizer) violates(ctx context.Context, c *runCase) (bool, error) {
	s := c.settings()
	r, err := run.Run(ctx, s)
	if err != nil {
		return false, err
	}
	if _, violated := r.Violates(m.property); !violated || s.Defect == "" {
		return violated && r.Causes[m.property] == m.cause, nil
	}
	s.Defect = ""
	if r, err = run.Run(ctx, s); err != nil {
		return false, err
	}
	_, anyway := r.Violates(m.property)
	return !anyway, nil
}
