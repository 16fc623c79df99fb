package run

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"sync"

	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Sweep runs many seeds of the same settings.
type Sweep struct {
	Settings Settings // Seed is ignored
	From, To uint64   // both included
	Jobs     int      // runs at a time; one per core when 0
	// Budget, if not 0, makes the sweep a search that may do the work of so many average seeds; see package search.
	// It begins with the seed From. If To is greater, all those seeds come first, and take nothing from the budget.
	Budget int
	// Round has the runs that an Executor makes in a search, and is otherwise nil. Run sets it.
	Round *search.Round
	// Out is a directory for the state of the sweep, which lets it resume after an
	// interrupt, and for one subdirectory per failed or undecided run. If it is empty,
	// nothing is written.
	Out string
	// Resumed, if not nil, is called with the number of finished runs when an interrupted
	// sweep resumes.
	Resumed func(done int)
	// Progress, if not nil, is called after each run, one call at a time.
	Progress func(s *Summary)
	// StopAtRed ends the sweep at the first failed run.
	StopAtRed bool
	// Traces, if not nil, validates the trace of every run, in batches.
	Traces *TraceJudge
	// Observe, if not nil, is called with each completed run before its trace is validated.
	// Calls may be concurrent.
	Observe func(*Result)
	// Executor, if not nil, runs the seeds instead of Execute: on other machines, for example.
	Executor Executor

	lines []runLine                                // not yet written
	open  func(replica.Config) (sim.Member, error) // lets tests replace the replicas
}

// Failure describes a run that failed or is undecided.
type Failure struct {
	// Seed is the run's number in the sweep. That is its seed, unless Branch is set.
	Seed     uint64          `json:"seed"`
	Verdict  verdict.Verdict `json:"verdict"`
	Property string          `json:"property"`
	Violated []string        `json:"violated,omitempty"` // all violated properties
	Reason   string          `json:"reason"`
	// ReasonName says which kind of reason leaves the run undecided.
	ReasonName undecided.Name `json:"reason_name,omitempty"`
	// Check names the check of Property that failed, and Violation has the details if it is an invariant.
	Check     string               `json:"check,omitempty"`
	Violation *invariant.Violation `json:"violation,omitempty"`
	// Causes is Result.Causes.
	Causes   map[string]string `json:"causes,omitempty"`
	Symptoms []string          `json:"symptoms,omitempty"` // one per failed check; see Groups
	Steps    uint64            `json:"steps"`              // length of the run
	Replay   string            `json:"replay"`
	Branch   *search.Recipe    `json:"branch,omitempty"` // set if the run is a branch of a search
	Dir      string            `json:"dir,omitempty"`
	// Trace is the result of trace validation, if the trace was not accepted and Property
	// names something else.
	Trace *Failure `json:"trace,omitempty"`
}

// Expected reports whether a documented cause explains each violation of a failed run.
func (r *Failure) Expected() bool { return len(r.Violated) > 0 && len(r.Causes) == len(r.Violated) }

// Tally counts runs, and names the one with the lowest seed.
type Tally struct {
	Runs int    `json:"runs"`
	Seed uint64 `json:"seed"`
	// Branch is as in Failure.
	Branch *search.Recipe `json:"branch,omitempty"`
}

// First is what output calls the run that t names.
func (t Tally) First() string { return runName(t.Seed, t.Branch) }

func (t Tally) with(seed uint64, branch *search.Recipe) Tally {
	if t.Runs == 0 || seed < t.Seed {
		t.Seed, t.Branch = seed, branch
	}
	t.Runs++
	return t
}

