package main

import (
	"fmt"
	"slices"
	"sort"

	"purgelab/linearizability/guarantee"
	"purgelab/linearizability/run"
)

// listing returns the label that is printed with a violated property: "expected" if the guarantee
// matrix lists the violation for the run's configuration, and otherwise "unexpected".
func listing(s *run.Settings, property string) string {
	if guarantee.Listed(guarantee.SubjectOf(s), property) {
		return "expected (see " + guarantee.Document + ")"
	}
	return "unexpected"
}

// listings returns the JSON field "listed", which says for each violated property whether the
// guarantee matrix expects the violation. Other programs depend on the exact text of the values.
func listings(s *run.Settings, properties []string) map[string]string {
	if len(properties) == 0 {
		return nil
	}
	out := map[string]string{}
	for _, p := range properties {
		out[p] = "NOT listed"
		if guarantee.Listed(guarantee.SubjectOf(s), p) {
			out[p] = "as listed in " + guarantee.Document
		}
	}
	return out
}

// byProperty counts the failing runs that violate each property.
func byProperty(s *run.Settings, failures []run.Red) *table {
	count, first := map[string]int{}, map[string]uint64{}
	var names []string
	for _, r := range failures {
		for _, p := range r.Violated {
			if count[p]++; count[p] == 1 {
				names = append(names, p)
				first[p] = r.Seed
			}
		}
	}
	slices.Sort(names)
	sort.SliceStable(names, func(i, j int) bool { return count[names[i]] > count[names[j]] })
	t := &table{header: []string{"violated", "runs", "first seed", "for this design"}}
	for _, p := range names {
		t.add(p, fmt.Sprint(count[p]), fmt.Sprint(first[p]), listing(s, p))
	}
	return t
}
