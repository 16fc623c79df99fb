package exhaustive

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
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
		_, steps, _ := strings.Cut(c.String(), "\n\n")
		texts = append(texts, strings.ReplaceAll(strings.TrimSpace(steps), "\n", "; "))
	}
	require.Subset(t, texts, []string{
		"append m1 subject=a; purge at=m1+2 subject=a; append m2 subject=a; read; wait 1s; kill all; heal; restart all; heal",
		"append m1..m67 subject=a; purge at=m64; read; wait 1s; kill all; heal; restart all; heal",
		"append m1 subject=a; purge; poll key=consumer-1 max=1 strategy=next",
		"append m1 subject=a; kill follower; read; recreate-topic; append m2 subject=a; heal; elect",
		"append m1 subject=a; restart all; heal; restart all; heal; purge",
		"append m1 subject=a; purge; wait 1s; append m2 subject=a",
	})
}

func TestScopeCountsOnlyDecidedScripts(t *testing.T) {
	p := New(streamOptions(3))
	var skipped *Case
	for _, c := range slices.Concat(allBatches(p)...) {
		if skipped == nil && c.Theme == "faults" && c.Length == 2 {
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
		require.InEpsilon(t, len(whole)/3, len(part), 0.01)
		shared = append(shared, part...)
	}
	slices.Sort(whole)
	slices.Sort(shared)
	require.Equal(t, whole, shared)
}

func TestScriptsOfOneStepAndNovelOnesComeFirst(t *testing.T) {
	o := streamOptions(3)
	o.CheapBatches = true
	cases := slices.Concat(allBatches(New(o))...)
	longer := slices.IndexFunc(cases, func(c *Case) bool { return c.Length > 1 })
	require.False(t, slices.ContainsFunc(cases[longer:], func(c *Case) bool { return c.Length == 1 }))
	longest := slices.IndexFunc(cases, func(c *Case) bool { return c.Length == 3 })
	require.True(t, slices.ContainsFunc(cases[longest:], func(c *Case) bool { return c.Length == 2 && c.lane == cases[longest].lane }))
}

func TestLongerScriptsOfConsumersPrecedeTheirShapes(t *testing.T) {
	o := streamOptions(4)
	o.CheapBatches = true
	for p := New(o); ; {
		batch := p.Next()
		require.NotEmpty(t, batch)
		for _, c := range batch {
			if c.Theme == "consumers" && c.Length == 4 {
				return
			}
			require.False(t, c.Theme == "consumers" && c.Length > 1 && len(c.Settings) > 0, c.String())
		}
	}
}
