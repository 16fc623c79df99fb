package search

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
)

// impatientSettleTimeout replaces Options.SettleTimeout in an impatient run.
const impatientSettleTimeout = 300 * time.Millisecond

// sharedRun is one run of a batch of scripts, which share a broker and its faults.
type sharedRun struct {
	index int // among all runs of the probe
	cases []*exhaustive.Case
	// repeated is set if the scripts were undecided in an earlier run.
	repeated bool
	// impatient shortens the wait for the broker to catch up; see exploring.neverCatchesUp.
	impatient bool

	// finished is set once the outcomes may be read.
	finished bool
	outcomes []sharedOutcome
	// crashed is set if a node exited by itself, which ended the run.
	crashed bool
	// isolated is set if the scripts had faults at calls, each of which affected only its own topic.
	isolated bool
}

// sharedOutcome is the result of one script of a sharedRun.
type sharedOutcome struct {
	exhaustive.Outcome
	// probe has the script's options, topic, contract and faults. It and history may be nil after a pass.
	probe   *run.Probe
	history []byte
	// errorFree is set if every request of a shared run got its reply.
	errorFree bool
}

// runBatch plays the scripts of a batch at the same time, each on its own topic.
func (e *exploring) runBatch(ctx context.Context, b *sharedRun) {
	b.outcomes = make([]sharedOutcome, len(b.cases))
	play := e.playShared
	if e.atCalls() && len(b.cases) == 1 {
		play = e.playAlone
	}
	if err := play(ctx, b); err != nil {
		for i := range b.outcomes {
			if o := &b.outcomes[i]; o.Verdict != verdict.Fail {
				o.Verdict, o.Err = verdict.Undecided, err
			}
		}
	}
}

func (e *exploring) playShared(ctx context.Context, b *sharedRun) (err error) {
	lead := e.replays.Prepare(b.cases[0].Script)
	if lead == nil {
		return errors.New("could not prepare the script")
	}
	defer e.root.RemoveTemporary(lead.Out)
	if b.impatient {
		lead.SettleTimeout = max(min(lead.SettleTimeout, impatientSettleTimeout), lead.MaxPurgeDelay)
	}
	nodes, release, err := e.broker(ctx, lead)
	if err != nil {
		return err
	}
	healthy := false
	defer func() { release(healthy) }()
	open := lead.Adapter.Open
	if e.pooled {
		var closePool func()
		open, closePool = lead.Adapter.Pool()
		defer closePool()
	}
	group := fault.NewGroup(&fault.Nemesis{
		FaultCommand: lead.FaultCommand, HealCommand: lead.HealCommand, Logs: lead.Path(result.LogsDir),
		Cluster: nodes.Processes(), Recorder: traffic.NewRecorder(io.Discard, strings.NewReplacer()),
		Rand: rand.New(rand.NewPCG(lead.Seed+uint64(b.index), config.FaultStream)), Record: func(fault.Event) {},
	}, len(b.cases))

	if e.atCalls() {
		if err := e.addBystander(ctx, lead, nodes, group, open); err != nil {
			return err
		}
	}

	playing, stop := context.WithCancel(ctx)
	exited := make(chan error, 1)
	go func() {
		err := group.Watch(playing)
		if err != nil {
			stop()
		}
		exited <- err
	}()
	var members sync.WaitGroup
	for i, c := range b.cases {
		members.Go(func() {
			o := &b.outcomes[i]
			play := func() error { *o = e.playMember(playing, lead, c.Script, nodes, group, open); return nil }
			if err := adapter.Guard(play); err != nil { // the script's run alone keeps the history and the stack
				o.Verdict, o.Err = verdict.Undecided, err
			}
		})
	}
	members.Wait()
	stop()
	crash := <-exited
	b.crashed, healthy = crash != nil, crash == nil && ctx.Err() == nil
	b.isolated = healthy && group.Isolated()
	for _, o := range b.outcomes {
		healthy = healthy && reproduce.Reusable(lead, o.Verdict, o.Err)
	}
	return errors.Join(crash, group.Close(ctx))
}

// playMember plays one script of a batch on a new topic. It joins the group and leaves it again.
func (e *exploring) playMember(
	ctx context.Context, lead *run.Probe, s *script.Script, nodes *run.Deployment, group *fault.Group, open func(adapter.Config) (adapter.Broker, error),
) (o sharedOutcome) {
	member := group.Join()
	defer member.Leave()
	o.Verdict = verdict.Undecided
	p, err := sibling(lead, s)
	if err == nil {
		err = p.Topic.Open(open, nodes, e.root.WarnNow)
	}
	if o.Err = err; err != nil {
		return o
	}
	if b, ok := p.Topic.Broker.(adapter.ProcessKeeping); ok && e.keepsProcesses {
		defer b.KeepProcess()()
	}
	o.Err = member.Await(ctx, run.StartTimeout, run.AttemptTimeout, func(ctx context.Context) error { return p.Topic.Create(ctx, nil) })
	defer e.discardTopic(ctx, p)
	if o.Err != nil {
		return o
	}

	var history bytes.Buffer
	clients, recorder := p.Topic.Connect(&history)
	defer clients.Close()
	member.Attach(p.Result.Topic, p.Topic.Broker, recorder)
	await := func(ctx context.Context, f func(context.Context) error) error {
		return member.Await(ctx, e.recovery, 2*e.root.SettleTimeout+p.Timeout, f)
	}
	if o.Err = await(ctx, clients.Inspect); o.Err != nil {
		o.Err = fmt.Errorf("could not read the new topic: %w", o.Err)
	} else if p.Needs(fault.Disk) {
		o.Err = member.WriteBack(ctx)
	}
	if o.Err == nil && p.Nodes > 1 && p.Adapter.Search.SharedLog {
		o.Err = member.TakeTurn(ctx)
	}
	if o.Err != nil {
		return o
	}
	recorder.FaultFree()
	o.Outcome = exhaustive.Play(ctx, s, script.Stage{Traffic: clients, Nemesis: member, Await: await}, &p.Topic.Contract, recorder, &history)
	counts := recorder.Counts()
	o.errorFree = counts.Failed+counts.Unknown == 0
	if o.Verdict != verdict.Pass || e.atCalls() {
		p.Result.Counts, p.Result.Faults, p.Played = counts, append(p.Result.Faults, member.Events...), o.Played
		o.probe, o.history = p, history.Bytes()
	}
	return o
}

// sibling returns a probe with a new topic, which replays s with p's other options.
func sibling(p *run.Probe, s *script.Script) (*run.Probe, error) {
	c, err := p.ForScript(s)
	return run.New(c), err
}

// broker returns the nodes for p's batch, or nil if the broker is already running. The caller must call
// release. Only a healthy broker that is slow to start is used again.
func (e *exploring) broker(ctx context.Context, p *run.Probe) (nodes *run.Deployment, release func(healthy bool), err error) {
	if err := result.Claim(p.Out, false); err != nil || !p.Local() {
		return nil, func(bool) {}, err
	}
	nodes, err = e.replays.Acquire(ctx, p)
	return nodes, func(healthy bool) { e.replays.Release(nodes, healthy && p.Adapter.SlowStart) }, err
}

// discardTopic deletes p's topic, unless its broker is about to be removed.
func (e *exploring) discardTopic(ctx context.Context, p *run.Probe) {
	switch {
	case !p.Local():
		p.Owner = e.root.Output
		p.Topic.Delete(ctx)
		p.Owner = nil
	case p.Adapter.SlowStart:
		p.Topic.Drop(ctx)
	}
}
