package shortscript

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/model/operation"
)

// TestOrder pins the scripts that a search plays first, and their keys, which select their shards.
func TestOrder(t *testing.T) {
	suite.Integration(t)
	got := map[string]uint32{}
	for name := range brokers {
		digest := xxhash.New()
		for _, theme := range append(slices.Clip(Themes), ConsumerTransfer) {
			s := space(t, name, theme)
			if name == "nats" {
				s.Features = append(s.Features, operation.FeatureDeleteMessage, operation.FeatureEraseMessage, operation.FeatureRollup)
			}
			for _, script := range slices.Concat(slices.Concat(s.Tiers(12)...), s.Scripts(3), s.Walks(10, 12)) {
				fmt.Fprintln(digest, script.Key(), text(script), script.step.Delivered, script.stored)
			}
		}
		got[name] = uint32(digest.Sum64())
	}
	require.Equal(t, map[string]uint32{
		"iggy": 0xa530baeb, "kafka": 0x1892f2cd, "nats": 0xc7a8e2f5, "pulsar": 0x33ddbdfd, "rabbitmq": 0x110b97c4, "redis": 0x3fd8e8f, "restart": 0xd0111755,
	}, got)
}

func TestScriptsDependOnlyOnTheFeaturesOfTheirTheme(t *testing.T) {
	for name := range brokers {
		for _, theme := range Themes {
			all, used := space(t, name, theme), space(t, name, theme)
			used.Features = used.FeaturesOf(theme)
			require.Equal(t, texts(all.Scripts(3)), texts(used.Scripts(3)), "%s, %s", name, theme)
		}
	}
}
