package main

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"purgelab/internal/tabular"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/run/invariant"
)

// expectedLabel is printed with a violation that a documented cause explains.
const expectedLabel = "expected (see " + guarantee.Document + ")"

// listing returns the label of a violated property, given the name of its cause or "".
func listing(cause string) string {
	if cause != "" {
		return expectedLabel
	}
	return "unexpected"
}

// listings returns the JSON field "listed", which says for each violated property whether its
// violations are expected. Other programs depend on the exact text of the values.
func listings(causes map[string]string, properties []string) map[string]string {
	if len(properties) == 0 {
		return nil
	}
	out := map[string]string{}
	for _, p := range properties {
		out[p] = "NOT listed"
		if causes[p] != "" {
			out[p] = "as listed in " + guarantee.Document
		}
	}
	return out
}

// byProperty counts the failing runs that violate each property, with and without a documented cause.
func byProperty(failures []run.Failure) *tabular.Table {
	type row struct{ property, label string }
	count, first := map[row]int{}, map[row]string{}
	var rows []row
	for _, r := range failures {
		for _, p := range r.Violated {
			x := row{p, listing(r.Causes[p])}
			count[x]++
			if count[x] == 1 {
				rows = append(rows, x)
				first[x] = strings.TrimPrefix(r.Name(), "seed ")
			}
		}
	}
	sort.SliceStable(rows, func(i, j int) bool { return rows[i].property < rows[j].property })
	sort.SliceStable(rows, func(i, j int) bool { return count[rows[i]] > count[rows[j]] })
	t := &tabular.Table{Header: []string{"violated", "runs", "first seed", "for this design"}}
	for _, x := range rows {
		t.Add(x.property, fmt.Sprint(count[x]), first[x], x.label)
	}
	return t
}

const whyUnanswered = "injected corruption stopped the partition before its first reply"

// printAllowed explains what a sweep has seen and does not count as a failure.
func printAllowed(b *bytes.Buffer, s *run.Summary) {
	if s.Effects.LostAcked > 0 {
		b.WriteString("acknowledged operations may be lost only under a replicated policy, or when an operator forces a new incarnation; any other loss violates AckDurable\n")
	}
	if t := s.Waived; t.Runs > 0 {
		fmt.Fprintf(b, "%s with an expected violation of AckedRemovalStays, first %s: removed messages returned in a new incarnation, as the contract allows (see %s)\n",
			plural(t.Runs, "run"), t.First(), guarantee.Document)
	}
	if t := s.Forced; t.Runs > 0 {
		fmt.Fprintf(b, "%s needed a forced incarnation, first %s: the faults had left no majority of intact logs\n",
			plural(t.Runs, "run"), t.First())
	}
	for _, cause := range slices.Sorted(maps.Keys(s.Expected)) {
		t := s.Expected[cause]
		fmt.Fprintf(b, "%s with expected violations, first %s: %s (see %s)\n", plural(t.Runs, "run"), t.First(), invariant.Explain(cause), guarantee.Document)
	}
	if t := s.Unanswered; t.Runs > 0 {
		fmt.Fprintf(b, "%s without a reply, first %s: %s\n", plural(t.Runs, "run"), t.First(), whyUnanswered)
	}
}
