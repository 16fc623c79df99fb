package live

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
)

// inspectShapes sets the topics of o other than the default.
func (pl *Player) inspectShapes(ctx context.Context, o *play.Survey, lead *Probe, nodes *Deployment) (err error) {
	search := lead.Adapter.Search
	if lead.Nodes == 1 {
		search.Shapes = slices.Concat(search.Shapes, search.OneNodeShapes)
	}
	if err := pl.surveyProtocol(ctx, o, &search, lead.Topic.Broker); err != nil {
		return errors.Join(err, exited(ctx, nodes))
	}
	if err := pl.inspectCompaction(ctx, o, lead, nodes, search.Compaction); err != nil || o.Default.Profile.RefusesPurges {
		return err
	}
	if o.Shapes, err = pl.inspectTopics(ctx, lead, nodes, &o.Default, nil, search.Shapes); err != nil {
		return err
	}
	if !pl.root.Needs(fault.Script) {
		o.WildcardShapes, err = pl.inspectTopics(ctx, lead, nodes, &o.Default, nil, search.WildcardShapes)
	} else if lead.Nodes == 1 {
		o.RaceShapes, err = pl.inspectTopics(ctx, lead, nodes, &o.Default, nil, search.RaceShapes)
	}
	if err != nil {
		return err
	}
	own, err := pl.inspectTopics(ctx, lead, nodes, &o.Default, nil, []adapter.Settings{search.Lifecycle})
	if o.Lifecycle, o.LifecycleShapes = o.Default, o.Shapes; err != nil || len(own) == 0 {
		return err
	}
	o.Lifecycle = own[0]
	o.LifecycleShapes, err = pl.inspectTopics(ctx, lead, nodes, &o.Lifecycle, search.Lifecycle, search.Shapes)
	return err
}

// surveyProtocol asks a broker what it supports, plans its protocol cases, and removes the shapes that it lacks. With a
// baseline, each missing feature gets a case that fails, and so is a regression unless the baseline lacks it too.
func (pl *Player) surveyProtocol(ctx context.Context, o *play.Survey, search *adapter.Search, b adapter.Broker) error {
	conforming, ok := b.(adapter.Conforming)
	if !ok || slices.Contains(pl.root.Without, adapter.ProtocolCases) {
		return nil
	}
	survey, err := conforming.Survey(ctx, pl.lacking)
	if err != nil {
		return fmt.Errorf("could not find out what the broker supports (--without %s skips that): %w", adapter.ProtocolCases, err)
	}
	if o.Cases, o.Lacks, o.Deviations = survey.Cases, survey.Lacks, survey.Deviations; pl.root.Baseline != "" {
		o.Cases = append(o.Cases, survey.Demands...)
	}
	if search.Shapes = slices.DeleteFunc(slices.Clone(search.Shapes), survey.Refuses); survey.Refuses(search.Lifecycle) {
		search.Lifecycle = nil
	}
	if survey.Refuses(search.Compaction) {
		search.Compaction = nil
	}
	return nil
}

// exited returns an error for each node that has exited by itself.
func exited(ctx context.Context, nodes *Deployment) error {
	if nodes == nil {
		return nil
	}
	nodes.AwaitExits(ctx.Done())
	return errors.Join(nodes.Exited()...)
}

// inspectTopics returns a topic for each shape that differs from a plain topic. A shape overrides the base
// settings, and the user's settings override both. A shape runs without faults if it contradicts them, and
// not at all if it contradicts other options.
func (pl *Player) inspectTopics(
	ctx context.Context, lead *Probe, nodes *Deployment, plain *exhaustive.Topic, base adapter.Settings, shapes []adapter.Settings,
) (topics []exhaustive.Topic, _ error) {
	for _, shape := range shapes {
		settings := map[string]string{}
		for _, layer := range []map[string]string{base, shape, pl.root.Chosen, pl.root.Settings} {
			maps.Copy(settings, layer)
		}
		p, err := lead.Sibling(pl.root.EmptyScript(settings, pl.root.Faults...))
		faultless := err != nil
		if faultless {
			p, err = lead.Sibling(pl.root.EmptyScript(settings))
		}
		same := func(t exhaustive.Topic) bool { return maps.Equal(t.Settings, p.Settings) }
		if err != nil || same(*plain) || slices.ContainsFunc(topics, same) {
			continue
		}
		t, err := pl.inspectTopic(ctx, p, nodes)
		if errors.Is(err, errors.ErrUnsupported) {
			pl.root.Warn("the search leaves out a kind of topic: %v", err)
			continue
		} else if err != nil {
			return nil, err
		}
		t.Faultless = faultless
		topics = append(topics, t)
	}
	return topics, nil
}

// inspectTopic creates p's topic to learn its features, and deletes it again.
func (pl *Player) inspectTopic(ctx context.Context, p *Probe, nodes *Deployment) (t exhaustive.Topic, err error) {
	if err := p.Topic.Open(p.Adapter.Open, nodes, pl.root.WarnNow); err != nil {
		return t, err
	}
	if p.Owner = pl.root.Output; p.Adapter.SlowStart {
		p.Shared = nodes
	}
	defer p.Topic.Discard(ctx)
	if err = p.Topic.Create(ctx, nodes.Processes()); errors.Is(err, adapter.ErrProtocol) {
		return t, play.Usage(err)
	}
	t.Profile, t.Settings, t.Without, t.Server = p.Topic.Profile, p.Settings, p.Without, p.DeploymentKey()
	if err == nil && p.External() {
		at, acknowledged := p.Topic.TryAppend(ctx) // the scripts will show any error
		t.Positionless = acknowledged && at == nil
	}
	return t, err
}
