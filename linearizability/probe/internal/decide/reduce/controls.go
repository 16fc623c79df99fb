package reduce

import (
	"context"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
)

// A control is replayed minRuns times before it counts as passing or as undecided, or up to maxRuns times if its
// cause depends on timing.
const minRuns, maxRuns = 2, 6

// control is a script that is replayed to test a cause.
type control struct {
	script *script.Script
	runs   int
	// passed is set once a run has passed, and skipped once one has shown no violation, but left out a step.
	passed, skipped bool
	// failed is the latest run that has failed, or nil.
	failed *baseline.Compared
}

// Answer is the result of a question about a cause.
type Answer int

const (
	No Answer = iota
	// Pending means that a control has yet to run.
	Pending
	Yes
)

// Controls answers from the replays so far, and notes those that are missing.
type Controls struct {
	r   *Reducer
	due []*control
}

// WithControls calls ask until none of its answers is Pending, or ctx ends. Between the calls it plays the missing
// controls together. The calls of one Reducer do not overlap.
func (r *Reducer) WithControls(ctx context.Context, ask func(*Controls)) {
	for {
		c := &Controls{r: r}
		r.mu.Lock()
		ask(c)
		r.mu.Unlock()
		if len(c.due) == 0 || ctx.Err() != nil {
			return
		}
		var scripts []*script.Script
		for _, due := range c.due {
			scripts = append(scripts, due.script)
		}
		runs := r.Screen(ctx, r.Play(ctx, play.Conditions{}, scripts...))
		r.mu.Lock()
		for i := 0; i < len(runs) && ctx.Err() == nil; i++ {
			c.due[i].take(runs[i])
		}
		r.mu.Unlock()
	}
}

func (c *control) take(run *baseline.Compared) {
	c.runs++
	switch {
	case run.Result.Verdict == verdict.Pass:
		c.passed = true
	case run.Result.Verdict != verdict.Fail:
		c.skipped = c.skipped || run.SkippedStep()
	case run.Status != outcome.Old:
		c.failed = run
	case run.SameEnding || run.ViolationsExplainEnding():
		c.passed = true
	}
}

// FailsWithOnly says whether a failure's script does its harm with only the steps of a cause that it contains.
func (c *Controls) FailsWithOnly(f, cause *triage.Failure) (a Answer) {
	var open []*control
	for _, reduced := range f.Reduced(cause) {
		switch control := c.find(reduced); {
		case control.failed != nil && triage.Shows(control.failed.Classes(), f.Classes[0]):
			return Yes
		case control.runs < min(max(cause.Attempts, minRuns), maxRuns):
			open = append(open, control)
		}
	}
	for _, control := range open {
		a = c.await(control)
	}
	return a
}

// RunsWithout says whether a suspect's script runs to its end without a cause, and returns that replay if it has failed.
//
// Without the cause a poll may miss a message that a later step acknowledges, so a second control has larger
// polls. The transcript of a workload seldom repeats exactly, so it may skip steps.
func (c *Controls) RunsWithout(s *Suspect, cause *triage.Failure) (Answer, *baseline.Compared) {
	whole := *s.Failure // with the steps after the violation too
	if whole.Script = s.Run.Script; whole.Script == nil {
		whole.Script, _ = Transcript(s.Run, check.Violation{})
	}
	rest := whole.Without(cause)
	if rest == nil {
		return Yes, nil
	}
	for _, steps := range []*script.Script{rest, rest.WithWholePolls()} {
		switch control := c.find(steps); {
		case control.failed != nil || control.passed || control.skipped && c.r.Workloads:
			return Yes, control.failed
		case control.runs < minRuns:
			return c.await(control), nil
		}
	}
	return No, nil
}

func (c *Controls) find(s *script.Script) *control {
	s = s.Renamed()
	key := s.Key()
	if c.r.controls[key] == nil {
		c.r.controls[key] = &control{script: s}
	}
	return c.r.controls[key]
}

func (c *Controls) await(due *control) Answer {
	if !slices.Contains(c.due, due) {
		c.due = append(c.due, due)
	}
	return Pending
}
