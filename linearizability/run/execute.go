package run

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/impl/sim"
	"purgelab/internal/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
)

// Outcome is what one run contributes to the summary of a sweep.
type Outcome struct {
	// Seed is the run's number in the sweep. That is its seed, unless it is a branch of a search.
	Seed       uint64              `json:"seed"`
	Operations int                 `json:"operations"`
	Steps      uint64              `json:"steps"`
	Millis     int64               `json:"simulatedMilliseconds"`
	Effects    sim.Effects         `json:"effects"`
	Coverage   Coverage            `json:"coverage"`
	Faults     map[faults.Kind]int `json:"faultsInEffect,omitempty"`
	Rested     int64               `json:"restedTicks"`
	Served     int64               `json:"servedTicks"`
	Checker    string              `json:"checker,omitempty"`
	// Red describes a failed or undecided run, and is nil if the run passed. The sweep that
	// receives the outcome sets its Dir.
	Red *Failure `json:"red,omitempty"`
	// Expected describes a failed run of an exploring sweep whose violations are all expected. Red is then nil.
	Expected *Failure `json:"expected,omitempty"`
	// Unanswered is set if no request got a reply; see Result.Unanswered. Red is then nil.
	Unanswered bool `json:"unanswered,omitempty"`
	// Waived is set if the run has a violation that the contract allows; see Result.Waived.
	Waived bool `json:"waived,omitempty"`
	// Search is set in a search.
	Search *search.Report `json:"search,omitempty"`
}

// Executor runs seeds and calls report with the outcome of each. For a run that did not pass, it
// first writes the run's directory. Calls of report may be concurrent, and may repeat a seed. If
// ctx ends, the Executor returns nil and leaves the remaining seeds unreported.
type Executor func(ctx context.Context, seeds iter.Seq[uint64], report func(*Outcome) error) error

// reports reports whether a run counts against the sweep's verdict, and so gets a directory.
func (w *Sweep) reports(r *Result) bool {
	return r.Verdict != verdict.Pass && !r.Unanswered() && !(w.Settings.Explore && r.Expected() && r.decided())
}

// decided reports whether every check of the run has reached a verdict.
func (r *Result) decided() bool {
	return !slices.ContainsFunc(r.Results, func(x verdict.Result) bool { return x.Verdict == verdict.Undecided })
}

func (w *Sweep) outcome(r *Result) *Outcome {
	o := &Outcome{
		Seed: r.number, Operations: r.Ops, Steps: r.Steps, Millis: r.Millis, Effects: r.Effects, Faults: r.Faults,
		Coverage: r.Coverage, Rested: r.Rested, Served: r.Served, Checker: check.DecidedBy(r.Checked), Unanswered: r.Unanswered(),
		Waived: len(r.Waived) > 0,
	}
	if w.Round != nil {
		o.Search = r.searchReport()
	}
	if r.Verdict == verdict.Pass || o.Unanswered {
		return o
	}
	failure := Failure{Seed: o.Seed, Verdict: r.Verdict, Violated: r.Violated(), Causes: r.Causes, Symptoms: r.symptoms(), Steps: r.Steps, Replay: r.replay()}
	if failure.Property, failure.Reason = r.FirstFailure(); r.Verdict == verdict.Undecided {
		x := r.firstUndecided()
		failure.Property, failure.Reason, failure.ReasonName = x.Property, x.Reason, x.ReasonName
	}
	failure.Check, failure.Violation = r.checkOf(failure.Property), r.verdicts().First(failure.Property)
	failure.Branch = w.branchOf(o.Seed)
	w.shortenReplay(&failure, r)
	failure.Trace = r.separateTraceFailure(failure)
	if w.reports(r) {
		o.Red = &failure
	} else {
		o.Expected = &failure
	}
	return o
}

func (r *Result) firstUndecided() verdict.Result {
	for _, x := range r.Results {
		if x.Verdict == verdict.Undecided {
			return x
		}
	}
	return verdict.Result{}
}

// Execute simulates one run for each seed in this process, up to w.Jobs in parallel, and passes each
// outcome to report. It is an Executor, and saves no progress for resuming. Of w's other fields it
// uses only Settings, Round, Out, Traces and Observe.
func (w *Sweep) Execute(ctx context.Context, seeds iter.Seq[uint64], report func(*Outcome) error) error {
	var (
		mu      sync.Mutex
		pending traceBatch
		failing atomic.Bool
	)
	err := batch.Run(ctx, w.Jobs, seeds, func(ctx context.Context, seed uint64) (struct{}, error) {
		r, err := w.runSeed(ctx, seed, &failing)
		if err != nil || ctx.Err() != nil {
			return struct{}{}, err // an interrupted run is not reported, so it is repeated later
		}
		if w.Observe != nil {
			w.Observe(r)
		}
		runs := []*Result{r}
		if w.Traces != nil {
			mu.Lock()
			runs = pending.put(r, time.Now())
			mu.Unlock()
		}
		return struct{}{}, w.finish(ctx, 1, runs, report)
	}, func(uint64, struct{}) {})
	if err != nil && !errors.Is(err, ctx.Err()) { // an interrupt is not an error
		return err
	}
	return w.finish(ctx, batch.Jobs(w.Jobs), pending.take(), report)
}

// runSeed simulates one seed. Normally only a run that does not pass needs its trace, so runSeed
// first runs without recording one, and repeats the run with recording if it did not pass. The flag
// failing says that the previous run did not pass; runSeed then records the trace at once.
func (w *Sweep) runSeed(ctx context.Context, seed uint64, failing *atomic.Bool) (r *Result, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
		}
		if err != nil {
			err = fmt.Errorf("%s: %w", w.describe(seed), err)
		}
	}()
	if ctx.Err() != nil {
		return nil, nil
	}
	s := w.Settings.forRun(seed, w.branchOf(seed))
	s.NoTrace = w.Traces == nil && (w.Out == "" || w.Observe == nil && !failing.Load())
	if r, err = run(ctx, s, w.open, func(o *sim.Options) { o.Features = o.Features || w.Round != nil }); err != nil {
		return nil, err
	}
	r.number = seed
	failing.Store(w.reports(r))
	if !w.reports(r) || w.Out == "" || !s.NoTrace || r.abandoned {
		return r, nil
	}
	r.Settings.NoTrace = false
	again, err := simulate(ctx, &r.Settings, w.open)
	if err != nil {
		return nil, err
	}
	r.Trace, r.Workload = again.seen.Trace, again.seen.Workload
	return r, nil
}

// finish validates the traces of runs, writes the directories of those that did not pass,
// and reports them. It skips a run whose validation was interrupted.
func (w *Sweep) finish(ctx context.Context, jobs int, runs []*Result, report func(*Outcome) error) (err error) {
	if w.Traces != nil && len(runs) > 0 {
		if runs, err = w.Traces.decide(ctx, jobs, runs); err != nil {
			return err
		}
	}
	for _, r := range runs {
		if w.Out != "" && w.reports(r) {
			if err := r.replace(w.RunDir(r.number)); err != nil {
				return err
			}
		}
		if err := report(w.outcome(r)); err != nil {
			return err
		}
	}
	return nil
}
