package play

import (
	"context"
	"slices"

	"purgelab/traces/vectors"
)

// This file decides which findings of a run are reported, and under which guarantee.

// blameTear looks at a run whose torn write rests on an assumption. A failure violates TornWrites, whatever its symptom.
func (c *caseRunner) blameTear(r *run) {
	if !r.repeats { // such a run has ended before its recovery
		c.tested[vectors.TornWrites] = true
	}
	for i, f := range r.findings {
		if !slices.Contains(c.options.Waive, f.Guarantee) {
			r.findings[i].Blamed = vectors.TornWrites
		}
	}
}

// blameFailedFsync looks at a run whose recovery could read data that a failed fsync had left in the page cache only.
// If the run has failed, it is repeated with a reboot in place of that restart. A failure that then disappears
// violates FailedFsync, whatever its symptom.
func (c *caseRunner) blameFailedFsync(ctx context.Context, r *run, explained []Finding) error {
	c.tested[vectors.FailedFsync] = true
	matters := func(f Finding) bool { return c.matters(f, explained) }
	if !slices.ContainsFunc(r.findings, matters) {
		return nil
	}
	p := r.plan
	p.Reboots = true
	rebooted, err := c.run(ctx, p, nil)
	if err != nil || !slices.Equal(rebooted.calls, r.calls) {
		return err
	}
	for i, f := range r.findings {
		if matters(f) && !slices.ContainsFunc(rebooted.findings, f.SameAs) {
			r.findings[i].Blamed = vectors.FailedFsync
		}
	}
	if rebooted.assumesTear {
		c.blameTear(rebooted)
	}
	c.record(rebooted, slices.Concat(explained, r.findings))
	return nil
}

// matters reports whether a finding is neither waived nor explained by a run with fewer faults.
func (c *caseRunner) matters(f Finding, explained []Finding) bool {
	return !slices.Contains(c.options.Waive, f.Guarantee) && !slices.ContainsFunc(explained, f.SameAs)
}

// record adds the findings of a run to the result, except those that a run with fewer faults has explained.
func (c *caseRunner) record(r *run, explained []Finding) {
	for _, f := range r.findings {
		if slices.ContainsFunc(explained, f.SameAs) {
			continue
		}
		// Most runs of a lazy log need a waiver, and the report shows only the shortest.
		if g := f.reportedAs(); slices.Contains(c.options.Waive, g) &&
			slices.ContainsFunc(c.failures, func(other Failure) bool { return other.Guarantee == g && other.Step <= f.Step }) {
			continue
		}
		failure := r.failure(f)
		if slices.ContainsFunc(c.failures, failure.isMaskedBy) {
			c.tearMasked = true
			continue
		}
		all := len(c.failures)
		c.failures = slices.DeleteFunc(c.failures, func(other Failure) bool { return other.isMaskedBy(failure) })
		c.tearMasked = c.tearMasked || len(c.failures) < all
		onExt4 := func(other Failure) bool { return !other.OnlyPOSIX && other.Finding.SameAs(f) }
		if !c.variant.posix || failure.OnlyPOSIX && !slices.ContainsFunc(c.failures, onExt4) {
			c.failures = append(c.failures, failure)
		}
	}
}

// isMaskedBy reports whether f needs a tear with an assumption, and the log fails in the same way without one.
func (f Failure) isMaskedBy(other Failure) bool {
	return f.Finding.Blamed == vectors.TornWrites && other.Assumption == "" && other.FaultStep == f.FaultStep &&
		other.Finding.SameAs(f.Finding) && other.Finding.ErrorPattern() == f.Finding.ErrorPattern()
}
