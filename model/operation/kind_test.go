package operation

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// TestEachRowIsReachable checks that a request selects its own row, so that no row hides another.
func TestEachRowIsReachable(t *testing.T) {
	for i := range Kinds {
		k := &Kinds[i]
		o := Op{F: k.F, Ask: Ask{Strategy: k.Strategy}}
		if k.ByTime {
			o.Ask.Which = op.OffsetForTimestamp
		}
		require.Same(t, k, o.Kind(), k.F)
		require.NotZero(t, k.Contracts, k.F)
		require.Equal(t, k.Required == 0, o.Validate() == nil, k.F)
	}
	require.Empty(t, (&Op{F: "compact"}).Kind().F)
}

func TestEachRequestOfAReplicaHasARow(t *testing.T) {
	for kind := op.Register; kind <= op.NewIncarnation; kind++ {
		require.Equal(t, kind.String(), (&Op{F: kind.String()}).Kind().F)
	}
}

func TestNeedsAndWrites(t *testing.T) {
	for _, c := range []struct {
		Op
		needs  []Feature
		writes bool
	}{
		{Op{F: Append}, nil, true},
		{Op{F: Append, Ask: Ask{Subject: "a"}}, []Feature{FeatureSubjects}, true},
		{Op{F: Poll, Ask: Ask{AutoCommit: true}}, []Feature{FeaturePollNext, FeatureAutoCommit}, true},
		{Op{F: Poll, Ask: Ask{Strategy: op.First}}, []Feature{FeaturePollFirst}, false},
		{Op{F: Poll, Ask: Ask{Strategy: op.First, AutoCommit: true}}, []Feature{FeaturePollFirst}, true},
		{Op{F: ListOffsets, Ask: Ask{Which: op.LatestOffset}}, []Feature{FeatureListOffsets}, false},
		{Op{F: ListOffsets, Ask: Ask{Which: op.OffsetForTimestamp}}, []Feature{FeatureTimestamps}, false},
		{Op{F: Purge}, []Feature{FeaturePurge}, true},
		{Op{F: Purge, Ask: Ask{Subject: "a", At: At(3)}}, []Feature{FeaturePurgeSubject, FeaturePurgeBelow}, true},
		{Op{F: CreateConsumer, Ask: Ask{Which: op.LatestOffset}}, []Feature{FeatureCreateConsumer, FeatureCreateAtEnd}, true},
	} {
		require.Equal(t, c.needs, c.Needs(), c.DescribeRequest())
		require.Equal(t, c.writes, c.Writes(), c.DescribeRequest())
	}
}
