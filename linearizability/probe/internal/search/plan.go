package search

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/crashstate"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// IdleTime is the pause of a generated script, in which a broker's background work can run.
var IdleTime = time.Second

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
	lead := run.New(c)
	if err := result.Claim(lead.Out, false); err != nil {
		return err
	}
	var nodes *run.Deployment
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
	o := exhaustive.Options{Target: root.Target, Nodes: root.Nodes, Steps: e.Steps, Idle: IdleTime, Shard: exhaustive.Shard{Number: e.Shard, Count: e.Shards}}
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
	o.CheapBatches = root.Nodes == 1 && !root.Adapter.SlowStart
	_, o.Elects = adapter.AsElecting(lead.Topic.Broker)
	e.summary.Version, e.replays.Sharing = profile.Version, run.SharingOf(profile)
	if o.Topics = e.batchTopics(profile); root.External() && !profile.ManyTopics {
		root.Say("the adapter does not declare many_topics, so each script needs a process and a broker of its own, which is about ten times slower (docs/adapters.md)")
	}
	e.replays.Topics, e.replays.Sharing.Pooled = o.Topics, e.replays.Sharing.Pooled && o.Topics > 1
	e.plan = exhaustive.New(o)
	if e.cases = e.plan; e.atCalls() {
		e.calls = crashstate.NewPlan(e.plan)
		e.cases = e.calls
	}
	if profile.RefusesPurges || len(e.cases.Scopes()) == 0 {
		return run.Usage(errors.New("--exhaustive has no scripts for a topic that takes no purge"))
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
	try := func(keep bool) *sharedRun {
		b := &sharedRun{cases: []*exhaustive.Case{{Script: e.trialScript()}}}
		shared := e.replays.NewBatch(b.scripts())
		shared.KeepsProcesses = keep
		e.replays.Play(ctx, shared)
		b.probes = shared.Probes
		return b
	}
	first := try(true)
	r := first.probes[0].Result
	if sharing.KeepsProcesses = r.Verdict == verdict.Pass && r.Failed+r.Unknown == 0; r.Verdict != verdict.Fail {
		return
	}
	for range adapterTrials {
		if try(false).probes[0].Result.Verdict != verdict.Pass || try(true).probes[0].Result.Reason != r.Reason {
			e.explain(ctx, first)
			e.collect(first)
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

// emptyScript returns a script without requests for a topic with the given settings. It has the
// probe's faults if faults is set.
func (e *exploring) emptyScript(settings map[string]string, faults bool) *script.Script {
	p := e.root
	s := &script.Script{Target: p.Target, Nodes: p.Nodes, Settings: settings, Without: p.Without, Attempts: 1}
	for _, verb := range p.Faults {
		if faults {
			s.Steps = append(s.Steps, script.Step{Verb: verb})
		}
	}
	return s
}

// inspectShapes sets the topics of o other than the default.
func (e *exploring) inspectShapes(ctx context.Context, o *exhaustive.Options, lead *run.Probe, nodes *run.Deployment) (err error) {
	search := lead.Adapter.Search
	if lead.Nodes == 1 {
		search.Shapes = slices.Concat(search.Shapes, search.OneNodeShapes)
	}
	if o.Shapes, err = e.inspectTopics(ctx, lead, nodes, &o.Default, nil, search.Shapes); err != nil {
		return err
	}
	own, err := e.inspectTopics(ctx, lead, nodes, &o.Default, nil, []adapter.Settings{search.Lifecycle})
	if o.Lifecycle, o.LifecycleShapes = o.Default, o.Shapes; err != nil || len(own) == 0 {
		return err
	}
	o.Lifecycle = own[0]
	o.LifecycleShapes, err = e.inspectTopics(ctx, lead, nodes, &o.Lifecycle, search.Lifecycle, search.Shapes)
	return err
}

// inspectTopics returns a topic for each shape that differs from a plain topic. A shape overrides the base
// settings, and the user's settings override both. A shape runs without faults if it contradicts them, and
// not at all if it contradicts other options.
func (e *exploring) inspectTopics(
	ctx context.Context, lead *run.Probe, nodes *run.Deployment, plain *exhaustive.Topic, base adapter.Settings, shapes []adapter.Settings,
) (topics []exhaustive.Topic, _ error) {
	for _, shape := range shapes {
		settings := map[string]string{}
		for _, layer := range []map[string]string{base, shape, e.Settings, e.root.Settings} {
			maps.Copy(settings, layer)
		}
		p, err := lead.Sibling(e.emptyScript(settings, true))
		faultless := err != nil
		if faultless {
			p, err = lead.Sibling(e.emptyScript(settings, false))
		}
		same := func(t exhaustive.Topic) bool { return maps.Equal(t.Settings, p.Settings) }
		if err != nil || same(*plain) || slices.ContainsFunc(topics, same) {
			continue
		}
		t, err := e.inspectTopic(ctx, p, nodes)
		if err != nil {
			return nil, err
		}
		t.Faultless = faultless
		topics = append(topics, t)
	}
	return topics, nil
}

// inspectTopic creates p's topic to learn its features, and deletes it again.
func (e *exploring) inspectTopic(ctx context.Context, p *run.Probe, nodes *run.Deployment) (t exhaustive.Topic, err error) {
	if err := p.Topic.Open(p.Adapter.Open, nodes, e.root.WarnNow); err != nil {
		return t, err
	}
	if p.Owner = e.root.Output; p.Adapter.SlowStart {
		p.Shared = nodes
	}
	defer p.Topic.Discard(ctx)
	if err = p.Topic.Create(ctx, nodes.Processes()); errors.Is(err, adapter.ErrProtocol) {
		return t, run.Usage(err)
	}
	t.Profile, t.Settings, t.Without, t.Server = p.Topic.Profile, p.Settings, p.Without, p.DeploymentKey()
	if err == nil && p.External() {
		at, acknowledged := p.Topic.TryAppend(ctx) // the scripts will show any error
		t.Positionless = acknowledged && at == nil
	}
	return t, err
}
