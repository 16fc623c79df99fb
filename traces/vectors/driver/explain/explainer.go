// Package explain finds the cause of each failure, groups the failures by their causes, and writes the report.
//
// It gets copies of the failures, and repeats their runs with a play.Rerunner, whose runs count in no result. An
// explanation therefore cannot change an outcome.
package explain

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"purgelab/traces/vectors/driver/play"
)

// An Explainer explains one failure of each signature as soon as it is found, and announces each new cause.
type Explainer struct {
	found func(Kind) // may be nil

	mu          sync.Mutex // guards the rest
	bySignature map[string]example
	announced   group
	// printed holds those of announced that found has got.
	printed group
}

// An example stands for the failures of one signature. Both its failures keep their requests and disks.
type example struct {
	// explained is the first failure by round and by case, whichever adapter has been faster.
	explained explained
	round     int
	plainest  play.Failure
}

// New returns an Explainer. Unless found is nil, it gets each new kind of failure at once, with its first example, from any
// goroutine.
func New(found func(Kind)) *Explainer {
	return &Explainer{found: found, bySignature: map[string]example{}}
}

// Observe is the play.Observer of a run.
func (e *Explainer) Observe(ctx context.Context, rerunner *play.Rerunner, fresh []play.Failure, round int) {
	x := &repeater{rerunner}
	for _, f := range fresh {
		if e.isFirst(f, round) {
			e.add(x.explained(ctx, f), f, round)
		}
	}
}

// Report adds the kinds of its failures to the outcome of the run.
func (e *Explainer) Report(ctx context.Context, rerunner *play.Rerunner, outcome play.Outcome) *Report {
	return &Report{Outcome: outcome, Kinds: e.kinds(ctx, &repeater{rerunner}, outcome.Failures)}
}

func (s example) precedes(f play.Failure, round int) bool {
	return cmp.Or(cmp.Compare(s.round, round), cmp.Compare(s.explained.Case, f.Case)) <= 0
}

// isFirst reports whether no earlier failure has the same signature.
func (e *Explainer) isFirst(f play.Failure, round int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, found := e.bySignature[f.Signature]
	if found && play.Plainer(f, s.plainest) < 0 {
		s.plainest = f
		e.bySignature[f.Signature] = s
	}
	return !found || !s.precedes(f, round)
}

// add records the explanation of a failure.
func (e *Explainer) add(result explained, f play.Failure, round int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, found := e.bySignature[f.Signature]
	if !found || play.Plainer(f, s.plainest) < 0 {
		s.plainest = f
	}
	if !found || !s.precedes(f, round) {
		s.explained, s.round = result, round
	}
	e.bySignature[f.Signature] = s

	repeats := slices.ContainsFunc(e.announced, result.sameCause) || result.cause.racy && slices.ContainsFunc(e.announced, result.sameSymptom)
	e.announced = append(e.announced, result)
	if !repeats && !result.Known && e.found != nil {
		e.printed = append(e.printed, result)
		e.found(Kind{Cause: result.cause.text, Shortest: result.Failure})
	}
}

// explained finds the cause of a failure. If an error ends those runs, the failure stays as it is, without a cause.
// A known failure gets no run, and joins the others with its guarantee and its symptom.
func (x *repeater) explained(ctx context.Context, f play.Failure) explained {
	if f.Known {
		return explained{f, cause{keys: []string{f.Entry.Guarantee + "; " + f.Entry.Symptom}}}
	}
	x.TurnTo(ctx, f)
	minimal, c := x.explain(f)
	if x.Err() != nil {
		return explained{f, racyCause(f.Finding)}
	}
	return explained{minimal, c}
}
