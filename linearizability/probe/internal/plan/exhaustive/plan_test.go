package exhaustive

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/internal/shortscript"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// streamOptions describe a cluster like NATS, with one shape that needs another server and one that
// takes no faults.
func streamOptions(steps int) Options {
	profile := adapter.Profile{Semantics: "nats", Allow: []string{"lagging-consumers"}, MaxAppend: 1, Features: []operation.Feature{
		operation.FeaturePollOffset, operation.FeaturePollNext, operation.FeaturePurge, operation.FeatureSubjects, operation.FeatureAcks,
		operation.FeatureRecreateTopic,
	}}
	profile.Select(nil)
	shape := func(name, server string) Topic {
		return Topic{Profile: profile, Settings: map[string]string{name: "on"}, Server: server, Faultless: name == "memory"}
	}
	return Options{
		Target: "nats", Nodes: 3, Steps: steps, Faults: []*fault.Fault{fault.Kill, fault.Restart}, Elects: true, Idle: time.Second, Topics: 90,
		Default: Topic{Profile: profile}, Lifecycle: Topic{Profile: profile},
		Shapes: []Topic{shape("blocks", ""), shape("sync", "synced"), shape("memory", "")},
	}
}

func allBatches(p *Plan) (batches [][]*Case) {
	for batch := p.Next(); batch != nil; batch = p.Next() {
		batches = append(batches, batch)
	}
	return batches
}

func faultsOf(c *Case) (faults []string) {
	for _, step := range c.Steps {
		if step.IsFault() {
			faults = append(faults, step.String())
		}
	}
	return faults
}

func TestBatchesCanShareABroker(t *testing.T) {
	o := streamOptions(3)
	again := slices.Concat(allBatches(New(o))...)
	number := 0
	for _, batch := range allBatches(New(o)) {
		require.LessOrEqual(t, len(batch), o.Topics)
		for _, c := range batch {
			require.Equal(t, faultsOf(batch[0]), faultsOf(c))
			require.Equal(t, batch[0].Settings["sync"], c.Settings["sync"])
			require.True(t, c.Settings["memory"] == "" || faultsOf(c) == nil)
			require.Equal(t, again[number].String(), c.String(), "the order is deterministic")
			number++
			require.Equal(t, number, c.Number)

			parsed, err := script.Parse("generated", c.String())
			require.NoError(t, err)
			require.NoError(t, parsed.Check(&o.Default.Profile))
		}
	}
}

func TestPlanHasScriptsOfEveryTheme(t *testing.T) {
	var texts []string
	for _, c := range slices.Concat(allBatches(New(streamOptions(3)))...) {
		unread := c.Keep(func(i int) bool { return c.Steps[i].Verb != operation.Poll || c.Steps[i].Ask.Key != "" })
		_, steps, _ := strings.Cut(unread.String(), "\n\n")
		texts = append(texts, strings.ReplaceAll(strings.TrimSpace(steps), "\n", "; "))
	}
	require.Subset(t, texts, []string{
		"append m1 subject=a; purge at=m1+2 subject=a; append m2 subject=a; read; wait 1s; kill all; heal; restart all; heal",
		"append m1..m67 subject=a; purge at=m64; read; wait 1s; kill all; heal; restart all; heal",
		"append m1 subject=a; purge; poll key=consumer-1 max=1 strategy=next",
		"append m1 subject=a; kill follower; read; recreate-topic; append m2 subject=a; heal; elect",
		"append m1 subject=a; restart all; heal; restart all; heal; purge",
		"append m1 subject=a; purge; wait 1s; append m2 subject=a",
		"append m1 subject=a; restart all; heal; purge; kill all; heal",
	})
}

func TestScopeCountsOnlyDecidedScripts(t *testing.T) {
	p := New(streamOptions(3))
	var skipped *Case
	for _, c := range slices.Concat(allBatches(p)...) {
		if skipped == nil && c.Theme == "faults" && c.Length == 2 && c.queue.kind == novel {
			skipped = c
		} else {
			p.Decided(c)
		}
	}
	for _, s := range p.Scopes() {
		if s.Theme != "faults" {
			require.Equal(t, []any{3, 0.0}, []any{s.Steps, s.NextShare}, s.Theme)
			continue
		}
		require.Equal(t, []int{1, 1}, []int{s.Steps, s.NovelSteps})
		require.InDelta(t, 0.95, s.NextShare, 0.0499)
	}
	p.Decided(skipped)
	require.False(t, slices.ContainsFunc(p.Scopes(), func(s Scope) bool { return s.Steps != 3 }))
}

