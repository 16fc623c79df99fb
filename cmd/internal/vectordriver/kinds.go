package vectordriver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Kind groups the failures that have the same cause. Known failures form kinds of their own.
type Kind struct {
	// Cause is empty if the failures need no particular call. They then have the same symptom.
	Cause    string   `json:"cause,omitempty"`
	Shortest Failure  `json:"shortest"`
	Cases    int      `json:"cases"`
	Faults   []string `json:"faults"`
	Calls    []string `json:"calls,omitempty"` // those at which the first fault causes it
	Known    bool     `json:"known"`
	// Violations has one element for each guarantee and symptom. The first is that of Shortest.
	Violations []Violation `json:"violations"`
	// Saved is the directory to which Save has written Shortest.
	Saved string `json:"saved,omitempty"`
}

// Violation groups the failures of a Kind that have the same guarantee and symptom.
type Violation struct {
	Shortest Failure `json:"shortest"`
	Cases    int     `json:"cases"`
}

// signatureOf returns a text that is equal for failures which differ only in their case, their step and their numbers.
// Finding a cause takes several runs, so the driver does it once for each signature.
func signatureOf(f Failure, known bool) string {
	var events []string
	for _, x := range f.story {
		if x.reply.Reached {
			events = append(events, fmt.Sprintf("%s %s %s %t", requestName(x.request), x.callPattern(), x.reply.Result, x.acknowledged))
		}
		for _, lost := range x.lost() {
			events = append(events, fmt.Sprintf("%s %s %s", lost.Fate, lost.Kind, filePattern(lost.Path)))
		}
	}
	slices.Sort(events)
	return fmt.Sprintln(f.Guarantee, f.Symptom, f.finding.errorPattern(), f.Fault, f.plan.reboots, f.OnlyPOSIX, known, slices.Compact(events))
}

// examples keeps the plainest failure of each signature, with its requests and disks.
type examples struct {
	mu          sync.Mutex
	bySignature map[string]Failure
}

// take looks at the failures of a case, and frees their requests and disks.
func (e *examples) take(failures []Failure, o Options) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range failures {
		f := &failures[i]
		if !slices.Contains(o.Waive, f.Guarantee) {
			f.signature = signatureOf(*f, !o.isNew(*f))
			if best, found := e.bySignature[f.signature]; !found || plainer(*f, best) < 0 {
				e.bySignature[f.signature] = *f
			}
		}
		f.story, f.transcript = nil, nil
	}
}

// A group holds the explained examples that have one cause, the plainest first.
type group []explained

type explained struct {
	Failure
	cause cause
	known bool
}

func (e explained) sameCause(other explained) bool {
	return e.known == other.known && slices.ContainsFunc(e.cause.keys, func(key string) bool { return slices.Contains(other.cause.keys, key) })
}

func (e explained) sameSymptom(other explained) bool {
	return e.known == other.known && e.Guarantee == other.Guarantee && e.Symptom == other.Symptom && e.finding.errorPattern() == other.finding.errorPattern()
}

// kinds finds the cause of each example, and groups the failures by it.
func (e *examples) kinds(failures []Failure, o Options, x *repeater) []Kind {
	var groups []group
	var racy []explained
	byCase := func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Case, b.Case), cmp.Compare(a.signature, b.signature))
	}
	for _, f := range slices.SortedFunc(maps.Values(e.bySignature), byCase) {
		x.turnTo(f)
		example := explained{known: !o.isNew(f)}
		example.Failure, example.cause = x.explain(f)
		if example.cause.racy {
			racy = append(racy, example)
		} else {
			groups = withExample(groups, example)
		}
	}
	for _, example := range racy {
		groups = withRacyExample(groups, example)
	}

	kinds := []Kind{}
	for _, g := range groups {
		slices.SortStableFunc(g, betterExplained)
		if first := &g[0]; first.plan.armed && !first.known {
			x.turnTo(first.Failure)
			if shorter := x.shrink(first.Failure); len(shorter.plan.omits) > 0 {
				first.Failure = x.minimize(shorter)
			}
		}
		kinds = append(kinds, g.kind(failures))
	}
	slices.SortStableFunc(kinds, func(a, b Kind) int { return plainer(a.Shortest, b.Shortest) })
	return kinds
}

// withExample merges an example with all groups that have its cause.
func withExample(groups []group, example explained) []group {
	merged, others := group{example}, []group(nil)
	for _, g := range groups {
		if slices.ContainsFunc(g, example.sameCause) {
			merged = append(g, merged...)
		} else {
			others = append(others, g)
		}
	}
	return append(others, merged)
}

// withRacyExample adds an example without a cause to the group that has its symptom, if exactly one does.
func withRacyExample(groups []group, example explained) []group {
	hasSymptom := func(g group) bool { return slices.ContainsFunc(g, example.sameSymptom) }
	i := slices.IndexFunc(groups, hasSymptom)
	if i < 0 || slices.ContainsFunc(groups[i+1:], hasSymptom) {
		return withExample(groups, example)
	}
	groups[i] = append(groups[i], example)
	return groups
}

// betterExplained is like plainer, but orders the racy examples last.
func betterExplained(a, b explained) int {
	switch {
	case a.cause.racy == b.cause.racy:
		return plainer(a.Failure, b.Failure)
	case a.cause.racy:
		return 1
	}
	return -1
}

// kind sums up those of the failures that belong to the group.
func (g group) kind(failures []Failure) Kind {
	k := Kind{Cause: g[0].cause.text, Shortest: g[0].Failure, Known: g[0].known, Faults: []string{g[0].Fault}}
	violationOf := map[string]int{} // by signature
	for _, e := range g {
		i := slices.IndexFunc(k.Violations, func(v Violation) bool {
			return v.Shortest.Guarantee == e.Guarantee && v.Shortest.Symptom == e.Symptom
		})
		if i < 0 {
			i = len(k.Violations)
			k.Violations = append(k.Violations, Violation{Shortest: e.Failure})
		}
		violationOf[e.signature] = i
	}
	violationsIn := map[string][]int{} // by case
	for _, f := range failures {
		i, belongs := violationOf[f.signature]
		if !belongs {
			continue
		}
		if !slices.Contains(violationsIn[f.Case], i) {
			violationsIn[f.Case] = append(violationsIn[f.Case], i)
			k.Violations[i].Cases++
		}
		if !slices.Contains(k.Faults, f.Fault) {
			k.Faults = append(k.Faults, f.Fault)
		}
		if first, _, _ := strings.Cut(f.Call, nextCall); first != "" && !slices.Contains(k.Calls, first) {
			k.Calls = append(k.Calls, first)
		}
	}
	k.Cases = len(violationsIn)
	return k
}
