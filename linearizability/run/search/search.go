// Package search chooses the runs of "purgelab sweep --search". Independent seeds spend nearly all their time in states
// that earlier ones have reached. A search instead returns to the rarest features that it has seen, and branches there.
// It knows no particular bug, and does not make runs itself.
//
//	branch.go   the recipe of a run: a seed and its branches
//	archive.go  how many runs have shown each feature, and a few that lead to it
//	search.go   the rounds, and the choice of their runs
//
// Package sim defines the features, and package faults what happens at a branch.
//
// A search works in rounds. It chooses all runs of a round from the archive as the earlier rounds have left it, and
// the archive does not depend on the order in which runs end. The budget counts simulated work. The same start and budget
// therefore give the same runs on any number of cores, and after any interruption.
package search

import (
	"cmp"
	"math/rand/v2"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// SeedWork is the unit of a budget: about the mean of sim.Cluster.Work over the seeds of the default sweep.
const SeedWork = 11_000

const (
	// The first round has only independent seeds. Unless the caller lists them, it has at most a quarter of the budget.
	firstRound = 256
	// A later round adds an eighth to the runs so far, within these limits. Long rounds keep many cores busy, but
	// return later to what they find.
	minRound, maxRound = 64, 2048
	// seedPercent is the share of independent seeds in the later rounds. They bring new settings.
	seedPercent = 15
)

// State is the progress of a search. It can be saved as JSON after any run.
type State struct {
	// Budget and Spent are simulated work.
	Budget int64 `json:"budget"`
	Spent  int64 `json:"spent"`
	// Branches counts the finished runs that are not independent seeds.
	Branches int     `json:"branches"`
	Round    Round   `json:"round"`
	Archive  Archive `json:"archive"`
	// Start is the number of the first run.
	Start uint64 `json:"start"`
	// Listed is the number of seeds that the caller has chosen for the first round, or 0. Each counts as SeedWork, so
	// that their cost does not change what is left for branches.
	Listed int `json:"listed,omitempty"`
}

// Round is some runs that can be made in any order. All runs of a search have consecutive numbers, and the number of an
// independent run is its seed.
type Round struct {
	First uint64   `json:"first"`
	Runs  []Recipe `json:"runs"`
}

// Recipe returns that of the run with the given number, or false if the run is not in the round.
func (r *Round) Recipe(number uint64) (Recipe, bool) {
	if number < r.First || number-r.First >= uint64(len(r.Runs)) {
		return Recipe{}, false
	}
	return r.Runs[number-r.First], true
}

// New returns a search that begins with the seed start. It first runs the listed number of seeds, which may be 0, and may then
// do the work of budget average seeds.
func New(start uint64, listed, budget int) *State {
	return &State{Budget: int64(listed+budget) * SeedWork, Start: start, Listed: listed, Round: Round{First: start}}
}

// Report is what a run tells the search.
type Report struct {
	Work int64 `json:"work"`
	// Visits are those since the run's last branch.
	Visits []sim.Visit `json:"visits"`
	// Failed is set if the run has a violation that is not expected. Its branches would mostly repeat that.
	Failed bool `json:"failed,omitempty"`
}

// Add takes the report of a run of the current round. Call it once for each.
func (s *State) Add(number uint64, report *Report) {
	recipe, _ := s.Round.Recipe(number)
	if number-s.Start < uint64(s.Listed) {
		s.Spent += SeedWork
	} else {
		s.Spent += report.Work
	}
	if recipe.Branches != "" {
		s.Branches++
	}
	s.Archive.add(number, recipe, report)
}

// Next replaces a round that has ended by the next one, of at most limit runs. It returns false if the budget is spent.
func (s *State) Next(limit int) bool {
	if s.Spent >= s.Budget || limit == 0 {
		return false
	}
	first := s.Round.First + uint64(len(s.Round.Runs))
	r := rand.New(rand.NewPCG(s.Start, first))
	s.Round = Round{First: first}
	for number := range uint64(min(s.roundSize(int64(first-s.Start)), int64(limit))) {
		recipe := Recipe{Seed: first + number}
		if r.IntN(100) >= seedPercent {
			if w, ok := s.Archive.pick(r); ok {
				recipe = w.with(drawBranch(&w, r))
			}
		}
		s.Round.Runs = append(s.Round.Runs, recipe)
	}
	return true
}

func (s *State) roundSize(runs int64) int64 {
	if runs == 0 {
		return cmp.Or(int64(s.Listed), max(1, min(firstRound, s.Budget/SeedWork/4)))
	}
	affordable := 1 + (s.Budget-s.Spent)/max(1, s.Spent/runs)
	return min(max(minRound, runs/8), maxRound, affordable)
}

// drawBranch usually branches at the feature itself. Otherwise it branches a little earlier, so that the feature may
// recur in another way, or keeps only the run's settings.
func drawBranch(w *way, r *rand.Rand) Branch {
	b := Branch{faults.Moment{At: w.At, Replica: w.Replica, When: w.Cue}, r.Uint32N(1_000_000)}
	switch n := r.IntN(100); {
	case n < 65:
	case n < 90:
		b.At, b.When = max(1, b.At-1-r.Int64N([]int64{5, 50, 500}[r.IntN(3)])), ""
	default:
		b.At, b.When = 0, ""
	}
	return b
}
