package live

import (
	"cmp"
	"context"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

// longWait exceeds the pause of a generated script, and a quick restart.
const longWait = 1500 * time.Millisecond

// Sharing says how the topics of a batch use the adapter.
type Sharing struct {
	// Pooled is set if their adapters come from Target.Pool, and KeepsProcesses if they use adapter.ProcessKeeping.
	Pooled, KeepsProcesses bool
}

// SharingOf returns the Sharing that a broker's profile allows.
func SharingOf(profile *adapter.Profile) Sharing {
	return Sharing{Pooled: profile.ManyTopics && !profile.Has(adapter.Channels)}
}

// Batch plays scripts that have the same faults on one broker, each on its own topic.
type Batch struct {
	// Probes holds a replay for each script. All use the output directory of the first for their logs.
	Probes []*Probe
	Sharing
	// Order, if not empty, makes the scripts wait until all topics exist, and says when each then begins.
	Order script.Order
	// Fresh is as in play.Conditions.
	Fresh bool
	// Isolated is set by Play if the scripts had faults at calls, each of which affected only its own topic.
	Isolated bool

	playing runner.Batch
}

// Waiting reports whether all scripts have been waiting for some time, and so leave the processors idle. It may be
// called during Play.
func (b *Batch) Waiting() bool { return b.playing.QuietFor() > longWait }

// Play records a history for each probe, in memory. nodes is nil for a broker that the probe did not start. The
// caller must Decide each probe.
func (b *Batch) Play(ctx context.Context, nodes *Deployment) {
	lead := b.Probes[0]
	open, target := lead.Adapter.Open, lead.target(nodes, true)
	if b.Pooled {
		var release func()
		open, release = lead.Adapter.Pool()
		defer release()
	}
	if b.playing.Order = b.Order; b.Order == "" && lead.Nodes > 1 && lead.Adapter.Search.SharedLog {
		b.playing.Order = script.After
	}
	var bystander *Topic
	bystander, target.Bystander = lead.companion(open, nodes)
	defer bystander.Discard(ctx)
	var unready error
	if lead.Needs(fault.Script) { // a topic without a script shows whether a fault at a call has stopped the whole broker
		idle, create := lead.companion(open, nodes)
		_, unready = create(ctx)
		b.playing.Serves = func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, lead.Timeout)
			defer cancel()
			_, acknowledged := idle.TryAppend(ctx)
			return acknowledged
		}
	}
	releases := make([]func(), len(b.Probes))
	for i, p := range b.Probes {
		releases[i] = func() {}
		b.playing.Jobs = append(b.playing.Jobs, p.job(func(ctx context.Context) error {
			if err := cmp.Or(unready, p.Topic.Open(open, nodes, cmp.Or(p.Owner, p.Output).WarnNow)); err != nil {
				return err
			}
			if keeping, ok := p.Topic.Broker.(adapter.ProcessKeeping); ok && b.KeepsProcesses {
				releases[i] = keeping.KeepProcess()
			}
			return p.Topic.Create(ctx, nil)
		}))
	}
	recordings, isolated := target.PlayBatch(ctx, &b.playing)
	for i, p := range b.Probes {
		releases[i]()
		p.takeInMemory(recordings[i])
	}
	if b.Isolated = isolated && unready == nil; b.Isolated && lead.Then != nil {
		lead.Then(nodes, b.Probes...)
	}
	var discarding sync.WaitGroup
	for _, p := range b.Probes {
		discarding.Go(func() { p.Topic.Discard(ctx) })
	}
	discarding.Wait()
}
