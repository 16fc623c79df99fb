package config

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func varied(t *testing.T, name string, seed uint64, change func(*Options)) Config {
	o := Defaults(name)
	o.Out, o.Vary, o.Seed = "out", true, seed
	change(&o)
	c, err := New(o)
	require.NoError(t, err, "seed %d", seed)
	return c
}

func TestVariedProbesReachEverySettingAndFault(t *testing.T) {
	for _, name := range []string{"nats", "kafka", "rabbitmq", "pulsar", "purgelabd"} {
		seen := map[string]bool{}
		for seed := range uint64(400) {
			o := varied(t, name, seed, func(*Options) {})
			for setting, value := range o.Settings {
				seen[setting+"="+value] = true
			}
			for _, name := range o.Faults {
				seen[name] = true
			}
			require.False(t, slices.Contains(o.Faults, "wipe") && len(o.Faults) > 1, "a wipe with %v", o.Faults)
			require.False(t, o.Settings["storage"] == "memory" && o.AdapterConfig().Stops, "memory with %v", o.Faults)
			again := varied(t, name, seed, func(*Options) {})
			require.Equal(t, fmt.Sprint(o.Nodes, o.Clients, o.Duration, o.Faults, o.Settings), fmt.Sprint(again.Nodes, again.Clients, again.Duration, again.Faults, again.Settings))
		}
		for _, s := range new(varied(t, name, 1, func(*Options) {})).KnownSettings() {
			for _, value := range s.Values[1:] {
				require.True(t, seen[s.Name+"="+value], "%s never has %s=%s", name, s.Name, value)
			}
		}
		require.True(t, seen["kill-all"], name)
		require.Equal(t, name != "rabbitmq" && name != "pulsar", seen["lag"] && seen["wipe"], name)
	}
}

func TestVaryKeepsWhatTheUserFixed(t *testing.T) {
	for seed := range uint64(50) {
		o := varied(t, "nats", seed, func(o *Options) {
			o.Fixed, o.Faults, o.Duration = []string{"faults", "duration", "clients"}, []string{"partition"}, time.Minute
			o.Settings = map[string]string{"storage": "file", "payload-bytes": "7"}
		})
		require.Equal(t, []any{3, 8, time.Minute, []string{"partition"}}, []any{o.Nodes, o.Clients, o.Duration, o.Faults})
		require.Equal(t, "7", o.Settings["payload-bytes"])
		require.NotContains(t, o.Settings, "storage")

		running := varied(t, "kafka", seed, func(o *Options) { o.Addrs = []string{"localhost:1"} }) // nothing connects
		require.Empty(t, running.Faults)
		require.NotContains(t, running.Settings, "sync")
		require.NotContains(t, running.Settings, "segment-bytes")
	}
}

func TestDrawnRequestsKeepAPurgeAndARead(t *testing.T) {
	stream := adapter.Profile{Semantics: "nats", Features: []operation.Feature{
		operation.FeaturePollOffset, operation.FeaturePollNext, operation.FeaturePurge, operation.FeatureAcks, operation.FeatureSubjects,
	}}
	cursors := adapter.Profile{Semantics: "pulsar", Features: []operation.Feature{
		operation.FeaturePollFirst, operation.FeaturePollNext, operation.FeaturePurge, operation.FeaturePurgeKey,
	}}
	left := map[string]bool{}
	for seed := range uint64(200) {
		profile := stream
		profile.Select(nil)
		without := DrawWithout(seed, &profile, seed%2 == 0)
		for _, name := range without {
			left[name] = true
		}
		require.NotContains(t, DrawWithout(seed, &cursors, seed%2 == 0), string(operation.FeaturePollNext))
		profile = stream
		profile.Select(without)
		require.True(t, slices.ContainsFunc(purges, profile.Has) && slices.ContainsFunc(reads, profile.Has), "without %v", without)
	}
	for _, f := range []operation.Feature{operation.FeaturePurge, operation.FeaturePurgeKeep, operation.FeatureNaks, operation.FeaturePollNext} {
		require.True(t, left[string(f)], "%s is never left out", f)
	}
}

func TestInvalidSettings(t *testing.T) {
	for message, change := range map[string]func(*Options){
		`unknown setting "block" (similar: blocks); the settings of nats are payload-bytes, sync`: func(o *Options) { o.Settings["block"] = "small" },
		"storage must be one of file, memory":                                                     func(o *Options) { o.Settings["storage"] = "disk" },
		"a whole number from 1 to 1000000":                                                        func(o *Options) { o.Settings["payload-bytes"] = "1e3" },
		"need not survive a fault":                                                                func(o *Options) { o.Settings["storage"], o.Faults = "memory", []string{"kill"} },
		"only to a broker that the probe start":                                                   func(o *Options) { o.Settings["sync"], o.Addrs = "always", []string{"localhost:1"} },
		"the fault wipe needs a cluster":                                                          func(o *Options) { o.Faults = []string{"wipe"} },
		"contradicts": func(o *Options) {
			o.Target, o.Server.Design, o.Settings["design"] = "purgelabd", "ordered", "advance"
		},
	} {
		o := Defaults("nats")
		o.Out, o.Settings = "out", map[string]string{}
		change(&o)
		_, err := New(o)
		require.ErrorContains(t, err, message)
	}
}
