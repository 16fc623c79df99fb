package explain

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/play"
)

// Kind groups the failures that have the same cause. Known failures form kinds of their own, by their symptoms.
type Kind struct {
	// Cause is empty if the failures need no particular call. They then have the same symptom.
	Cause string `json:"cause,omitempty"`
	// OtherCauses holds what the driver has found for other failures of the kind, which the same fix removes, or
	// after which a recovery fails with the same error.
	OtherCauses []string     `json:"other_causes,omitempty"`
	Shortest    play.Failure `json:"shortest"`
	Cases       int          `json:"cases"`
	Faults      []string     `json:"faults"`
	Calls       []string     `json:"calls,omitempty"` // those at which the first fault causes it
	Known       bool         `json:"known"`
	// Violations has one element for each guarantee and symptom. The first is that of Shortest.
	Violations []Violation `json:"violations"`
	// Saved is the directory to which Save has written Shortest.
	Saved string `json:"saved,omitempty"`
	// Disks is the private directory that has the log's files of that failure.
	Disks string `json:"disks,omitempty"`
}

// Violation groups the failures of a Kind that have the same guarantee and symptom.
type Violation struct {
	Shortest play.Failure `json:"shortest"`
	Cases    int          `json:"cases"`
}

// A group holds the explained examples that have one cause, the plainest first.
type group []explained

type explained struct {
	play.Failure
	cause cause
}

// sameCause tells the logs that open at a later attempt apart by their errors. The threads of such a log can leave
// several files for it to trip over at one crash.
func (e explained) sameCause(other explained) bool {
	if e.Finding.Reopening == play.OpensIntact || other.Finding.Reopening == play.OpensIntact {
		return e.sameError(other)
	}
	return e.Known == other.Known && slices.ContainsFunc(e.cause.keys, func(key string) bool { return slices.Contains(other.cause.keys, key) })
}

func (e explained) sameSymptom(other explained) bool {
	return e.Known == other.Known && e.Guarantee == other.Guarantee && e.Symptom == other.Symptom && e.Finding.ErrorPattern() == other.Finding.ErrorPattern()
}

func (e explained) sameError(other explained) bool {
	return e.Known == other.Known && e.Finding.Reopening == other.Finding.Reopening && e.Finding.ErrorPattern() == other.Finding.ErrorPattern()
}

// readsLike reports whether the report of other has the symptom and the cause of e.
func (e explained) readsLike(other explained) bool {
	return !other.Known && e.Symptom == other.Symptom && (e.cause.text == "" || e.cause.text == other.cause.text)
}

// kinds groups the failures by the causes of their examples.
func (e *Explainer) kinds(ctx context.Context, x *repeater, failures []play.Failure) []Kind {
	occurs := map[string]bool{}
	for _, f := range failures {
		occurs[f.Signature] = true
	}
	var groups []group
	var racy []explained
	for _, signature := range slices.Sorted(maps.Keys(occurs)) {
		if example := e.bySignature[signature].explained; example.cause.racy {
			racy = append(racy, example)
		} else {
			groups = withExample(groups, example)
		}
	}
	// A printed example may have given way to an earlier one of its signature, or to the same failure without a tear.
	for _, example := range e.printed {
		if !slices.ContainsFunc(slices.Concat(slices.Concat(groups...), racy), example.readsLike) {
			groups = withExample(groups, example)
			failures = append(slices.Clip(failures), example.Failure)
		}
	}
	for _, g := range groups {
		slices.SortStableFunc(g, betterExplained)
	}
	slices.SortStableFunc(groups, func(a, b group) int { return betterExplained(a[0], b[0]) })
	groups = x.mergeByRepair(ctx, groups)
	for _, example := range racy {
		groups = withRacyExample(groups, example)
	}
	groups = mergeByError(groups)

	kinds := []Kind{}
	for _, g := range groups {
		if !g[0].Known {
			g = e.withShortestFirst(ctx, x, g)
		}
		kinds = append(kinds, g.kind(failures))
	}
	slices.SortStableFunc(kinds, func(a, b Kind) int {
		return cmp.Or(cmp.Compare(a.precedence(), b.precedence()), play.Plainer(a.Shortest, b.Shortest))
	})
	return kinds
}

