package reduce

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
)

// SharesReplays reports whether a suspect is shrunk in batches, which other such suspects can join. That is so for a
// script that compacts, unless one quick node can play it. Its replays spend most of their time on starts and faults.
func (r *Reducer) SharesReplays(s *Suspect) bool {
	slow := r.Adapter.SlowStart || s.Nodes > 1
	return slow && !r.Workloads && r.ShrinkTimeout > 0 && s.Compacts() && s.CanShare() && r.Capacity().Scripts > 1 && !baseline.OfEnding(s.Classes[0])
}

// trimTogether trims some suspects, and then confirms all on one new broker. The result is nil for one that does not fail there.
func (r *Reducer) trimTogether(ctx, limited context.Context, each []*shrinking) []*Shrunk {
	var scripts []*script.Script
	for _, k := range each {
		r.Say("a script has failed; replaying its parts: %s", k.suspect.Violation.Reason)
		scripts = append(scripts, k.suspect.Script)
	}
	scripts = script.TrimTogether(limited, scripts, r.hasFixedNodes(), func(ctx context.Context, parts [][]*script.Script) (failed [][]bool) {
		for _, runs := range r.replayEach(ctx, play.Conditions{}, each, parts) {
			var own []bool
			for _, run := range runs {
				own = append(own, run != nil)
			}
			failed = append(failed, own)
		}
		return failed
	})
	finals, shrunk := make([][]*script.Script, len(each)), make([]*Shrunk, len(each))
	for i, s := range scripts {
		finals[i] = []*script.Script{s.Renamed()}
	}
	for i, runs := range r.replayEach(ctx, play.Conditions{Fresh: true}, each, finals) {
		if runs[0] != nil {
			shrunk[i] = each[i].unconfirmed(finals[i][0])
			shrunk[i].add(runs[0])
		}
	}
	return shrunk
}

// replayEach plays some scripts for each suspect, in as few batches as their faults allow. In place of each script it
// returns the run if that shows the suspect's violation, and otherwise nil.
func (r *Reducer) replayEach(ctx context.Context, c play.Conditions, each []*shrinking, scripts [][]*script.Script) [][]*play.Recording {
	screened, runs := r.Screen(ctx, r.Play(ctx, c, slices.Concat(scripts...)...)), make([][]*play.Recording, len(each))
	for i, k := range each {
		runs[i] = make([]*play.Recording, len(scripts[i]))
		for n, run := range screened[:len(scripts[i])] {
			if run.Status == outcome.Open && triage.Shows(run.Classes(), k.class) && (r.Baseline == "" || ctx.Err() == nil) {
				runs[i][n] = run.Recording
			}
		}
		screened = screened[len(scripts[i]):]
	}
	return runs
}
