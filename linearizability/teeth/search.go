package teeth

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/guarantee"
	"purgelab/linearizability/run"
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

// searching reports whether the invariants or the history checker still have no result for the defect.
func (h *seedSearch) searching() bool { return h.boot.Outcome == "" || h.history.Outcome == "" }

// controlSeeds returns the seeds to repeat without the defect: the first few, and those
// that caught it.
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

// caughtAt returns the properties whose violation caught the defect under a seed.
func (h *seedSearch) caughtAt(seed uint64) []string {
	var out []string
	for _, c := range []Cell{h.boot, h.history} {
		if c.Outcome == Caught && uint64(c.Runs) == seed {
			out = append(out, c.Property)
		}
	}
	return out
}

// controlFailure checks a run that was repeated with its defect disabled, and returns why it fails,
// or "". The run fails if it has a violation that is not expected of its design, or if it violates a
// property in caught, which lists the violations that were blamed on the defect.
func controlFailure(r *run.Result, caught []string) string {
	of := guarantee.SubjectOf(&r.Settings)
	for _, p := range r.Violated() {
		reason, _ := r.Violates(p)
		switch {
		case slices.Contains(caught, p):
			return "violated without the defect as well: " + reason
		case !guarantee.Listed(of, p):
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
		case x.Verdict == verdict.Undecided:
			h.history.Reason = fmt.Sprintf("seed %d: %s", r.Settings.Seed, x.Reason)
		}
	}
}

// invariantViolation returns the first property other than linearizability that run r violated, and
// the reason. It skips properties that the design is expected to violate even without a defect,
// unless defect t is known to violate them too.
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

// finish sets the outcome for the checking methods that have not caught the defect yet. ended is
// the context's error, if any.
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
