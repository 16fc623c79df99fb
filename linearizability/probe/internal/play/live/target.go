package live

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
)

// target describes the probe's broker to the runner. nodes is nil unless the probe has started it. A broker that
// serves a batch has many topics to recover, and gets more time.
func (p *Probe) target(nodes *Deployment, inBatch bool) *runner.Target {
	recovery := sync.OnceValue(func() runner.Limit {
		limit := StartTimeout
		if nodes != nil && inBatch {
			limit = 2 * nodes.recoveryTime(p)
		} else if nodes != nil {
			limit = nodes.recoveryTime(p)
		}
		switch {
		case nodes == nil || p.Nodes > 1: // the leader may be elected only after the recovery
			limit += 2 * p.SettleTimeout
		case p.Impatient:
			return runner.Limit{Duration: p.Timeout + 3*nodes.startup, Origin: "the limit while the probe looks for the cause of a hang"}
		case inBatch: // a hang is replayed twice, and must still be reported within two minutes
			limit = max(min(limit, 3*recoveryTimeout/2+6*nodes.startup), 2*p.SettleTimeout)
		default:
			limit = max(limit, 2*p.SettleTimeout)
		}
		return runner.Limit{Duration: limit + p.Timeout, Origin: "the limit for a recovery, which --settle-timeout raises"}
	})
	if nodes != nil && p.Impatient {
		nodes.SetStopTimeout(p.Timeout)
	} else if nodes != nil {
		nodes.SetStopTimeout(max(cluster.StopTimeout, 3*p.SettleTimeout))
	}
	return &runner.Target{
		Timeout: p.Timeout,
		Nemesis: fault.Nemesis{
			FaultCommand: p.FaultCommand, HealCommand: p.HealCommand, Logs: p.LogsDir(), Cluster: nodes.Processes(),
			Rand: rand.New(rand.NewPCG(p.Seed, config.FaultStream)), Record: p.RecordFault, Background: p.background,
			PortsUnknown: !p.KnowsPorts(),
		},
		Patience: runner.Patience{Start: startLimit, Recovery: recovery, Refusals: runner.Limit{Duration: p.SettleTimeout, Origin: "--settle-timeout"}},
		Waiting:  p.Remind,
		ServesNewTopic: func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
			defer cancel()
			other, create := p.companion(p.Adapter.Open, nodes)
			defer other.Discard(ctx)
			topic, err := create(ctx)
			return err == nil && topic.Works(ctx)
		},
	}
}

// job returns the probe's script for the runner. create must create the probe's topic.
func (p *Probe) job(create func(context.Context) error) runner.Job {
	return runner.Job{Script: p.Script, Jitter: p.Repeated, EndsWithTrace: p.Then != nil, Create: func(ctx context.Context) (runner.Topic, error) {
		if err := create(ctx); err != nil {
			return runner.Topic{}, err
		}
		if err := p.Script.Check(&p.Topic.Profile); err != nil {
			return runner.Topic{}, play.Usage(fmt.Errorf("%s: %w", p.Replay, err))
		}
		p.Say("replaying %d steps on %s", len(p.Script.Steps), p.Topic.Profile.Version)
		return p.Topic.describe(), nil
	}}
}

// companion returns a further topic with the probe's settings, and the function that creates it.
func (p *Probe) companion(open func(adapter.Config) (adapter.Broker, error), nodes *Deployment) (*Topic, func(context.Context) (runner.Topic, error)) {
	other := New(p.Config)
	other.Output, other.Shared = p.Output, p.Shared
	return &other.Topic, func(ctx context.Context) (runner.Topic, error) {
		err := other.Topic.Open(open, nodes, p.WarnNow)
		if err == nil {
			err = other.Topic.Create(ctx, nodes.Processes())
		}
		return other.Topic.describe(), err
	}
}

// take copies a recording's results into the probe, and reports its warnings.
func (p *Probe) take(r *runner.Recording) {
	p.Recording, p.Played, p.Errors, p.Unexplained, p.Incomplete = r, r.Played, r.Errors, r.Unexplained, r.Incomplete
	p.Result.Counts, p.Result.Space, p.Result.Faults = r.Counts, r.Space, append([]fault.Event{}, r.Events...)
	if r.Counts.Operations > 0 && p.Script != nil && errors.Is(r.Incomplete, adapter.ErrSetup) { // the script names something unknown
		p.Incomplete = play.Usage(r.Incomplete)
	}
	if errors.Is(r.Incomplete, cluster.ErrMissed) {
		p.Incomplete = play.Usage(r.Incomplete)
	}
	if r.Health.Crashes > 0 && !errors.Is(r.Incomplete, adapter.ErrCrashed) {
		p.Warn("with no fault active, %v", r.Health.LastCrash)
	}
	for _, step := range r.Played {
		if step.RaceError != nil {
			p.Warn("a request failed during a race: %s", excerpt.Message(step.RaceError.Error()))
		}
		if step.Hang != nil {
			p.Warn("a request timed out between a failed call and the restart: %s", excerpt.Message(step.Hang.Error()))
		}
	}
	if r.Overdue {
		p.warnOfOverdue()
	}
}

// takeInMemory is take for a probe that has no history file.
func (p *Probe) takeInMemory(r *runner.Recording) {
	p.take(r)
	p.recorded, p.Incomplete = r.History, p.Guard(func() error { return p.Incomplete }) // logs an internal error
}

func (p *Probe) warnOfOverdue() {
	p.WarnNow("the broker had not caught up after %s (--settle-timeout), so its reads were checked without waiting longer", p.SettleTimeout)
}
