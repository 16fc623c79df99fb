package search

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// priority orders the examination of failures. One bug fails many scripts, and examining a failure takes many
// replays, so those that probably show another bug go first. The order excuses no failure; only triage.Compare does.
type priority int

const (
	// newHarm means that no earlier script has done the harm with the same faults and settings.
	newHarm priority = iota
	// newVariant means that none has done it with the same kinds of request, or at the same call or its neighbour.
	newVariant
	repetition
	// slowRepetition is a repetition that needs a broker of its own, slow restarts, or the whole wait for the broker.
	slowRepetition
)

// failureQueue holds failed scripts until they are examined.
type failureQueue struct {
	// slowStart is set if the broker takes many seconds to start.
	slowStart bool
	// waiting is sorted by priority, and then by arrival.
	waiting []*failedScript
	// seen holds the descriptions of the earlier harms, and trials the earlier failures with a fault at a call.
	seen   map[string]bool
	trials []failedTrial
}

type failedTrial struct {
	*exhaustive.Case
	classes []broker.Class
}

func (q *failureQueue) add(f *failedScript) {
	if f.HasCallFault() {
		f.priority = q.rankTrial(f)
	} else if f.priority = q.rankScript(f); f.priority == repetition && q.slowStart {
		f.priority = slowRepetition
	}
	q.waiting = append(q.waiting, f)
	q.sort()
}

// putBack returns failures whose examination has given way to other work.
func (q *failureQueue) putBack(failures []*failedScript) {
	q.waiting = slices.Concat(failures, q.waiting)
	q.sort()
}

func (q *failureQueue) sort() {
	slices.SortStableFunc(q.waiting, func(a, b *failedScript) int { return cmp.Compare(a.priority, b.priority) })
}

// upTo returns the failures whose priority is p or more urgent.
func (q *failureQueue) upTo(p priority) []*failedScript {
	if i := slices.IndexFunc(q.waiting, func(f *failedScript) bool { return f.priority > p }); i >= 0 {
		return q.waiting[:i]
	}
	return q.waiting
}

// take removes the n most urgent failures, and returns them.
func (q *failureQueue) take(n int) []*failedScript {
	taken := slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	return taken
}

// rankScript returns the priority of a script's most urgent harm.
func (q *failureQueue) rankScript(f *failedScript) priority {
	p := slowRepetition
	for _, s := range f.pending {
		if f.Overdue && !q.isNew(s.Classes, s.FaultSteps()) {
			continue
		}
		var verbs []string
		for _, step := range s.Steps {
			if step.IsRequest() && step.Verb != operation.Append {
				verbs = append(verbs, step.Verb)
			}
		}
		settings := slices.Sorted(maps.Keys(s.Settings))
		if p = min(p, repetition); q.isNew(s.Classes, s.FaultSteps(), settings, verbs) {
			p = min(p, newVariant)
		}
		if q.isNew(s.Classes, s.FaultSteps(), settings) {
			p = newHarm
		}
	}
	return p
}

// isNew reports whether this is the first call with these arguments.
func (q *failureQueue) isNew(description ...any) bool {
	if q.seen == nil {
		q.seen = map[string]bool{}
	}
	before := len(q.seen)
	q.seen[fmt.Sprint(description...)] = true
	return len(q.seen) > before
}

func (q *failureQueue) rankTrial(f *failedScript) priority {
	p, classes := newHarm, triage.Classes(f.Violations)
	if slices.Contains(f.Faults(), fault.TraceCalls.Verb) {
		p = slowRepetition
	}
	for _, other := range q.trials {
		switch {
		case !f.SameFault(other.Case) || slices.ContainsFunc(classes, func(c broker.Class) bool { return !triage.Shows(other.classes, c) }):
		case f.Neighbours(other.Case):
			p = slowRepetition
		default:
			p = max(p, newVariant)
		}
	}
	q.trials = append(q.trials, failedTrial{f.Case, classes})
	return p
}
