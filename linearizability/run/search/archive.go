package search

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/sim"
)

const (
	// maxWays limits the runs that a feature keeps.
	maxWays = 6
	// maxBranches limits the branches of a run, so that its replay command stays short.
	maxBranches = 5
	// latePenalty is how much less a search wants a run that shows the feature only after its faults have ended. A
	// branch can then reseed the run, but add no fault.
	latePenalty = 4
)

// Archive holds the features of each family, sorted by name.
type Archive [sim.Families][]feature

type feature struct {
	Name string `json:"name"`
	// Runs counts the runs that have shown it, and Picks the branches that were chosen for it.
	Runs  int64 `json:"runs"`
	Picks int64 `json:"picks,omitempty"`
	// Ways are those of the lowest rank, ascending. Their seeds differ, so that one family of runs does not take over.
	Ways []way `json:"ways,omitempty"`
}

// way is a run that shows a feature, and the moment at which it does.
type way struct {
	Recipe
	At      int64   `json:"at"`
	Replica int     `json:"replica"`
	Cue     sim.Cue `json:"cue"`
	Late    bool    `json:"late,omitempty"`
	// Rank is a random multiple of the run's work.
	Rank int64 `json:"rank"`
}

// Len returns the number of features.
func (a *Archive) Len() (n int) {
	for _, family := range a {
		n += len(family)
	}
	return n
}

// add counts the features of a run. The result of several calls does not depend on their order.
func (a *Archive) add(number uint64, recipe Recipe, report *Report) {
	fertile := !report.Failed && strings.Count(recipe.Branches, ",")+1 < maxBranches
	for _, v := range report.Visits {
		f := a.find(v.Family, v.Feature)
		f.Runs++
		if !fertile {
			continue
		}
		luck := 1 + rand.NewPCG(number, xxhash.Sum64String(v.Feature)).Uint64()%1024
		w := way{recipe, v.At, v.Replica, v.Cue, v.Late, int64(luck) * report.Work}
		if v.Late {
			w.Rank *= latePenalty
		}
		f.keep(w)
	}
}

// find returns a feature, which it adds if it is new.
func (a *Archive) find(family sim.Family, name string) *feature {
	i, found := slices.BinarySearchFunc(a[family], name, func(f feature, name string) int { return cmp.Compare(f.Name, name) })
	if !found {
		a[family] = slices.Insert(a[family], i, feature{Name: name})
	}
	return &a[family][i]
}

func (f *feature) keep(w way) {
	at, _ := slices.BinarySearchFunc(f.Ways, w, func(x, y way) int {
		return cmp.Or(cmp.Compare(x.Rank, y.Rank), cmp.Compare(x.Seed, y.Seed), cmp.Compare(x.Branches, y.Branches))
	})
	related := slices.IndexFunc(f.Ways, func(x way) bool { return x.Seed == w.Seed })
	if at == maxWays || related >= 0 && related < at {
		return
	}
	if related >= 0 {
		f.Ways = slices.Delete(f.Ways, related, related+1)
	}
	f.Ways = slices.Insert(f.Ways, at, w)
	f.Ways = f.Ways[:min(len(f.Ways), maxWays)]
}

// weight falls with the square of the attention that a feature has had. It is an integer, because the rounding of floats
// differs between processors.
func (f *feature) weight() int64 {
	if len(f.Ways) == 0 {
		return 0
	}
	n := f.Runs + f.Picks
	return max(1, 1<<40/(n*n))
}

// pick chooses a family, a rare feature of it, and a way to that feature. It returns false if the family has none.
func (a *Archive) pick(r *rand.Rand) (way, bool) {
	family, total := a[r.IntN(len(a))], int64(0)
	for i := range family {
		total += family[i].weight()
	}
	if total == 0 {
		return way{}, false
	}
	i, left := 0, r.Int64N(total)
	for ; left >= family[i].weight(); i++ {
		left -= family[i].weight()
	}
	f := &family[i]
	f.Picks++
	return f.Ways[min(r.IntN(len(f.Ways)), r.IntN(len(f.Ways)))], true
}
