package main

import (
	"bytes"
	"fmt"
	"io"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/search"
)

// showProgress lets a sweep report to a progress bar, which it returns.
func showProgress(w io.Writer, sweep *run.Sweep) *bar {
	if sweep.Budget > 0 {
		return showSearch(w, sweep)
	}
	total, resumed := int(sweep.To-sweep.From+1), 0
	b := newBarOf(w, total, "sweep, 0 failing", "runs")
	sweep.Resumed = func(done int) {
		fmt.Fprintf(w, "purgelab: resuming: %d of %d runs are already done\n", done, total)
		resumed = done
	}
	sweep.Progress = func(sum *run.Summary) {
		if n := len(sum.Reds); n > 0 {
			b.say(fmt.Sprintf("sweep, %d failing", n))
		}
		b.of(sum.Runs-resumed, total-resumed)
	}
	return b
}

// showSearch is showProgress for a search, whose bar shows the budget.
func showSearch(w io.Writer, sweep *run.Sweep) *bar {
	b := newBarOf(w, sweep.Budget+int(sweep.To-sweep.From), "search, 0 failing", "seeds")
	resumed := -1 // the work before this command; known after its first run
	sweep.Resumed = func(done int) { fmt.Fprintf(w, "purgelab: resuming after %s\n", plural(done, "run")) }
	sweep.Progress = func(sum *run.Summary) {
		t := totalsOfSearch(sum)
		spent := min(t.Spent, t.Budget-1) // a full bar would end before the last round does
		if resumed < 0 {
			resumed = spent
		}
		b.say(fmt.Sprintf("search, %d features, %d failing", t.Features, len(sum.Reds)))
		b.of(spent-resumed, t.Budget-resumed)
	}
	return b
}

// searchTotals summarizes a search. Budget and Spent count average seeds.
type searchTotals struct {
	Budget   int `json:"budget"`
	Spent    int `json:"spent"`
	Branches int `json:"branches"`
	Features int `json:"features"`
}

// totalsOfSearch returns nil unless the sweep is a search.
func totalsOfSearch(sum *run.Summary) *searchTotals {
	s := sum.Search
	if s == nil {
		return nil
	}
	return &searchTotals{int(s.Budget / search.SeedWork), int(s.Spent / search.SeedWork), s.Branches, s.Archive.Len()}
}

func printSearch(b *bytes.Buffer, sum *run.Summary) {
	if t := totalsOfSearch(sum); t != nil {
		fmt.Fprintf(b, "search: %d of the runs are branches; %s reached, with %d spent of a budget of %d\n",
			t.Branches, plural(t.Features, "feature"), t.Spent, t.Budget)
	}
}

// workLeft says what an interrupted sweep has yet to do.
func workLeft(sum *run.Summary) string {
	if t := totalsOfSearch(sum); t != nil && t.Spent < t.Budget {
		return fmt.Sprintf("a budget of %d", t.Budget-t.Spent)
	}
	return plural(len(sum.Done)-sum.Runs, "run")
}
