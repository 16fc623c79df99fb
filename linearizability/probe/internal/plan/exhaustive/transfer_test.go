package exhaustive

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

func transferOptions(steps int) Options {
	o := streamOptions(steps)
	o.Topics, o.Shapes = 150, nil
	o.Default.Profile.Features = append(slices.Clip(o.Default.Profile.Features), adapter.Snapshot, operation.FeatureDedupID)
	o.Lifecycle.Profile.Features = append(slices.Clip(o.Default.Profile.Features), operation.FeatureSeekConsumer)
	return o
}

func TestTransferHasRequestsInEachPhase(t *testing.T) {
	o := transferOptions(3)
	p := New(o)
	require.Contains(t, p.Missing(), "transfer: purge keep with restart follower and snapshot")
	var texts []string
	for _, batch := range allBatches(p) {
		for _, c := range batch {
			p.Decided(c)
			if c.Transfers() {
				require.Equal(t, batch[0].FaultSteps(), c.FaultSteps())
				parsed, err := script.Parse("generated", c.String())
				require.NoError(t, err)
				require.NoError(t, parsed.Check(&o.Lifecycle.Profile))
				texts = append(texts, strings.Join(c.Lines(), "; "))
			}
		}
	}
	for _, wanted := range []string{
		`^append m1 .*; restart follower; append m2 .*; snapshot; purge keep=1; heal; elect; append m3 dedup_id=m2 `,
		`strategy=next; restart follower; seek-consumer .*; snapshot; heal; elect`,
		`restart follower; wait 1s; poll .*; ack m1 .*; snapshot`,
		`kill follower; purge; snapshot; kill-catch-up; heal; elect$`,
	} {
		require.True(t, slices.ContainsFunc(texts, regexp.MustCompile(wanted).MatchString), wanted)
	}
	require.False(t, slices.ContainsFunc(texts, regexp.MustCompile(`poll .*(follower|snapshot); ack`).MatchString))
	require.False(t, slices.ContainsFunc(p.Scopes(), func(s Scope) bool { return s.Steps != 3 }))
}

func TestTransferNeedsAClusterAndAFault(t *testing.T) {
	single, faultless := transferOptions(2), transferOptions(2)
	single.Nodes, faultless.Faults = 1, nil
	for _, o := range []Options{single, faultless, streamOptions(2)} {
		require.NotContains(t, strings.Join(New(o).Missing(), " "), "transfer")
	}
}

func TestNodesThatRestartedForASnapshotCreateNoTopic(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		o := transferOptions(2)
		o.RestartsForSnapshot = restarts
		o.Lifecycle.Profile.Features = append(o.Lifecycle.Profile.Features, operation.FeatureRecreateTopic)
		var before, after bool
		for _, c := range slices.Concat(allBatches(New(o))...) {
			if first, rest, transfers := strings.Cut(c.String(), "\nsnapshot\n"); transfers {
				before, after = before || strings.Contains(first, "create-topic"), after || strings.Contains(rest, "create-topic")
			}
		}
		require.True(t, before)
		require.Equal(t, !restarts, after)
	}
}