// Summary is what a sweep has found so far.
type Summary struct {
	// Flags are the flags of the settings. A sweep with other flags cannot resume this
	// one.
	Flags []string `json:"flags"`
	// Build identifies the executable, and Inputs the files that it read. Both must be the same to resume.
	Build      string              `json:"build,omitempty"`
	Inputs     string              `json:"inputs,omitempty"`
	Versions   map[string]string   `json:"versions"`
	From       uint64              `json:"from"`
	To         uint64              `json:"to"`
	Traces     bool                `json:"traces,omitempty"`  // traces are validated
	Done       []bool              `json:"done"`              // by seed - From
	Stopped    bool                `json:"stopped,omitempty"` // by Sweep.StopAtRed, or by a call that never returns
	Runs       int                 `json:"runs"`
	Operations int                 `json:"operations"`
	Steps      uint64              `json:"steps"`
	Millis     int64               `json:"simulatedMilliseconds"`
	Effects    sim.Effects         `json:"effects"`
	Coverage   Coverage            `json:"coverage"`
	Faults     map[faults.Kind]int `json:"faultsInEffect"`
	// Rested and Served are the maxima over all runs; see RestTicks.
	Rested int64 `json:"restedTicks"`
	Served int64 `json:"servedTicks"`
	// Reds are the failed runs and Undecided the undecided ones, sorted by seed.
	Reds      []Failure `json:"reds,omitempty"`
	Undecided []Failure `json:"undecided,omitempty"`
	// Expected counts the runs that have only expected violations, by the cause of the first. Only a sweep with
	// Settings.Explore counts them here; any other lists them in Reds.
	Expected map[string]Tally `json:"expected,omitempty"`
	// Unanswered counts the runs in which no request got a reply. They neither pass nor fail the sweep.
	Unanswered Tally `json:"unanswered,omitzero"`
	// Waived counts the runs with a violation that the contract allows, whatever their verdict.
	Waived Tally `json:"waived,omitzero"`
	// Forced counts the runs in which a partition waited for an operator to force a new incarnation, whatever their verdict.
	Forced Tally `json:"forced,omitzero"`
	// Checkers counts the histories by the checkers that decided them.
	Checkers map[string]int `json:"checkers,omitempty"`
	// Search is set in a search. To and Done then grow with each round.
	Search *search.State `json:"search,omitempty"`
}

// ExpectedRuns returns the number of runs that s.Expected counts.
func (s *Summary) ExpectedRuns() (n int) {
	for _, t := range s.Expected {
		n += t.Runs
	}
	return n
}

// Passed returns the number of runs that passed.
func (s *Summary) Passed() int {
	return s.Runs - len(s.Reds) - len(s.Undecided) - s.ExpectedRuns() - s.Unanswered.Runs
}

// Verdict returns the verdict of the sweep. It is a pass only if every seed ran, at least one passed, and
// the others are counted in Expected or Unanswered.
func (s *Summary) Verdict() verdict.Verdict {
	switch {
	case len(s.Reds) > 0:
		return verdict.Fail
	case len(s.Undecided) > 0 || s.Passed() == 0 || slices.Contains(s.Done, false):
		return verdict.Undecided
	}
	return verdict.Pass
}

// maxRuns is the maximum number of seeds in a sweep.
const maxRuns = 10_000_000

// Run executes the sweep. If ctx ends, the summary holds the runs that finished, including
// their trace validation. Starting the same sweep again with the same Out runs the rest.
func (w *Sweep) Run(ctx context.Context) (*Summary, error) {
	if w.To < w.From {
		return nil, fmt.Errorf("seeds %d..%d: the first seed is greater than the last", w.From, w.To)
	}
	if w.To-w.From >= maxRuns {
		return nil, fmt.Errorf("seeds %d..%d: a sweep can have at most %d seeds", w.From, w.To, maxRuns)
	}
	if err := w.Settings.Complete(); err != nil {
		return nil, err
	}
	if err := w.checkSearch(); err != nil {
		return nil, err
	}
	sum, err := w.resume()
	if err != nil {
		return nil, err
	}
	sum.nextRound()
	if err := w.dropLines(sum); err != nil {
		return nil, err
	}
	if sum.Runs > 0 && w.Resumed != nil {
		w.Resumed(sum.Runs)
	}
	if w.StopAtRed && len(sum.Reds) > 0 {
		sum.Stopped = true
		sum.sort()
		return sum, w.save(sum)
	}
	err = w.runRound(ctx, sum)
	for err == nil && ctx.Err() == nil && !sum.Stopped && sum.Search != nil && sum.Search.Round.First != w.Round.First {
		err = w.runRound(ctx, sum)
	}
	sum.sort()
	return sum, errors.Join(err, w.save(sum))
}

