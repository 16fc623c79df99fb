package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/undecided"
)

// makePlan plans the scripts for the broker of a survey.
func (e *exploring) makePlan(ctx context.Context, s *play.Survey) error {
	root, o := e.root, s.Options
	o.Target, o.Nodes, o.Steps, o.Shard = root.Target, root.Nodes, e.Steps, exhaustive.Shard{Number: e.Shard, Count: e.Shards}
	for _, verb := range root.Faults {
		o.Faults = append(o.Faults, fault.OfStep(verb))
	}
	plan, profile := exhaustive.New(o), &o.Default.Profile
	plan.BeginSmall()
	if e.plan, e.scripts.source = plan, plan; root.Needs(fault.Script) || e.harness != nil {
		e.calls = crashstate.NewPlan(plan)
		e.scripts.source, e.calls.Window = e.calls, e.CallWindow
		if e.calls.Store, e.calls.OnlySkews = root.Store != "", root.OnlySkews(); e.harness != nil {
			e.harness.Configure(e.calls)
		} else if !root.Local() {
			e.calls.Restart = nil
		} else if e.calls.OnlySkews && slices.Contains(o.Faults, fault.HoldCall) {
			e.basis.Obstacle = undecided.NoFUSE.Because("the search raced its requests, but held no call: %v", powerfs.ErrUnavailable)
		}
	}
	e.summary.Version, e.summary.Lacks = profile.Version, s.Lacks
	switch {
	case profile.RefusesPurges && e.calls != nil:
		return play.Usage(errors.New("--exhaustive has no faults at calls for a topic that takes no purge"))
	case len(e.scripts.Scopes()) > 0:
	case profile.RefusesPurges && o.Compaction == nil:
		return errors.New("the server lacks what the scripts of a compacted topic need")
	default:
		return play.Usage(errors.New("--exhaustive has no scripts for a topic that takes no purge"))
	}
	e.summary.Grid, e.basis.OnlyCompacted = newGrid(plan), profile.RefusesPurges
	for _, d := range s.Deviations {
		if d.Waiver != "" {
			e.summary.Assumed = append(e.summary.Assumed, d.Waiver.Flag())
		}
	}
	if root.Nodes > 1 && len(o.Faults) > 0 && !o.Elects {
		e.summary.Lacks = append(e.summary.Lacks, script.Elect+" (the scripts stop the leader instead)")
	}
	if e.basis.Retention = profile.Contract().AllowsRetention(); e.basis.Retention {
		e.out.Warn("the allowance retention lets any message vanish, so a pass shows that purged messages are gone, but not that a purge removed them")
	}
	if root.MaxFreeDelay > 0 {
		measured := root.OneAppend()
		measured.Steps = append(measured.Steps, script.Step{Verb: script.CheckSpace, Delay: root.MaxFreeDelay})
		e.scripts.require("a purge that frees disk space", measured)
	}
	e.scripts.early = len(e.scripts.extra)
	if slices.Contains(o.Faults, fault.Power) || slices.Contains(o.Faults, fault.PowerCall) {
		e.requireDurableCreation()
	}
	if root.Baseline == "" {
		return nil
	}
	return e.inspectBaseline(ctx, profile)
}

// requireDurableCreation adds the scripts in which a power loss can undo the topic's creation.
func (e *exploring) requireDurableCreation() {
	rules := []powerfs.Rule{powerfs.KeepJournaled, powerfs.KeepNone}
	if e.root.HasRealDisk() {
		rules = []powerfs.Rule{powerfs.Unnamed}
	}
	for _, rule := range rules {
		power := script.Step{Verb: fault.Power.Verb, Role: fault.All}
		power.Target.State.Rule = rule
		s := e.root.OneAppend()
		s.Steps = []script.Step{{Verb: script.NoWriteBack}, s.Steps[0], power}
		e.scripts.require(fmt.Sprintf("%q after the topic's creation", power.String()), s)
	}
}

// inspectBaseline learns the baseline's version. A feature that the build under test has lost rules out a pass.
func (e *exploring) inspectBaseline(ctx context.Context, own *adapter.Profile) error {
	old := e.judge.Play(ctx, play.Conditions{Build: play.Baseline}, e.root.OneAppend())[0]
	if old.History == nil {
		return fmt.Errorf("--baseline: %w", cmp.Or(old.Incomplete, errors.New(old.Result.Reason)))
	}
	e.summary.Baseline = old.Result.Version
	for _, f := range old.Topic.Profile.Features {
		if !own.Has(f) {
			e.summary.Lacks = append(e.summary.Lacks, string(f))
			e.basis.Obstacle = undecided.FeatureMissing.Because("the baseline has the feature %s, but this build does not, so no script tests it; --without accepts that", f)
		}
	}
	return nil
}
