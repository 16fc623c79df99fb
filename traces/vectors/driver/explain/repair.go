package explain

import (
	"context"
	"slices"

	"purgelab/traces/vectors/driver/inject"
)

// One missing fsync can show in many ways. This file supplies it, and merges the failures that then disappear.

// mergeByRepair lets each group take in the others whose failures one of its own repairs removes.
func (x *repeater) mergeByRepair(ctx context.Context, groups []group) []group {
	for i := range groups {
		for _, own := range groups[i].firstWithEachRepair() {
			if len(groups) == 1 || !x.removes(ctx, own.cause.repair, own) {
				continue
			}
			remains := func(e explained) bool {
				return e.Known != own.Known || e.cause.needsError || !x.removes(ctx, own.cause.repair, e)
			}
			for k, other := range groups {
				if k != i && len(other) > 0 && !slices.ContainsFunc(other, remains) {
					groups[i], groups[k] = append(groups[i], other...), nil
				}
			}
		}
	}
	return slices.DeleteFunc(groups, func(g group) bool { return len(g) == 0 })
}

// firstWithEachRepair looks only at the examples with the group's main cause. One missing fsync has a repair for each kind
// of request that lacks it.
func (g group) firstWithEachRepair() (first []explained) {
	seen := map[inject.Repair]bool{{}: true}
	for _, e := range g {
		if e.cause.text == g[0].cause.text && !seen[e.cause.repair] {
			seen[e.cause.repair] = true
			first = append(first, e)
		}
	}
	return first
}

// removes reports whether the run of a failure has only waived findings once the repair is made.
func (x *repeater) removes(ctx context.Context, r inject.Repair, e explained) bool {
	if len(e.Lost) == 0 {
		return false
	}
	x.TurnTo(ctx, e.Failure)
	p := e.Plan
	p.Repair = r
	repaired := x.RunOnce(p)
	return repaired != nil && !repaired.FailsBy(e.Step)
}
