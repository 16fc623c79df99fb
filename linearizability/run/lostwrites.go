package run

import (
	"context"
	"errors"
	"slices"

	"purgelab/impl/sim"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/run/lostwrite"
)

// LostWritesFile holds a lostwrite.Report in the directory of a run whose failure needs dropped writes.
const LostWritesFile = "lost-writes.json"

// The search for lost writes repeats a run at most maxRepeats times, and for at most repeatedSteps steps in all. It does
// not begin with fewer than minRepeats.
const (
	minRepeats    = 10
	maxRepeats    = 400
	repeatedSteps = 4_000_000
)

// ErrLongSearch means that FindLostWrites has reached its limit.
var ErrLongSearch = errors.New("the run is too long to search for a lost write; minimize it first")

// FindLostWrites repeats the run that rec describes, to find the dropped writes that its first failure needs. s holds
// the settings of that run. The result is nil if the run has not failed, or if no dropped write was shown to matter.
func FindLostWrites(ctx context.Context, s Settings, rec *Record) (*lostwrite.Report, error) {
	failures := rec.Failures()
	if len(failures) == 0 {
		return nil, nil
	}
	property := failures[0].Property
	first := rec.First(property)
	if err := s.Draw(); err != nil {
		return nil, err
	}
	tune := s.tuning()
	mayDrop := rec.Effects.PowerLosses+rec.Faults[faults.DiskFault]+tune["power-probes"]+tune["rare-probes"]+tune["write-buffer"] > 0
	if first == nil && property != check.Property || !mayDrop {
		return nil, nil
	}
	s.NoTrace = true
	search := lostwrite.Search{At: rec.Millis, Runs: int(min(maxRepeats, repeatedSteps/max(rec.Steps, 1)))}
	if search.Runs < minRepeats {
		return nil, ErrLongSearch
	}
	if first != nil && first.At > 0 {
		search.At, search.Replica = first.At, first.Replica
	}
	var failure error
	// repeat returns nil unless the run has come to its end.
	repeat := func(s Settings, w sim.Witness) *simulation {
		if failure != nil {
			return nil
		}
		m, err := simulateTo(ctx, &s, nil, nil, func(o *sim.Options) { o.Witness = w })
		failure = errors.Join(err, ctx.Err())
		if failure == nil && m.seen.abandoned {
			failure = errors.New("a replica hangs when the run is repeated")
		}
		if failure != nil {
			return nil
		}
		return m
	}
	search.Repeat = func(w sim.Witness) bool {
		m := repeat(s, w)
		return m == nil || m.violates(ctx, property, rec.Causes[property], first)
	}
	if correct := s; s.Defect != "" {
		correct.Defect = ""
		search.Correct = func(w sim.Witness) { repeat(correct, w) }
	}
	report, complete := lostwrite.Find(search)
	switch {
	case failure != nil:
		return nil, failure
	case !complete:
		return nil, ErrLongSearch
	case report != nil:
		report.Property = property
	}
	return report, nil
}

// violates reports whether the simulation has violated a property for the given cause. first is nil unless the
// property is an invariant.
func (m *simulation) violates(ctx context.Context, property, cause string, first *invariant.Violation) bool {
	if first != nil {
		return slices.ContainsFunc(m.watch.Violations(), func(v invariant.Violation) bool { return v.Property == property && v.Cause == first.Cause })
	}
	r := m.evaluate(ctx)
	_, violated := r.Violates(property)
	return violated && r.Causes[property] == cause
}
