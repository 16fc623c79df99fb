package driver

import (
	"cmp"
	"context"
	"slices"
	"sync"
)

// examples explains one failure of each signature as soon as it is found, and announces each new cause.
type examples struct {
	options Options

	mu          sync.Mutex // guards the rest
	bySignature map[string]example
	announced   group
	// printed holds those of announced that Options.Found has got.
	printed group
}

// An example stands for the failures of one signature. Both its failures keep their requests and disks.
type example struct {
	// explained is the first failure by round and by case, whichever adapter has been faster.
	explained explained
	round     int
	plainest  Failure
}

func newExamples(o Options) *examples {
	return &examples{options: o, bySignature: map[string]example{}}
}

// take looks at those failures of a case that it has not seen, and frees their requests and disks.
func (e *examples) take(ctx context.Context, x *repeater, failures []Failure, round int) {
	var fresh []Failure
	for i := range failures {
		f := &failures[i]
		if !f.taken && !slices.Contains(e.options.Waive, f.Guarantee) {
			f.signature = signatureOf(*f, !e.options.isNew(*f))
			fresh = append(fresh, *f)
		}
		f.taken, f.story, f.transcript = true, nil, nil
	}
	slices.SortStableFunc(fresh, plainer)
	for _, f := range fresh {
		if e.isFirst(f, round) {
			e.add(x.explained(ctx, f, !e.options.isNew(f)), f, round)
		}
	}
}

func (s example) precedes(f Failure, round int) bool {
	return cmp.Or(cmp.Compare(s.round, round), cmp.Compare(s.explained.Case, f.Case)) <= 0
}

// isFirst reports whether no earlier failure has the same signature.
func (e *examples) isFirst(f Failure, round int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, found := e.bySignature[f.signature]
	if found && plainer(f, s.plainest) < 0 {
		s.plainest = f
		e.bySignature[f.signature] = s
	}
	return !found || !s.precedes(f, round)
}

// add records the explanation of a failure.
func (e *examples) add(result explained, f Failure, round int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, found := e.bySignature[f.signature]
	if !found || plainer(f, s.plainest) < 0 {
		s.plainest = f
	}
	if !found || !s.precedes(f, round) {
		s.explained, s.round = result, round
	}
	e.bySignature[f.signature] = s

	repeats := slices.ContainsFunc(e.announced, result.sameCause) || result.cause.racy && slices.ContainsFunc(e.announced, result.sameSymptom)
	e.announced = append(e.announced, result)
	if !repeats && !result.known && e.options.Found != nil {
		e.printed = append(e.printed, result)
		e.options.Found(Kind{Cause: result.cause.text, Shortest: result.Failure})
	}
}

// explained finds the cause of a failure. If an error ends those runs, the failure stays as it is, without a cause.
func (x *repeater) explained(ctx context.Context, f Failure, known bool) explained {
	x.turnTo(ctx, f)
	minimal, c := x.explain(f)
	if x.err != nil {
		return explained{f, racyCause(f.finding), known}
	}
	return explained{minimal, c, known}
}
