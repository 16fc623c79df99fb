package contract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/operation"
)

func TestContractsThatDefineAFeature(t *testing.T) {
	for feature, want := range map[operation.Feature][]string{
		operation.FeatureBookmarks:    {"restart", "continue", "kafka", "iggy"},
		operation.FeatureNaks:         {"nats", "pulsar", "rabbitmq"},
		operation.FeaturePurgeKeep:    {"nats", "redis"},
		operation.FeaturePurgeKey:     {"pulsar"},
		operation.FeatureSeekConsumer: {"nats"},
		operation.FeaturePurge:        Names(),
	} {
		var got []string
		for _, c := range Contracts {
			if c.Defines(feature) {
				got = append(got, c.Name)
			}
		}
		require.Equal(t, want, got, feature)
	}
}
