package live

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/linearizability/verdict"
)

// quickSettleTimeout bounds the settling of the many replays that only guide a search.
const quickSettleTimeout = 2 * time.Second

// build plays scripts on one build of the server. It keeps the brokers of finished replays running for later ones.
type build struct {
	Pool
	owner *Probe
	stuck traffic.StuckCounters
	// limit is shared with the other build.
	limit clusterLimit

	mu      sync.Mutex
	replays map[string]int // number of replays so far, by script
}

func newBuild(c config.Config, out *play.Output) *build {
	b := &build{owner: New(c), replays: map[string]int{}}
	b.Output, b.owner.Output = out, out
	return b
}

// prepare returns a probe that replays s. Unless it returns an error, the caller must remove the probe's
// temporary output directory.
func (b *build) prepare(ctx context.Context, s *script.Script) (*Probe, error) {
	p, err := b.owner.Sibling(s)
	if p.InSearch = true; err != nil {
		return p, err
	} else if ctx.Err() != nil {
		return p, errors.New("interrupted")
	}
	b.mu.Lock()
	p.Repeat(b.replays[s.Key()])
	b.replays[s.Key()]++
	b.mu.Unlock()
	dir, err := os.MkdirTemp("", "purgelab-replay-")
	p.MoveTo(dir)
	return p, err
}

// playAlone plays a script that has its broker to itself. then is the value of Probe.Then.
func (b *build) playAlone(ctx context.Context, s *script.Script, c play.Conditions, then func(*Deployment, ...*Probe)) *Probe {
	defer b.limit.enter(ctx)()
	p, err := b.prepare(ctx, s)
	if err != nil {
		return p.Abandon(err)
	}
	defer removeTemporary(b.Output, p.Out)
	p.FirstTopicOnly, p.Then, p.Disk = c.FirstTopicOnly, then, cmp.Or(c.Disk, p.Disk)
	if c.Quick {
		p.SettleTimeout = max(min(p.SettleTimeout, quickSettleTimeout), p.MaxPurgeDelay)
	}
	// A replay of several topics may depend on the topics that a broker has had.
	if c.Quick && p.Local() && (s.Others == nil && !c.Fresh || p.Adapter.SlowStart) {
		if p.Shared, err = b.Acquire(ctx, p); err != nil {
			return p.Abandon(err)
		}
		defer func() { b.Release(p.Shared, reusable(p)) }()
	}
	if err := p.Check(ctx); err != nil {
		p.Abandon(err)
	}
	if p.Result.Verdict != verdict.Pass {
		p.Retain(p.ReadLogs(p.Shared))
	}
	return p
}

// newBatch returns a batch of scripts that have the same faults, and need the same servers.
func (b *build) newBatch(sharing Sharing, scripts []*script.Script) *Batch {
	shared := &Batch{Sharing: sharing}
	for _, s := range scripts {
		p, _ := b.owner.Sibling(s) // the plan has validated the scripts' settings
		p.InSearch, shared.Probes = true, append(shared.Probes, p)
	}
	return shared
}

// playBatch plays a batch, and checks its histories. If ctx ends, the scripts that have finished by then keep their verdicts.
func (b *build) playBatch(ctx context.Context, shared *Batch) {
	defer b.limit.enter(ctx)()
	lead := shared.Probes[0]
	host, err := b.prepare(ctx, lead.Script)
	var nodes *Deployment
	if err == nil {
		defer removeTemporary(b.Output, host.Out)
		if err = host.Claim(false); err == nil && host.Local() && shared.Fresh {
			nodes, err = b.Start(ctx, host)
		} else if err == nil && host.Local() {
			nodes, err = b.Acquire(ctx, host)
		}
	}
	for _, p := range shared.Probes {
		p.MoveTo(host.Out)
		if lead.Adapter.SlowStart { // only such a broker is used again
			p.Shared = nodes
		}
		p.Seed, p.Incomplete = host.Seed, err
	}
	if err == nil {
		shared.Play(ctx, nodes)
	}
	var logs play.Logs
	healthy := lead.Adapter.SlowStart && ctx.Err() == nil
	for _, p := range shared.Probes {
		p.Decide(context.WithoutCancel(ctx))
		if healthy = healthy && reusable(p); p.Result.Verdict == verdict.Pass {
			continue
		} else if logs == nil {
			logs = host.ReadLogs(nodes)
		}
		p.Retain(logs)
	}
	if nodes != nil {
		b.Release(nodes, healthy)
	}
}

// reusable reports whether the broker of a replay can serve further ones. A wipe or a failing disk may
// have harmed more than the replay's topic.
func reusable(p *Probe) bool {
	_, skipped := errors.AsType[script.IncompleteError](p.Incomplete)
	erased := fault.First(p.Faults, func(f *fault.Fault) bool { return f.ErasesNode }) != nil
	violation, violated := errors.AsType[*adapter.Violation](p.Incomplete)
	return (p.Incomplete == nil || skipped || violated && violation.OfKeys) && !erased && (!p.Needs(fault.Disk) || p.Result.Verdict == verdict.Pass)
}
