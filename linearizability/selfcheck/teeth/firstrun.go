package teeth

import (
	"context"

	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// ByRuns reports whether the defect must be caught in simulated runs, by an invariant or by the
// linearizability check.
func (t *Tooth) ByRuns() bool { return t.must(Boot) || t.must(History) }

// Shown returns the first run in which the defect violates one of the properties listed for it, and
// that property. It tries the seeds 1 to runs, and returns nil if none does.
func (t *Tooth) Shown(ctx context.Context, runs int) (*run.Result, string, error) {
	for seed := uint64(1); seed <= uint64(runs) && ctx.Err() == nil; seed++ {
		r, err := run.Run(ctx, t.settings(seed))
		if err != nil || r.Verdict != verdict.Fail {
			if err != nil {
				return nil, "", err
			}
			continue
		}
		if property, _ := invariantViolation(r, t); t.must(Boot) && t.lists(property) {
			return r, property, nil
		}
		if _, failed := r.Violates(check.Property); failed && t.must(History) {
			return r, check.Property, nil
		}
	}
	return nil, "", ctx.Err()
}
