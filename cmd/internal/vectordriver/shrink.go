package vectordriver

import (
	"context"
	"errors"
	"slices"

	"purgelab/traces/vectors"
)

// shrink repeats the run of a failure without each step in turn, and describes the shortest run that still fails in
// the same way. It leaves out only what changes no expected value: crashes, snapshots, and ops without an effect.
func shrink(ctx context.Context, c *caseRunner, f *Failure) error {
	p := f.plan
	c.posix = f.posix
	for step := f.Step - 1; step > 0; step-- {
		steps := c.omittable(p, step)
		if len(steps) == 0 || slices.Contains(steps, f.Step) || p.armed && slices.Contains(steps, p.step) {
			continue
		}
		shorter := p
		shorter.omits = slices.Concat(p.omits, steps)
		r, err := c.run(ctx, shorter)
		if _, late := errors.AsType[*TimeoutError](err); late {
			return nil
		} else if err != nil {
			return err
		}
		i := slices.IndexFunc(r.findings, f.finding.sameAs)
		if i < 0 {
			continue
		}
		r.findings[i].fromCache = f.finding.fromCache
		if same := r.failure(r.findings[i]); same.Call == f.Call && same.OnlyPOSIX == f.OnlyPOSIX {
			p, *f = shorter, same
		}
	}
	return nil
}

// omittable returns the steps that can be left out together with one, or nil.
func (c *caseRunner) omittable(p plan, step int) []int {
	switch s := c.Steps[step]; s.Action {
	case vectors.Crash:
		return []int{step, step + 1}
	case vectors.Install, vectors.Send:
		return []int{step}
	case vectors.Apply:
		// An empty log does not show that a purge or a re-creation has had an effect.
		before, after := c.after[step-1].outcomes[0], c.after[step].outcomes[0]
		hidden := s.Ops[0].Kind.Removes() && s.Ops[0].Kind != vectors.DeleteRecords && before.End == 0
		if v := viewOf(before); !hidden && v.sameLog(&after) && before.Bookmark == after.Bookmark && p.detour != skipRetry {
			return []int{step}
		}
	}
	return nil
}
