package teeth

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/verdict"
)

// A seedSearch looks for runs that show a defect. It tries the seeds in order from 1, so
// its result does not depend on parallelism.
type seedSearch struct {
	tooth    Tooth
	lastSeed uint64 // seeds 1 to lastSeed have been run
	// boot and history are the cells of those layers. An empty outcome means that the
	// layer is still searching.
	boot, history Cell
	// failingSeeds had an unexpected violation. The trace layer validates their traces.
	failingSeeds []uint64
	// rejectedSeed is the seed whose trace was rejected, or 0.
	rejectedSeed uint64
	err          error
}

func newSeedSearch(t Tooth, layers []Layer) *seedSearch {
	h := &seedSearch{tooth: t}
	h.boot, h.history = newCell(&t, Boot, layers), newCell(&t, History, layers)
	return h
}

// searching reports whether more seeds must be simulated with this search's defect enabled. That is
// so until both the invariant check and the linearizability check have an outcome.
func (h *seedSearch) searching() bool { return h.boot.Outcome == "" || h.history.Outcome == "" }

// controlSeeds returns the seeds for the control runs, which repeat this search's simulations with
// its defect disabled. They are the first few seeds, and those whose runs exposed the defect.
func (h *seedSearch) controlSeeds() []uint64 {
	var out []uint64
	for seed := uint64(1); seed <= min(h.lastSeed, controlRuns); seed++ {
		out = append(out, seed)
	}
	for _, c := range []Cell{h.boot, h.history} {
		if c.Outcome == Caught {
			out = append(out, uint64(c.Runs))
		}
	}
	return out
}

// caughtAt returns the properties that were violated in the run with the given seed, if that run is
// the one that exposed this search's defect.
func (h *seedSearch) caughtAt(seed uint64) []string {
	var out []string
	for _, c := range []Cell{h.boot, h.history} {
		if c.Outcome == Caught && uint64(c.Runs) == seed {
			out = append(out, c.Property)
		}
	}
	return out
}

// controlFailure checks a control run, which repeats a seed with the defect disabled. It returns why
// the run fails, or "". The run may violate a property only by a documented cause.
// It also must not violate any property that was blamed on the defect; the second argument lists
// those.
func controlFailure(r *run.Result, caught []string) string {
	for _, p := range r.Violated() {
		reason, _ := r.Violates(p)
		switch {
		case slices.Contains(caught, p):
			return "violated without the defect as well: " + reason
		case r.Causes[p] == "":
			return reason
		}
	}
	return ""
}

// runUntil runs further seeds until enough returns true, limit is reached or ctx ends.
func (h *seedSearch) runUntil(ctx context.Context, limit int, enough func() bool) {
	for h.err == nil && !enough() && h.lastSeed < uint64(limit) && ctx.Err() == nil {
		s := h.tooth.settings(h.lastSeed + 1)
		r, err := run.Run(ctx, s)
		if err != nil {
			h.err = err
			return
		}
		if ctx.Err() != nil && r.Verdict != verdict.Fail {
			return // the run was interrupted
		}
		h.lastSeed++
		h.record(r)
	}
}

func (h *seedSearch) record(r *run.Result) {
	property, reason := invariantViolation(r, &h.tooth)
	_, wrong := r.Violates(check.Property)
	if property != "" || wrong && !guarantee.Listed(guarantee.SubjectOf(&r.Settings), check.Property) {
		h.failingSeeds = append(h.failingSeeds, r.Settings.Seed)
	}
	if h.boot.Outcome == "" {
		h.boot.Runs++
		if property != "" {
			h.boot.violated(h.tooth.lists(property), property, reason, r.Settings.Replay())
		}
	}
	if h.history.Outcome != "" {
		return
	}
	h.history.Runs++
	for _, x := range r.Results {
		switch {
		case x.Property != check.Property:
		case x.Verdict == verdict.Fail:
			h.history.violated(true, x.Property, x.Reason, r.Settings.Replay())
		case x.Verdict == verdict.Undecided && !r.Unanswered():
			h.history.Reason = fmt.Sprintf("seed %d: %s", r.Settings.Seed, x.Reason)
		}
	}
}

// invariantViolation returns the first violation in run r that counts as evidence of defect t, other
// than one of linearizability. A violated property counts if t is known to violate it, or if the
// design satisfies it when no defect is enabled.
func invariantViolation(r *run.Result, t *Tooth) (property, reason string) {
	of := guarantee.SubjectOf(&r.Settings)
	counts := func(property string) bool { return t.lists(property) || !guarantee.Listed(of, property) }
	for i := range r.Violations {
		if counts(r.Violations[i].Property) {
			return r.Violations[i].Property, r.Violations[i].String()
		}
	}
	for _, x := range r.Results {
		if x.Verdict == verdict.Fail && x.Property != check.Property && counts(x.Property) {
			return x.Property, x.Reason
		}
	}
	return "", ""
}

// finish ends the search for a seed that exposes the defect. Each check that has no outcome yet
// becomes Missed, or Undecided if the search failed, was interrupted or had an undecided history. The
// argument is the context's error, if any.
func (h *seedSearch) finish(ended error) {
	for _, c := range []*Cell{&h.boot, &h.history} {
		switch {
		case c.Outcome != "":
		case h.err != nil:
			c.Outcome, c.Reason = Undecided, h.err.Error()
		case ended != nil:
			c.Outcome, c.Reason = Undecided, interrupted+ended.Error()
		case c.Reason != "":
			c.Outcome = Undecided // the check of some history was undecided
		default:
			c.Outcome = Missed
		}
	}
}
