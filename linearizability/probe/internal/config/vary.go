package config

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/model/operation"
)

// These numbers select the independent random streams that derive from one seed. Package traffic
// uses stream 0.
const (
	FaultStream = 1 + iota
	optionStream
	requestStream
)

// maxDraws limits how many times vary draws random options in search of a valid combination.
const maxDraws = 200

// vary chooses at random the options that the user has not set, and derives the rest. It chooses
// again while the combination is invalid, such as a network partition with only one node.
func (o *Config) vary() (err error) {
	r := rand.New(rand.NewPCG(o.Seed, optionStream))
	for range maxDraws {
		drawn := *o
		drawn.draw(r)
		if err = drawn.complete(); err == nil {
			*o = drawn
			return nil
		}
	}
	return err
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (o *Config) draw(r *rand.Rand) {
	open := func(flag string) bool { return !slices.Contains(o.Fixed, flag) }
	if open("nodes") && o.configuresNodes() {
		o.Nodes = pick(r, o.Adapter.Nodes[:min(len(o.Adapter.Nodes), 2)]...)
	}
	if open("clients") {
		// The history of one client is the easiest to reproduce.
		o.Clients = pick(r, 1, 1, 1, 2, 2, 4)
	}
	if open("rate") {
		o.Rate = pick(r, 200, 500, 1000)
	}
	// A cluster is slow to start, and most of its own bugs need a fault.
	if open("faults") && o.Local() && (r.IntN(2) == 0 || o.Nodes > 1 && r.IntN(4) > 0) {
		o.Faults = fault.Draw(r, o.Nodes, o.HasRealDisk())
	}
	if open("fault-interval") {
		o.FaultInterval = pick(r, 50*time.Millisecond, 150*time.Millisecond, 400*time.Millisecond)
	}
	if open("duration") {
		o.Duration = pick(r, 500*time.Millisecond, time.Second, 2*time.Second)
		if len(o.Faults) > 0 {
			o.Duration += 5 * o.FaultInterval
		}
		if o.Adapter.SlowStart && o.Local() {
			o.Duration *= 4
		}
	}
	if open("settle-interval") {
		o.SettleInterval = o.Duration / time.Duration(pick(r, 1, 2, 4))
	}
	if open("timeout") && o.Local() && !o.Adapter.SlowStart {
		o.Timeout = time.Second // otherwise a request lost to a fault would outlast the probe
		o.MaxTimeout = defaultSettleTimeout
	}
	settings := o.drawSettings(r)
	maps.Copy(settings, o.Settings)
	o.Settings = settings
}

func (o *Config) drawSettings(r *rand.Rand) map[string]string {
	settings := map[string]string{}
	for _, s := range o.KnownSettings() {
		if len(s.Values) == 1 { // all other values are undrawn
			continue
		}
		odds := 6 // chance in 12 of a non-default value
		if s.Rare {
			odds = 1
		} else if s.Name == adapter.Sync.Name && len(o.Faults) > 0 {
			odds = 9 // with fsync the broker gives its strongest guarantees
		}
		if r.IntN(12) >= odds || (s.Server || s.Optional) && !o.configuresNodes() || s.Name == designSetting && o.Server.Design != "" {
			continue
		}
		if settings[s.Name] = pick(r, s.Values[1:]...); s.Fills {
			settings[adapter.PayloadBytes.Name] = pick(r, adapter.PayloadBytes.Values[2:]...)
		}
	}
	return settings
}

var (
	purges = []operation.Feature{operation.FeaturePurge, operation.FeatureDeleteRecords, operation.FeaturePurgeSubject, operation.FeaturePurgeBelow, operation.FeaturePurgeKeep, operation.FeaturePurgeKey}
	reads  = []operation.Feature{operation.FeaturePollOffset, operation.FeaturePollFirst, operation.FeaturePollNext}
)

// DrawWithout chooses at random the kinds of request that a probe omits under --vary, so that a bug
// in one kind of request cannot hide other bugs in every seed. One kind of purge and one kind of
// read always remain.
func DrawWithout(seed uint64, profile *adapter.Profile, faults bool) (without []string) {
	r := rand.New(rand.NewPCG(seed, requestStream))
	// With a single kind of purge, no other kind can mask a faulty purge before a fault. Probes
	// without faults therefore combine kinds more often. They also use naks more often, because a
	// fault may undo a nak.
	single, naks := r.IntN(4) == 0, r.IntN(2) == 0
	if faults {
		single, naks = r.IntN(4) > 0, r.IntN(8) == 0
	}
	for range maxDraws {
		without = nil
		only := pick(r, purges...)
		for _, f := range adapter.Omittable {
			omitted := r.IntN(4) == 0
			switch {
			case profile.Expires() && (f == operation.FeaturePurge || f == operation.FeatureListOffsets):
				omitted = false // these expose a purge even if retention leaves only one message
			case slices.Contains(purges, f) && single:
				omitted = f != only
			case slices.Contains(purges, f):
				omitted = r.IntN(6) == 0
			case f == operation.FeatureNaks:
				omitted = !naks
			case f == operation.FeaturePollNext && profile.Has(operation.FeaturePurgeKey):
				omitted = false // only a consumer's poll observes a purge of its backlog
			case f == operation.FeatureListOffsets:
				omitted = r.IntN(8) == 0 // it is the most direct view of a purge
			case f == operation.FeatureAcks && profile.Has(adapter.Channels):
				omitted = false // without acks a channel would hold every message forever
			}
			if omitted && profile.Has(f) {
				without = append(without, string(f))
			}
		}
		stays := func(f operation.Feature) bool { return profile.Has(f) && !slices.Contains(without, string(f)) }
		if slices.ContainsFunc(purges, stays) && slices.ContainsFunc(reads, stays) {
			return without
		}
	}
	return nil
}