// precedence orders the kinds in a report.
func (k Kind) precedence() int {
	staysClosed := func(v Violation) bool {
		return v.Shortest.Finding.Reopening == play.StaysClosed && v.Shortest.Assumption == "" && !v.Shortest.OnlyPOSIX
	}
	switch {
	case k.Shortest.Fault == play.NoFault:
		return 0
	case slices.ContainsFunc(k.Violations, staysClosed):
		return 1
	case slices.ContainsFunc(k.Violations, func(v Violation) bool { return v.Shortest.Finding.Reopening != play.OpensIntact }):
		return 2
	}
	return 3
}

// mergeByError merges the groups in which only recoveries fail, and with the same error.
func mergeByError(groups []group) (merged []group) {
	onlyRecoveries := func(g group) bool {
		return !slices.ContainsFunc(g, func(e explained) bool { return e.Finding.Reopening == play.NotReopened })
	}
	for _, g := range groups {
		shares := func(other group) bool {
			return onlyRecoveries(g) && onlyRecoveries(other) &&
				slices.ContainsFunc(g, func(e explained) bool { return slices.ContainsFunc(other, e.sameError) })
		}
		for i := slices.IndexFunc(merged, shares); i >= 0; i = slices.IndexFunc(merged, shares) {
			g = slices.Concat(merged[i], g)
			merged = slices.Delete(merged, i, i+1)
		}
		merged = append(merged, g)
	}
	return merged
}

// withShortestFirst puts the group's plainest failure first, if that has the same cause as the first example, and shrinks it.
func (e *Explainer) withShortestFirst(ctx context.Context, x *repeater, g group) group {
	first := g[0]
	if plainest := e.bySignature[first.Signature].plainest; play.Plainer(plainest, first.Failure) < 0 {
		if better := x.explained(ctx, plainest); better.sameCause(first) && play.Plainer(better.Failure, first.Failure) < 0 && x.Err() == nil {
			first.Failure = better.Failure
		}
	}
	if first.Plan.Armed {
		x.TurnTo(ctx, first.Failure)
		if shorter := x.shrink(first.Failure); len(shorter.Plan.Omits) > 0 {
			first.Failure = x.minimize(shorter)
		}
	}
	g[0] = first
	return g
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

// betterExplained is like play.Plainer, but orders the harmless examples and the racy ones last.
func betterExplained(a, b explained) int {
	rank := func(e explained) int {
		switch {
		case e.cause.racy:
			return 2
		case e.Finding.Reopening == play.OpensIntact:
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), play.Plainer(a.Failure, b.Failure))
}

// kind sums up those of the failures that belong to the group.
func (g group) kind(failures []play.Failure) Kind {
	k := Kind{Cause: g[0].cause.text, Shortest: g[0].Failure, Known: g[0].Known, Faults: []string{g[0].Fault}}
	violationOf := map[string]int{} // by signature
	for _, e := range g {
		if text := e.cause.text; text != "" && text != k.Cause && !slices.Contains(k.OtherCauses, text) {
			k.OtherCauses = append(k.OtherCauses, text)
		}
		i := slices.IndexFunc(k.Violations, func(v Violation) bool {
			return v.Shortest.Guarantee == e.Guarantee && v.Shortest.Symptom == e.Symptom
		})
		if i < 0 {
			i = len(k.Violations)
			k.Violations = append(k.Violations, Violation{Shortest: e.Failure})
		}
		violationOf[e.Signature] = i
	}
	violationsIn := map[string][]int{} // by case
	for _, f := range failures {
		i, belongs := violationOf[f.Signature]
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
		if f.Call != "" && !slices.Contains(k.Calls, f.Calls[0]) {
			k.Calls = append(k.Calls, f.Calls[0])
		}
	}
	k.Cases = len(violationsIn)
	return k
}

// Violates reports whether a failure of this kind counts in the row of a guarantee.
func (k Kind) Violates(g vectors.Guarantee) bool {
	return slices.ContainsFunc(k.Violations, func(v Violation) bool { return v.Shortest.Violates(g) })
}
