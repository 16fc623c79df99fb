package run

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
)

// This file lets a Sweep make the runs that package search chooses. Each round extends the sweep's range of numbers, so that
// an Executor, the saved progress and the summary treat its runs as they treat seeds.

// maxBudget leaves room below maxRuns for runs that cost less than the average.
const maxBudget = maxRuns / 2

func (w *Sweep) checkSearch() error {
	switch {
	case w.Budget == 0:
		return nil
	case w.Budget < 0 || w.Budget > maxBudget:
		return fmt.Errorf("search %d: expected a budget from 1 to %d", w.Budget, maxBudget)
	case w.listed()+w.Budget > maxBudget:
		return fmt.Errorf("seeds %d..%d: together with the budget, a search can have at most %d seeds", w.From, w.To, maxBudget)
	case w.From > math.MaxUint64-maxRuns:
		return fmt.Errorf("seeds %d: a search must begin below %d", w.From, uint64(math.MaxUint64-maxRuns+1))
	case w.Settings.planned():
		return errors.New("search: cannot be combined with a fault plan, because a search makes its own")
	case w.Settings.Branches != "":
		return errors.New("search: cannot be combined with branches, because a search chooses them")
	}
	return nil
}

// listed returns the number of seeds that precede the budget of a search. A single seed is only its start.
func (w *Sweep) listed() int {
	if w.From == w.To {
		return 0
	}
	return int(w.To-w.From) + 1
}

// lastNumber returns the highest number that a run of the sweep can have.
func (w *Sweep) lastNumber() uint64 {
	if w.Budget > 0 {
		return w.From + maxRuns - 1
	}
	return w.To
}

// nextRound adds the runs of a search's next round, if the last has ended.
func (s *Summary) nextRound() {
	if s.Search == nil || s.Runs < len(s.Done) || !s.Search.Next(maxRuns-len(s.Done)) {
		return
	}
	s.Done = append(s.Done, make([]bool, len(s.Search.Round.Runs))...)
	s.To = s.From + uint64(len(s.Done)) - 1
}

// budget returns the Budget of the sweep that has made s.
func (s *Summary) budget() int {
	if s.Search == nil {
		return 0
	}
	return int(s.Search.Budget/search.SeedWork) - s.Search.Listed
}

// lastSeed returns the To of the sweep that has made s.
func (s *Summary) lastSeed() uint64 {
	if s.Search == nil {
		return s.To
	}
	return s.From + uint64(max(1, s.Search.Listed)) - 1
}

// branchOf returns the recipe of the run with the given number, or nil if that number is the run's seed.
func (w *Sweep) branchOf(number uint64) *search.Recipe {
	if w.Round == nil {
		return nil
	}
	if r, ok := w.Round.Recipe(number); ok && r.Branches != "" {
		return &r
	}
	return nil
}

// Settings returns those of the run, given those of its sweep.
func (r *Failure) Settings(sweep Settings) Settings { return sweep.forRun(r.Seed, r.Branch) }

// describe identifies a run in an error.
func (w *Sweep) describe(number uint64) string {
	if branch := w.branchOf(number); branch != nil {
		return fmt.Sprintf("seed %d with the branches %s", branch.Seed, branch.Branches)
	}
	return fmt.Sprintf("seed %d", number)
}

// Name is what output calls the run: "seed 7", or "branch 412" in a search.
func (r *Failure) Name() string { return runName(r.Seed, r.Branch) }

func runName(number uint64, branch *search.Recipe) string {
	if branch != nil {
		return fmt.Sprintf("branch %d", number)
	}
	return fmt.Sprintf("seed %d", number)
}

// searchReport returns what a search learns from a run. The features of different kinds of cluster count apart.
func (r *Result) searchReport() *search.Report {
	s := &r.Settings
	cluster := "group"
	if s.Replicas == 1 {
		cluster = "alone"
	}
	if !s.rejoins() {
		cluster += ", " + s.Design
	}
	since := search.Recipe{Branches: s.Branches}.Since()
	visits := slices.DeleteFunc(slices.Clone(r.visits), func(v sim.Visit) bool { return v.At < since })
	for i := range visits {
		visits[i].Feature += " (" + cluster + ")"
	}
	return &search.Report{Work: max(1, r.work), Visits: visits, Failed: r.Verdict == verdict.Fail && !r.Expected()}
}

// shortenReplay gives a failure of a search the command that has only the search's flags and the run's recipe. The run's
// directory has the long one, which lists the settings that the seed has chosen.
func (w *Sweep) shortenReplay(f *Failure, r *Result) {
	if w.Round != nil && f.Replay == r.Settings.Replay() {
		s := f.Settings(w.Settings)
		f.Replay = s.Replay()
	}
}

// checkReport returns an error unless the outcome of a run of a search has a report that the search can take.
func checkReport(o *Outcome) error {
	unknown := func(v sim.Visit) bool { return v.Family >= sim.Families }
	if o.Search == nil || o.Search.Work < 1 || slices.ContainsFunc(o.Search.Visits, unknown) {
		return fmt.Errorf("sweep: the outcome of run %d has no valid report for the search", o.Seed)
	}
	return nil
}
