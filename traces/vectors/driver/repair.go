package driver

import (
	"context"
	"slices"

	"purgelab/impl/vfs/powerfs"
)

// One missing fsync can show in many ways. This file supplies it, and merges the failures that then disappear.

// A repair is an fsync that the driver makes for the log. The zero value makes none.
type repair struct {
	request string // the one whose reply it precedes, or beforeOpen
	files   string // see filePattern; a directory is not synced
}

// beforeOpen stands for the start of each recovery.
const beforeOpen = "before open"

// repairAt makes the run's repair, if it belongs to the given request.
func (d *directory) repairAt(request string, disk *powerfs.Disk) error {
	r := d.setup.repair
	if r.request != request {
		return nil
	}
	if err := d.host.WriteBack(); err != nil {
		return err
	}
	return disk.SyncFiles(func(path string) bool { return filePattern(path) == r.files })
}

// mergeByRepair lets each group take in the others whose failures one of its own repairs removes.
func (x *repeater) mergeByRepair(ctx context.Context, groups []group) []group {
	for i := range groups {
		for _, own := range groups[i].firstWithEachRepair() {
			if len(groups) == 1 || !x.removes(ctx, own.cause.repair, own) {
				continue
			}
			remains := func(e explained) bool {
				return e.known != own.known || e.cause.needsError || !x.removes(ctx, own.cause.repair, e)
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
	seen := map[repair]bool{{}: true}
	for _, e := range g {
		if e.cause.text == g[0].cause.text && !seen[e.cause.repair] {
			seen[e.cause.repair] = true
			first = append(first, e)
		}
	}
	return first
}

// removes reports whether the run of a failure has only waived findings once the repair is made.
func (x *repeater) removes(ctx context.Context, r repair, e explained) bool {
	if len(e.Lost) == 0 {
		return false
	}
	x.turnTo(ctx, e.Failure)
	p := e.plan
	p.repair = r
	repaired := x.runOnce(p)
	return repaired != nil && !slices.ContainsFunc(repaired.findings, func(f finding) bool { return f.step <= e.Step && x.matters(f, nil) })
}
