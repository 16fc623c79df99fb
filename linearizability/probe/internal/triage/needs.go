package triage

import (
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
)

// needs lists what a failure needs besides its requests, sorted: its races, a cluster, further topics, its faults and its
// settings. Faults that usually show the same bugs have one name, and so have the limits of a topic.
func (f *Failure) needs() []string {
	names := f.RacingRemovals()
	if f.Nodes > 1 {
		names = append(names, "a cluster")
	}
	if name := f.Case(); name != "" && f.Harm() != adapter.MinorDifference {
		names = append(names, "the case "+name)
	}
	if f.Others != nil {
		names = append(names, "further topics")
	}
	for _, name := range f.Faults() {
		if like := fault.OfStep(name).Resembles; like != nil {
			name = like.Verb
		}
		names = append(names, name)
	}
	for _, name := range f.conditions(f) {
		if f.setting(name, f).Limit {
			name = "a limit"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Description is equal for the failures of one group: their harm, their failing read, and what they need. It
// does not say how a script removes its messages.
func (f *Failure) Description() string {
	return strings.Join(append([]string{string(f.Harm()), f.Read()}, f.needs()...), "; ")
}

// Resembles reports whether a failure that has not been shrunk does the harm of one that has, and has all that
// one needs. If that is a held call, the same removals must race. That excuses nothing.
func (f *Failure) Resembles(shrunk *Failure) bool {
	own := f.needs()
	if shrunk.Find(fault.HoldCall.Verb) != nil && !slices.Equal(f.RacingRemovals(), shrunk.RacingRemovals()) {
		return false
	}
	return f.Harm() == shrunk.Harm() && !slices.ContainsFunc(shrunk.needs(), func(name string) bool { return !slices.Contains(own, name) })
}