func TestScopeNamesTheShortestScriptsThatRemain(t *testing.T) {
	p := New(streamOptions(1))
	for _, c := range slices.Concat(allBatches(p)...) {
		if c.Theme != "storage" || c.Settings["sync"] == "" {
			p.Decided(c)
		}
	}
	require.Regexp(t, `^\d+ of the \d+ scripts with 1 request, under sync=on$`, p.Scopes()[0].Remaining)
	require.Empty(t, p.Scopes()[1].Remaining)
}

func TestPullBeforeARemovalWaitsForItsMessages(t *testing.T) {
	o := streamOptions(3)
	o.Default.Profile.ReportsLag = true
	require.True(t, slices.ContainsFunc(slices.Concat(allBatches(New(o))...), func(c *Case) bool {
		return strings.Contains(c.String(), "\ncatch-up\npoll ") && strings.HasSuffix(c.String(), "strategy=next\npurge\n")
	}))
}

func TestShardsShareTheScriptsOfOneSearch(t *testing.T) {
	texts := func(p *Plan) (all []string) {
		for _, c := range slices.Concat(allBatches(p)...) {
			all = append(all, string(c.Theme)+c.String())
			p.Decided(c)
		}
		require.False(t, slices.ContainsFunc(p.Scopes(), func(s Scope) bool { return s.Steps != p.Steps }))
		return all
	}
	o := streamOptions(3)
	whole, shared := texts(New(o)), []string{}
	for number := 1; number <= 3; number++ {
		o.Shard = Shard{number, 3}
		part := texts(New(o))
		require.InEpsilon(t, len(whole)/3, len(part), 0.05)
		shared = append(shared, part...)
	}
	slices.Sort(whole)
	slices.Sort(shared)
	require.Equal(t, whole, shared)
}

func TestEveryShapeAndLongScriptsComeEarly(t *testing.T) {
	o := streamOptions(0)
	o.Nodes, o.CheapBatches = 1, true
	o.Shapes = append(o.Shapes, Topic{Profile: o.Default.Profile, Settings: map[string]string{"payload-bytes": "750000"}})
	var early []*Case
	for p := New(o); len(early) < 500; {
		early = append(early, p.Next()...)
	}
	has := func(wanted func(*Case) bool) bool { return slices.ContainsFunc(early, wanted) }
	for _, shape := range o.Shapes {
		require.True(t, has(func(c *Case) bool { return c.Length > 1 && maps.Equal(c.Settings, shape.Settings) }), shape.Settings)
	}
	for _, theme := range shortscript.Themes {
		require.Equal(t, theme != shortscript.Transfer, has(func(c *Case) bool { return c.Theme == theme && c.Length >= 4 }), theme)
	}
	require.True(t, has(func(c *Case) bool { return c.Settings["payload-bytes"] != "" && c.Messages() == 13 }))
}

func TestOneTopicAtATimeGetsWalksEarly(t *testing.T) {
	o := streamOptions(0)
	o.Nodes, o.Topics, o.CheapBatches, o.Shapes = 1, 1, true, nil
	o.Default.Profile = adapter.Profile{Semantics: "kafka", Features: []operation.Feature{operation.FeaturePollOffset, operation.FeatureDeleteRecords}}
	o.Lifecycle = o.Default
	p, longest := New(o), 0
	for range 60 {
		batch := p.Next()
		require.Len(t, batch, 1)
		longest = max(longest, batch[0].Length)
	}
	require.Equal(t, MaxSteps, longest)
}

func TestConsumersWithOtherFiltersRepeatTheSteps(t *testing.T) {
	for _, reportsLag := range []bool{false, true} {
		topic := streamOptions(0).Default
		topic.Profile.ReportsLag = reportsLag
		earlier := []shortscript.Step{{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"m1"}, Subject: "b"}}}
		nak := script.Step{Verb: operation.Return, Ask: operation.Ask{Key: "consumer-1", Payloads: []op.Payload{"m1"}}}
		var keys []string
		for _, step := range topic.forEachConsumer([]script.Step{nak}, earlier) {
			keys = append(keys, step.Ask.Key)
		}
		require.Equal(t, map[bool][]string{false: {"consumer-1"}, true: {"consumer-1", "consumer-2"}}[reportsLag], keys)
	}
}
