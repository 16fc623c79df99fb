package run

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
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
	// Isolated is set by Play if the scripts had faults at calls, each of which affected only its own topic.
	Isolated bool

	nodes    *Deployment // nil for a broker that the probe did not start
	group    atomic.Pointer[fault.Group]
	open     func(adapter.Config) (adapter.Broker, error)
	recovery func() time.Duration
}

// Waiting reports whether all scripts have been waiting for some time, and so leave the processors idle. It may be
// called during Play.
func (b *Batch) Waiting() bool {
	g := b.group.Load()
	return g != nil && g.QuietFor() > longWait
}

// Play records a history for each probe, in memory. If a node exits, every history is incomplete, because
// any script may be the cause. The caller must Decide each probe.
func (b *Batch) Play(ctx context.Context, nodes *Deployment) {
	lead := b.Probes[0]
	b.nodes, b.open = nodes, lead.Adapter.Open
	b.recovery = sync.OnceValue(func() time.Duration { return 2 * nodes.RecoveryTime() }) // the broker has many topics to recover
	if b.Pooled {
		var release func()
		b.open, release = lead.Adapter.Pool()
		defer release()
	}
	group := fault.NewGroup(&fault.Nemesis{
		FaultCommand: lead.FaultCommand, HealCommand: lead.HealCommand, Logs: lead.Path(result.LogsDir),
		Cluster: nodes.Processes(), Recorder: traffic.NewRecorder(io.Discard, strings.NewReplacer()),
		Rand: rand.New(rand.NewPCG(lead.Seed, config.FaultStream)), Record: func(fault.Event) {},
	}, len(b.Probes))
	var err error
	if lead.Needs(fault.Script) {
		err = b.addBystander(ctx, group)
	}
	if err == nil {
		err = b.playAll(ctx, group)
		b.Isolated = err == nil && ctx.Err() == nil && group.Isolated()
	}
	err = errors.Join(err, group.Close(ctx))
	if b.Isolated && err == nil && lead.Then != nil {
		lead.Then(nodes, b.Probes...)
	}
	var discarding sync.WaitGroup
	defer discarding.Wait()
	for _, p := range b.Probes {
		if p.Incomplete = cmp.Or(err, p.Incomplete); p.Topic.Broker != nil {
			discarding.Go(func() { p.Topic.Discard(ctx) })
		}
	}
}

// playAll plays the scripts. It ends them and returns an error as soon as a node exits.
func (b *Batch) playAll(ctx context.Context, group *fault.Group) error {
	b.group.Store(group)
	defer b.group.Store(nil)
	playing, stop := context.WithCancel(ctx)
	defer stop()
	var members sync.WaitGroup
	for place, p := range b.Probes {
		if place == 0 && b.Order == script.Before {
			place = len(b.Probes)
		}
		members.Go(func() {
			member := group.Join()
			defer member.Leave()
			p.Incomplete = p.Guard(func() error { return b.playMember(playing, p, member, place) })
		})
	}
	go func() {
		members.Wait()
		stop()
	}()
	err := group.Watch(playing)
	if err != nil {
		stop()
	}
	members.Wait()
	return err
}

// playMember creates a probe's topic, and plays its script.
func (b *Batch) playMember(ctx context.Context, p *Probe, member *fault.Member, place int) (err error) {
	if err := p.Topic.Open(b.open, b.nodes, cmp.Or(p.Owner, p.Output).WarnNow); err != nil {
		return err
	}
	if keeping, ok := p.Topic.Broker.(adapter.ProcessKeeping); ok && b.KeepsProcesses {
		defer keeping.KeepProcess()()
	}
	if err := member.Await(ctx, func(ctx context.Context) error { return p.Topic.Create(ctx, nil) }); err != nil {
		return err
	}
	var history bytes.Buffer
	d := p.newDriver(&history, b.nodes, member)
	defer func() {
		err = d.finish(ctx, err)
		p.recorded, p.Result.Faults = history.Bytes(), append(p.Result.Faults, member.Events...)
	}()
	member.Attach(p.Result.Topic, p.Topic.Broker, d.recorder)
	if err := d.await(ctx, d.clients.Inspect); err != nil {
		return fmt.Errorf("could not read the new topic: %w", err)
	}
	if b.nodes != nil {
		d.patience.Duration = b.recovery()
	}
	if p.Needs(fault.Disk) {
		err = member.WriteBack(ctx)
	}
	switch {
	case err != nil:
	case b.Order == script.During:
		err = member.Gather(ctx)
	case b.Order != "" || p.Nodes > 1 && p.Adapter.Search.SharedLog:
		err = member.TakeTurn(ctx, place)
	}
	if err != nil {
		return err
	}
	d.beginFaultFree()
	return d.play(ctx, member)
}

// addBystander creates a topic without a script. It shows whether the faults at the calls of other topics
// have stopped the whole broker.
func (b *Batch) addBystander(ctx context.Context, group *fault.Group) error {
	p := New(b.Probes[0].Config)
	group.ShareCalls(func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()
		_, acknowledged := p.Topic.TryAppend(ctx)
		return acknowledged
	})
	if err := p.Topic.Open(b.open, b.nodes, p.WarnNow); err != nil {
		return err
	}
	return p.Topic.Create(ctx, b.nodes.Processes())
}
