package search

import (
	"cmp"
	"context"
	"errors"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// idleTime is the pause of a generated script, in which a broker's background work can run.
const idleTime = time.Second

// remoteTopics bounds the topics of a batch on a broker that the probe did not start, and on one whose
// adapter program needs a process for each.
const remoteTopics = 48

// adapterTrials is how often a violation must go with a kept process before the adapter program is blamed for it.
const adapterTrials = 3

// makePlan starts the broker, creates a topic of each shape to learn its features, and plans the scripts.
// If the broker does not start, its logs remain in the directory of script 0.
func (e *exploring) makePlan(ctx context.Context) (err error) {
	root := e.root
	c, err := root.ForScript(e.emptyScript(root.Settings, true))
	if err != nil {
		return err
	}
	c.Out, c.Log = ScriptDir(e.Out, 0), root.Log
	lead := live.New(c)
	if err := result.Claim(lead.Out, false); err != nil {
		return err
	}
	var nodes *live.Deployment
	if lead.Local() {
		if nodes, err = e.replays.Acquire(ctx, lead); err != nil {
			return err
		}
		defer func() {
			if e.plan == nil {
				nodes.CopyLogs(lead)
			}
			e.replays.Release(nodes, e.plan != nil && lead.Adapter.SlowStart)
		}()
	}
	o := exhaustive.Options{Target: root.Target, Nodes: root.Nodes, Steps: e.Steps, Idle: cmp.Or(root.Adapter.Search.Idle, idleTime), Shard: exhaustive.Shard{Number: e.Shard, Count: e.Shards}}
	for _, verb := range root.Faults {
		o.Faults = append(o.Faults, fault.OfStep(verb))
	}
	if o.Default, err = e.inspectTopic(ctx, lead, nodes); err != nil {
		return err
	}
	if err := e.inspectShapes(ctx, &o, lead, nodes); err != nil {
		return err
	}
	profile := &o.Default.Profile
	o.SlowStart, o.CheapBatches = root.Adapter.SlowStart, root.Nodes == 1 && !root.Adapter.SlowStart
	_, o.Elects = adapter.AsElecting(lead.Topic.Broker)
	if b, ok := adapter.AsSnapshotting(lead.Topic.Broker); ok {
		o.RestartsForSnapshot = b.Snapshots().ByRestart
	}
	e.summary.Version, e.replays.Sharing = profile.Version, live.SharingOf(profile)
	if o.Topics = e.batchTopics(profile); root.External() && !profile.ManyTopics {
		root.Say("the adapter does not declare many_topics, so each script needs a process and a broker of its own, which is about ten times slower (docs/adapters.md)")
	}
	e.replays.Topics, e.replays.Sharing.Pooled = o.Topics, e.replays.Sharing.Pooled && o.Topics > 1
	e.plan = exhaustive.New(o)
	if e.scripts.source = e.plan; e.atCalls() {
		e.calls = crashstate.NewPlan(e.plan)
		e.scripts.source, e.calls.Window = e.calls, e.CallWindow
	}
	if root.MaxFreeDelay > 0 {
		s := e.trialScript()
		s.Steps = append(s.Steps, script.Step{Verb: script.CheckSpace, Delay: root.MaxFreeDelay})
		e.scripts.require("a purge that frees disk space", s)
	}
	if profile.RefusesPurges || len(e.scripts.Scopes()) == 0 {
		return live.Usage(errors.New("--exhaustive has no scripts for a topic that takes no purge"))
	}
	if e.replays.HasBaseline() {
		e.summary.Baseline, err = e.replays.BaselineVersion(ctx, e.trialScript())
	}
	return errors.Join(err, result.Remove(lead.Out))
}

// trialScript returns a script that any broker passes.
func (e *exploring) trialScript() *script.Script {
	s := e.emptyScript(e.root.Settings, false)
	s.Steps = []script.Step{{Verb: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"m1"}}}}
	return s
}

// tryKeepingProcesses lets the process that creates a topic serve it, if a trivial script passes that way. An adapter
// program may expect its topic to exist when it starts, or exit once it has created the topic.
//
// Such a program fails in the same way each time that its process is kept, and never otherwise. Any other
// violation in these trials is the broker's.
func (e *exploring) tryKeepingProcesses(ctx context.Context) {
	sharing := &e.replays.Sharing
	if !e.root.External() || sharing.Pooled || e.atCalls() || e.root.Nodes > 1 {
		return
	}
	try := func(keep bool) *live.Probe {
		shared := e.replays.NewBatch([]*script.Script{e.trialScript()})
		shared.KeepsProcesses = keep
		e.replays.Play(ctx, shared)
		return shared.Probes[0]
	}
	first := try(true)
	r := first.Result
	if sharing.KeepsProcesses = r.Verdict == verdict.Pass && r.Failed+r.Unknown == 0; r.Verdict != verdict.Fail {
		return
	}
	for range adapterTrials {
		if try(false).Result.Verdict != verdict.Pass || try(true).Result.Reason != r.Reason {
			e.failedTrial = first
			e.scripts.require("one append", first.Script)
			return
		}
	}
	e.root.Warn("the adapter process that has created a topic cannot serve it (%s), so each script starts another", r.Reason)
}

// batchTopics returns the number of topics without consumers in a batch.
func (e *exploring) batchTopics(profile *adapter.Profile) int {
	switch root, search := e.root, &e.root.Adapter.Search; {
	case search.Topics == 0 || root.External() && !profile.ManyTopics:
		return 1
	case !root.Local() || root.External() && !e.replays.Sharing.Pooled:
		return min(search.Topics, remoteTopics)
	case root.Nodes > 1:
		return cmp.Or(search.ClusterTopics, search.Topics)
	default:
		return search.Topics
	}
}