// runRound makes the runs that sum lacks. Only a search has more than one round.
func (w *Sweep) runRound(ctx context.Context, sum *Summary) error {
	execute := w.Executor
	if execute == nil {
		execute = w.Execute
	}
	if sum.Search != nil {
		w.Round = new(sum.Search.Round)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	done := slices.Clone(sum.Done)
	left := func(yield func(uint64) bool) {
		for i := range done {
			if !done[i] && !yield(w.From+uint64(i)) {
				return
			}
		}
	}
	var mu sync.Mutex
	return execute(ctx, left, func(o *Outcome) error {
		mu.Lock()
		defer mu.Unlock()
		// A call that never returns keeps a core busy until the process exits.
		if o.Red != nil && o.Red.Verdict == verdict.Fail && (w.StopAtRed || o.Red.Check == endlessCall) {
			sum.Stopped = true
			stop()
		}
		return w.add(sum, o)
	})
}

// RunDir returns the output directory for a run that did not pass, or "" if w.Out is empty.
func (w *Sweep) RunDir(seed uint64) string {
	if w.Out == "" {
		return ""
	}
	if w.branchOf(seed) != nil {
		return filepath.Join(w.Out, fmt.Sprint(branchPrefix, seed))
	}
	return filepath.Join(w.Out, fmt.Sprint(seedPrefix, seed))
}

// add adds the outcome of a run to the summary, unless its seed is counted already.
func (w *Sweep) add(sum *Summary, o *Outcome) error {
	if o.Seed < w.From || o.Seed > sum.To {
		return fmt.Errorf("sweep: received the outcome of seed %d, which is not in %d..%d", o.Seed, w.From, sum.To)
	}
	if sum.Done[o.Seed-w.From] {
		return nil
	}
	if sum.Search != nil {
		if err := checkReport(o); err != nil {
			return err
		}
		sum.Search.Add(o.Seed, o.Search)
	}
	sum.Done[o.Seed-w.From] = true
	sum.Runs++
	sum.Operations += o.Operations
	if o.Checker != "" {
		sum.Checkers[o.Checker]++
	}
	sum.Steps += o.Steps
	sum.Millis += o.Millis
	sum.Effects.Add(o.Effects)
	sum.Coverage.add(o.Coverage)
	sum.Rested, sum.Served = max(sum.Rested, o.Rested), max(sum.Served, o.Served)
	for _, k := range faults.Kinds {
		if n := o.Faults[k]; n > 0 {
			sum.Faults[k] += n
		}
	}
	if failure := o.Red; failure != nil {
		if failure.Dir = w.RunDir(o.Seed); failure.Trace != nil {
			failure.Trace.Dir = failure.Dir
		}
		if failure.Verdict == verdict.Fail {
			sum.Reds = append(sum.Reds, *failure)
		} else {
			sum.Undecided = append(sum.Undecided, *failure)
		}
	}
	if o.Unanswered {
		sum.Unanswered = sum.Unanswered.with(o.Seed, w.branchOf(o.Seed))
	}
	if o.Waived {
		sum.Waived = sum.Waived.with(o.Seed, w.branchOf(o.Seed))
	}
	if o.Effects.Stalled > 0 {
		sum.Forced = sum.Forced.with(o.Seed, w.branchOf(o.Seed))
	}
	if x := o.Expected; x != nil {
		if sum.Expected == nil {
			sum.Expected = map[string]Tally{}
		}
		cause := x.Causes[x.Property]
		sum.Expected[cause] = sum.Expected[cause].with(o.Seed, w.branchOf(o.Seed))
	}
	w.bufferLine(o)
	if !sum.Stopped {
		sum.nextRound() // at once, so that the saved progress of an unfinished search always lacks a run
	}
	if w.Progress != nil {
		w.Progress(sum)
	}
	if sum.Runs%max(stateEvery, len(sum.Done)/100) == 0 {
		return w.save(sum)
	}
	return nil
}

// sort orders the results by seed, since parallel runs finish in any order.
func (s *Summary) sort() {
	sort.Slice(s.Reds, func(i, j int) bool { return s.Reds[i].Seed < s.Reds[j].Seed })
	sort.Slice(s.Undecided, func(i, j int) bool { return s.Undecided[i].Seed < s.Undecided[j].Seed })
}
