package exhaustive

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

func compactedOptions(nodes int, features ...operation.Feature) Options {
	topic := Topic{Profile: adapter.Profile{Semantics: "kafka", RefusesPurges: true, Features: append(features, operation.FeatureTombstones)}}
	return Options{
		Target: "kafka", Nodes: nodes, Steps: 3, Faults: []*fault.Fault{fault.Kill, fault.Restart}, Elects: true, Topics: 200,
		Default: topic, Compaction: &topic,
	}
}

func TestCompactionSharesItsFaults(t *testing.T) {
	const restarts = "kill all, heal, restart all, heal"
	for name, c := range map[string]struct {
		Options
		faults []string
	}{
		"readable replicas": {compactedOptions(3, adapter.ReplicaReads), []string{"restart follower, heal", restarts, "kill follower, heal"}},
		"only a leader":     {compactedOptions(3), []string{"restart follower, heal, elect", restarts, "kill follower, heal, elect"}},
		"one node":          {compactedOptions(1), []string{restarts}},
	} {
		p, seen := New(c.Options), map[string]bool{}
		require.NotEmpty(t, p.Missing(), name)
		var faults []string
		for _, batch := range allBatches(p) {
			if own := strings.Join(batch[0].FaultSteps(), ", "); !slices.Contains(faults, own) {
				faults = append(faults, own)
			}
			for _, s := range batch {
				require.Equal(t, batch[0].FaultSteps(), s.FaultSteps(), name)
				require.False(t, seen[s.Key()], "%s: %s", name, s)
				seen[s.Key()] = true
				_, err := script.Parse(name, s.String())
				require.NoError(t, err)
				p.Decided(s)
			}
		}
		require.Equal(t, c.faults, faults, name)
		require.Empty(t, p.Missing(), name)
		require.Equal(t, []Scope{{Theme: "compaction", Steps: 3, NovelSteps: 5, Scripts: len(seen)}}, p.Scopes(), name)
	}
}

func TestCompactionHasOnlyWhatTheBrokerSupports(t *testing.T) {
	o := compactedOptions(1)
	o.Compaction.Without = []string{string(operation.FeatureTombstones)}
	require.Empty(t, New(o).Scopes())
}
