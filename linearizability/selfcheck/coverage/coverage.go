// Package coverage shows that the traces and the models exercise the specification. It
// holds a fixed set of simulated runs whose traces must together contain every action and
// situation that a trace can contain (see traces.Cover), counts the actions that TLC takes
// in the smoke-tier models, and renders both as a Markdown page.
package coverage

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/traces"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// fixedRuns are the settings and seeds of the simulated runs on which coverage of the specification is
// measured. Together their traces contain every TLA+ action that a trace can show, and every scenario
// that the coverage check requires, such as a crash between two purge steps. After a change to the
// simulator, a seed may no longer produce its scenario; TestCoverageGate then names what is missing.
var fixedRuns = []struct {
	run.Settings
	seeds []uint64
}{
	{run.Settings{Design: "ordered", Faults: "all", Ops: 100}, []uint64{1, 5, 6, 35, 36, 45}},
	{run.Settings{Design: "ordered", Faults: "all", Ops: 100, Replicas: 1}, []uint64{1, 14}},
	{run.Settings{Design: "ordered", Faults: "power-all", Ops: 80, Messages: "replicated", Bookmarks: "replicated"}, []uint64{1, 2, 3, 6}},
	{run.Settings{Design: "ordered", Faults: "all", Ops: 60, Messages: "replicated"}, []uint64{1}},
	{run.Settings{Design: "ordered", Faults: "dirsync-failure", Ops: 60}, []uint64{28}},
	{run.Settings{Design: "ordered", Ops: 400, CompactOps: 5, Plan: purgeHindered}, []uint64{1, 5}},
	{run.Settings{Design: "ordered", Variant: "in-place", Faults: "second-crash", Ops: 60}, []uint64{1}},
	{run.Settings{Design: "advance", Faults: "all", Ops: 100}, []uint64{1, 2, 3, 35}},
	{run.Settings{Design: "ordered", Faults: "all", Ops: 100, CompactOps: 5}, []uint64{1, 10, 12, 22}},
	{run.Settings{Design: "ordered", Faults: "all", Ops: 60, CompactOps: 6}, []uint64{8, 51, 73}},
	{run.Settings{Design: "advance", Faults: "all", Ops: 100, CompactOps: 5}, []uint64{1, 10, 22, 23, 98}},
	{run.Settings{Design: "advance", Faults: "all", Ops: 60, Bookmarks: "replicated"}, []uint64{1}},
	{run.Settings{Design: "advance", Faults: "power-all", Ops: 80, Messages: "replicated", Bookmarks: "replicated"}, []uint64{1, 2, 3, 4, 5, 6}},
	{run.Settings{Design: "reset-record", Faults: "all", Ops: 100}, []uint64{1, 25}},
	{run.Settings{Design: "reset-record", Faults: "all", Ops: 150}, []uint64{2}},
	{run.Settings{Design: "reset-record", Faults: "cleanup", Ops: 100, Partitions: 2}, []uint64{1, 2, 18, 19, 36}},
	{run.Settings{Design: "reset-record", Faults: "cleanup", Ops: 100, Variant: "retry-sync"}, []uint64{1, 2, 3}},
	{run.Settings{Design: "reset-record", Faults: "power-all", Ops: 80, Messages: "replicated", Bookmarks: "replicated"}, []uint64{1, 2}},
	{run.Settings{Design: "reset-record", Faults: "power-all", Ops: 80, Messages: "replicated", Bookmarks: "replicated", Variant: "keep-floor"}, []uint64{17}},
	{run.Settings{Design: "reset-record", Faults: "all", Ops: 60, Messages: "replicated"}, []uint64{1}},
	{run.Settings{Design: "reset-record", Ops: 100, Plan: leaderCutOff}, []uint64{1}},
	{run.Settings{Design: "reset-record", Faults: "all", Ops: 60, CompactOps: 6}, []uint64{4, 8}},
	{run.Settings{Design: "reset-record", Faults: "all", Ops: 100, Replicas: 5, CompactOps: 5}, []uint64{228}},
}

// leaderCutOff is a fault plan that makes a leader refuse waiting requests. First, a disk fault
// keeps a purge from deleting its bookmark files, so requests wait for the purge to finish. Then the
// leader is cut off from the network.
var leaderCutOff = &faults.Plan{Faults: []faults.Fault{
	{At: 300, For: 3000, Kind: faults.DiskFault, Replicas: []int{1, 2, 3}, Rule: "fail-before label=purge.bookmark.unlink times=0"},
	{At: 700, For: 1500, Kind: faults.Partition, Replicas: []int{3}},
}}

// purgeHindered stalls a follower in the middle of a purge and then partitions it, so that
// a snapshot replaces the unfinished purge.
var purgeHindered = &faults.Plan{Faults: []faults.Fault{
	{At: 300, For: 12000, Kind: faults.DiskFault, Replicas: []int{3}, Rule: "fail-before label=purge.switch times=0"},
	{At: 480, For: 6000, Kind: faults.Partition, Replicas: []int{3}},
}}

// Traces executes the fixed set of simulated runs on which coverage of the specification's actions is
// measured, and returns their traces.
func Traces(ctx context.Context) ([]*traces.Trace, error) {
	var list []*traces.Trace
	for _, c := range fixedRuns {
		for _, seed := range c.seeds {
			s := c.Settings
			s.Seed = seed
			r, err := run.Run(ctx, s)
			if ctx.Err() != nil {
				return nil, fmt.Errorf("interrupted after %d of the fixed runs", len(list))
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.Replay(), err)
			}
			var b bytes.Buffer
			if err := r.WriteTrace(&b); err != nil {
				return nil, err
			}
			t, err := traces.Read(&b, r.Settings.Replay())
			if err != nil {
				return nil, err
			}
			list = append(list, t)
		}
	}
	return list, nil
}

// Models runs TLC on each quick model (tier "smoke") that is expected to pass, and counts how often
// it takes each action of the specification. The counts are cached under tlc.CacheDir until a model's
// sources change.
func Models(ctx context.Context, tool tlc.Tool, specDir string, progress func(done, all int)) ([]models.Took, error) {
	list, err := models.Load(specDir)
	if err != nil {
		return nil, err
	}
	if list, err = models.Select(list, "smoke", nil); err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(m models.Model) bool { return m.Expect != models.ExpectPass || m.Samples() })
	cache, err := tlc.CacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "coverage")
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	done := 0
	return models.Count(ctx, tool, list, cache, models.Options{Dir: specDir}, func() {
		done++
		progress(done, len(list))
	})
}
