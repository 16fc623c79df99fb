package exhaustive

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// playRequired decides batches until nothing is missing. It returns them, and the steps of each required script.
func playRequired(t *testing.T, p *Plan) (batches [][]*Case, steps map[string]string) {
	steps = map[string]string{}
	for len(p.Missing()) > 0 {
		require.True(t, p.RequiredLeft())
		batch, before := p.Next(), len(steps)
		for _, c := range batch {
			if r := c.requirement; r != nil {
				require.Contains(t, p.Missing(), r.description, "handing a script out does not decide it")
				unread := c.Keep(func(i int) bool { return c.Steps[i].Verb != operation.Poll || c.Steps[i].Ask.Key != "" })
				steps[r.description] = strings.Join(unread.Lines(), "; ")
			}
			p.Decided(c)
		}
		require.Greater(t, len(steps), before, "a batch without a required script has come first")
		batches = append(batches, batch)
	}
	require.False(t, p.RequiredLeft())
	return batches, steps
}

func TestEachRemovalIsRequiredWithEachFault(t *testing.T) {
	o := streamOptions(4)
	o.Nodes, o.CheapBatches, o.Topics = 1, true, 400
	rollup := o.Shapes[0]
	rollup.Profile.Features = append(slices.Clip(rollup.Profile.Features), operation.FeatureRollup)
	o.Shapes, o.LifecycleShapes = append(o.Shapes, rollup), []Topic{rollup}
	batches, steps := playRequired(t, New(o))
	require.Equal(t, 13, len(batches), "one for each pattern of faults and each server")
	for _, removal := range []string{"purge", "purge at", "purge keep", "purge subject"} {
		for _, form := range []string{
			"storage: % with kill and restart", "consumers: %", "faults: % with kill", "faults: % with restart",
			"lifecycle: %", "lifecycle: % with kill", "lifecycle: % with restart",
			"storage: % with kill and restart under blocks=on", "storage: % under memory=on",
			"faults: % with kill and kill", "faults: % between kill and restart", "faults: % with a pause",
		} {
			description := strings.Replace(form, "%", removal, 1)
			require.Contains(t, steps[description], "append m1", description)
		}
	}
	require.Contains(t, steps["storage: purge keep of 1027 messages with kill and restart"], "append m1..m1027")
	require.Equal(t, "append m1 subject=a; purge; append m2 subject=a; kill all; heal", steps["faults: append after a removal with kill"])
	require.Contains(t, steps, "storage: purge subject of the newest message with kill and restart")
	require.Contains(t, steps["consumers: return before a removal"], "nak m1 key=consumer-1; purge")
	require.Contains(t, steps, "faults: rollup subject with kill", "only a shape has this removal")
	require.Equal(t, "append m1 m2 subject=a; poll key=consumer-1 max=100 strategy=next; purge keep=1; kill all; heal", steps["faults: purge keep with kill"])
}

func TestEveryRefusalIsRequired(t *testing.T) {
	log := []operation.Feature{operation.FeaturePollOffset, operation.FeatureBookmarks, operation.FeatureDeleteBookmark}
	for _, c := range []struct {
		semantics string
		features  []operation.Feature
		wanted    []string
	}{
		{"kafka", append(log, operation.FeatureDeleteRecords, operation.FeatureNegativeCutoff), []string{"storage: delete-records (beyond)", "storage: delete-records (negative)"}},
		{"continue", append(log, operation.FeatureDeleteRecords), []string{"storage: delete-records (beyond)", "consumers: store-bookmark (beyond)", "consumers: store-bookmark (zero)"}},
		{"restart", append(log, operation.FeaturePurge), []string{"consumers: store-bookmark (beyond)", "consumers: delete-bookmark"}},
		{"iggy", append(log, operation.FeaturePurge), []string{"consumers: store-bookmark (beyond)", "consumers: delete-bookmark"}},
		{"nats", []operation.Feature{operation.FeaturePurgeBelow, operation.FeatureDeleteMessage}, []string{"storage: purge at (beyond)", "storage: delete-message (removed)"}},
		{"redis", []operation.Feature{operation.FeatureDeleteMessage}, []string{"storage: delete-message (removed)"}},
	} {
		topic := Topic{Profile: adapter.Profile{Semantics: c.semantics, Features: c.features}}
		require.Subset(t, New(Options{Nodes: 1, Topics: 1, Default: topic, Lifecycle: topic}).Missing(), c.wanted, c.semantics)
	}
}

func TestStepsDoNotChangeTheRequiredScripts(t *testing.T) {
	_, whole := playRequired(t, New(streamOptions(0)))
	for steps := 1; steps <= 3; steps++ {
		p := New(streamOptions(steps))
		batches, required := playRequired(t, p)
		require.Equal(t, whole, required, "%d steps", steps)
		cases, counted := slices.Concat(batches...), 0
		for _, c := range cases {
			require.True(t, p.Requires(c) || c.Length <= steps, c.Lines())
		}
		for _, s := range p.Scopes() {
			counted += s.Scripts
		}
		require.Len(t, cases, counted)
	}
}

func TestShardsShareTheRequiredScripts(t *testing.T) {
	for steps := 1; steps <= 3; steps++ {
		o := streamOptions(steps)
		whole, shared := New(o).Missing(), []string{}
		require.Contains(t, whole, "faults: purge with kill follower")
		for number := 1; number <= 3; number++ {
			o.Shard = Shard{number, 3}
			p := New(o)
			shared = append(shared, p.Missing()...)
			playRequired(t, p)
		}
		require.ElementsMatch(t, whole, shared)
	}
}

func TestSlowBrokerBeginsWithoutFaultsAndSharesRestarts(t *testing.T) {
	o := streamOptions(4)
	o.Nodes, o.SlowStart, o.Topics = 1, true, 450
	o.Shapes = o.Shapes[:1] // the others need a broker of their own
	p := New(o)
	batches, steps := playRequired(t, p)
	require.Equal(t, 4, len(batches))
	require.Contains(t, steps, "storage: purge keep")
	require.Empty(t, faultsOf(batches[0][0]))
	for _, batch := range batches {
		require.GreaterOrEqual(t, len(batch), 50)
	}
	require.Empty(t, faultsOf(p.Next()[0]))
}

func TestProtocolCasesComeFirst(t *testing.T) {
	o := streamOptions(2)
	o.Cases = []string{"one", "two"}
	p := New(o)
	batches, steps := playRequired(t, p)
	require.Len(t, batches[0], 2)
	require.Equal(t, "case two", steps["protocol: two"])
	require.Equal(t, Scope{Theme: "protocol", Steps: 1, Scripts: 2}, p.Scopes()[0])
}
