// Package reproduce turns a failure into a short script. It replays ever smaller scripts, confirms the
// smallest that fails on new brokers, and writes that script and its bug report.
package reproduce

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

const (
	// replayJobs is the number of replays at a time on a broker that starts quickly and then
	// mostly waits for elections, for its disk to be quiet, or for a processor.
	replayJobs = 4
	// replaySettleTimeout bounds the settling of the many replays that only guide the search.
	replaySettleTimeout = 2 * time.Second
)

// Replayer replays scripts with the options of a probe, in temporary directories. It keeps the brokers
// of finished replays running for later ones. It is safe for concurrent use.
type Replayer struct {
	run.Pool
	owner *run.Probe
	// besideBatches is set by RunBesideBatches.
	besideBatches bool
	// blamesNodes is set while a confirmed failure of a node is being shrunk.
	blamesNodes atomic.Bool

	mu      sync.Mutex
	replays map[string]int // number of replays so far, by script
}

// NewReplayer returns a replayer whose warnings go to owner. The caller must Close it.
func NewReplayer(owner *run.Probe) *Replayer {
	r := &Replayer{owner: owner, replays: map[string]int{}}
	r.Size, r.Output = 1+r.jobs(), owner.Output
	return r
}

// RunBesideBatches says that batches of scripts keep the processors busy, and so delay each request of a
// replay. It must precede the first replay.
func (r *Replayer) RunBesideBatches() {
	r.besideBatches = true
	r.Size = 1 + r.jobs()
}

// jobs is the number of replays that may run at a time.
func (r *Replayer) jobs() int {
	if o := r.owner; o.Local() && !o.Adapter.SlowStart && (r.besideBatches || o.Nodes > 1 && len(o.Faults) > 0 || o.Needs(fault.Script)) {
		return replayJobs
	}
	return 1
}

// Prepare returns a probe that replays s, or nil if that is not possible. The caller must remove its
// temporary output directory.
func (r *Replayer) Prepare(s *script.Script) *run.Probe {
	c, err := r.owner.ForScript(s)
	if err != nil {
		return nil
	}
	r.mu.Lock()
	c.Repeat(r.replays[s.Key()])
	r.replays[s.Key()]++
	r.mu.Unlock()
	if c.Out, err = os.MkdirTemp("", "purgelab-replay-"); err != nil {
		r.owner.Warn("could not replay: %v", err)
		return nil
	}
	p := run.New(c)
	p.Owner = r.owner.Output
	return p
}

// fresh replays a script on a new broker, and passes the replay to examine. The script's faults hit the
// given kind of disk.
func (r *Replayer) fresh(ctx context.Context, s *script.Script, disk string, examine func(*run.Probe)) {
	p := r.Prepare(s)
	if p == nil {
		return
	}
	defer r.owner.RemoveTemporary(p.Out)
	p.Disk, p.BlamesNodes = disk, r.blamesNodes.Load()
	if err := p.Check(ctx); err != nil {
		p.Result.Verdict, p.Result.Reason = verdict.Undecided, err.Error()
	}
	_ = p.Guard(func() error { examine(p); return nil }) // Guard warns
}

// Violations replays a script, if possible on the broker of an earlier replay, and returns its violations.
func (r *Replayer) Violations(ctx context.Context, s *script.Script) []check.Violation {
	p := r.Prepare(s)
	if p == nil {
		return nil
	}
	defer r.owner.RemoveTemporary(p.Out)
	p.BlamesNodes = r.blamesNodes.Load()
	p.SettleTimeout = max(min(p.SettleTimeout, replaySettleTimeout), p.MaxPurgeDelay)
	if p.Local() {
		var err error
		if p.Shared, err = r.Acquire(ctx, p); err != nil {
			return nil
		}
		defer func() { r.Release(p.Shared, Reusable(p, p.Result.Verdict, p.Incomplete)) }()
	}
	_ = p.Check(ctx) // a script that the broker does not take shows no violation
	return p.Result.Violations
}

// Reusable reports whether the broker of a replay can serve further ones. A wipe or a failing disk may
// have harmed more than the replay's topic.
func Reusable(p *run.Probe, v verdict.Verdict, incomplete error) bool {
	_, skipped := errors.AsType[script.IncompleteError](incomplete)
	erased := fault.First(p.Faults, func(f *fault.Fault) bool { return f.ErasesNode }) != nil
	return (incomplete == nil || skipped) && !erased && (!p.Needs(fault.Disk) || v == verdict.Pass)
}

// pursue prepares the replays for a class of violation, until the caller calls done.
func (r *Replayer) pursue(class broker.Class) (done func()) {
	r.blamesNodes.Store(class == broker.NodeFailed)
	return func() { r.blamesNodes.Store(false) }
}

// shrinker returns a shrinker for which a script fails if it shows a class of violation, or a stronger sign
// of the same harm. With any other violation, a rare bug would shrink into a common one.
func (r *Replayer) shrinker(class broker.Class) *script.Shrinker {
	fails := func(ctx context.Context, s *script.Script) bool {
		return triage.Shows(triage.Classes(r.Violations(ctx, s)), class)
	}
	return &script.Shrinker{Fails: fails, Jobs: r.jobs(), FixedNodes: !r.owner.Local() || r.owner.External()}
}
