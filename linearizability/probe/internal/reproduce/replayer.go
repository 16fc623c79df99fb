// Package reproduce replays scripts, alone or in batches, and turns a failure into a short script. It replays
// ever smaller scripts, confirms the smallest that fails on new brokers, and writes that script and its bug report.
// With a baseline, only the violations that the baseline lacks count as a failure.
package reproduce

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/script"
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
// of finished replays running for later ones. Its methods are safe for concurrent use.
type Replayer struct {
	live.Pool
	// Topics is the number of topics without consumers that a batch may have. If it is 0, every script runs alone.
	Topics  int
	Sharing live.Sharing

	owner *live.Probe
	// old replays scripts on the baseline. It is nil if there is none.
	old *Replayer
	// compares is set for both builds if there is a baseline.
	compares bool
	// comparisons counts the calls of Compare. oldStates holds, by script, a function that returns the baseline's crash states.
	comparisons atomic.Int64
	oldStates   sync.Map
	// sampling lets one comparison at a time play its rounds, which are enough to load the machine.
	sampling sync.Mutex
	// besideBatches is set by RunBesideBatches.
	besideBatches bool

	mu      sync.Mutex
	replays map[string]int // number of replays so far, by script
}

// NewReplayer returns a replayer whose warnings go to owner. The caller must Close it.
func NewReplayer(owner *live.Probe) *Replayer {
	r := &Replayer{owner: owner, replays: map[string]int{}}
	r.Size, r.Output = 1+r.jobs(), owner.Output
	if owner.Baseline != "" {
		old := live.New(owner.OnBaseline())
		old.Output = owner.Output
		r.old = NewReplayer(old)
		r.compares, r.old.compares = true, true
	}
	return r
}

// Close stops the idle brokers. No other call may be running.
func (r *Replayer) Close() {
	if r.Pool.Close(); r.old != nil {
		r.old.Close()
	}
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

// conditions are those of one replay.
type conditions struct {
	// class is the class of violation that the replay looks for.
	class broker.Class
	// quick lets the replay use the broker of an earlier one, and shortens its waits.
	quick bool
	// fresh gives a quick replay a new broker all the same, unless that is slow to start.
	fresh bool
	// disk, if not empty, replaces the probe's kind of disk.
	disk string
	// then is the value of live.Probe.Then.
	then func(*live.Deployment, ...*live.Probe)
}

// prepare returns a probe that replays s. Unless it returns an error, the caller must remove the probe's
// temporary output directory.
func (r *Replayer) prepare(ctx context.Context, s *script.Script) (*live.Probe, error) {
	p, err := r.owner.Sibling(s)
	if err != nil {
		return p, err
	} else if ctx.Err() != nil {
		return p, errors.New("interrupted")
	}
	r.mu.Lock()
	p.Repeat(r.replays[s.Key()])
	r.replays[s.Key()]++
	r.mu.Unlock()
	dir, err := os.MkdirTemp("", "purgelab-replay-")
	p.MoveTo(dir)
	return p, err
}

// Alone replays a script on a new broker. The result keeps its history and logs in memory; see live.Probe.Store.
func (r *Replayer) Alone(ctx context.Context, s *script.Script) *live.Probe {
	return r.alone(ctx, s, conditions{})
}

func (r *Replayer) alone(ctx context.Context, s *script.Script, c conditions) *live.Probe {
	p, err := r.prepare(ctx, s)
	if err != nil {
		return p.Abandon(err)
	}
	defer r.owner.RemoveTemporary(p.Out)
	p.FirstTopicOnly, p.InSearch = c.class != "", true
	if p.Then = c.then; c.disk != "" {
		p.Disk = c.disk
	}
	if c.quick {
		p.SettleTimeout = max(min(p.SettleTimeout, replaySettleTimeout), p.MaxPurgeDelay)
	}
	// A replay of several topics may depend on the topics that a broker has had.
	if c.quick && p.Local() && (s.Others == nil && !c.fresh || p.Adapter.SlowStart) {
		if p.Shared, err = r.Acquire(ctx, p); err != nil {
			return p.Abandon(err)
		}
		defer func() { r.Release(p.Shared, reusable(p)) }()
	}
	if err := p.Check(ctx); err != nil {
		p.Abandon(live.Usage(err))
	}
	if !c.quick {
		p.Retain(p.ReadLogs(nil))
	}
	if c.class == broker.NodeFailed && ctx.Err() == nil {
		return r.Blamed(p)
	}
	return p
}

// reusable reports whether the broker of a replay can serve further ones. A wipe or a failing disk may
// have harmed more than the replay's topic.
func reusable(p *live.Probe) bool {
	_, skipped := errors.AsType[script.IncompleteError](p.Incomplete)
	erased := fault.First(p.Faults, func(f *fault.Fault) bool { return f.ErasesNode }) != nil
	return (p.Incomplete == nil || skipped) && !erased && (!p.Needs(fault.Disk) || p.Result.Verdict == verdict.Pass)
}

// replay replays a script alone, and reports whether it shows the class of violation or a stronger sign of the
// same harm. With any other violation, a rare bug would shrink into a common one. If there is a baseline,
// the result has only the violations that the baseline lacks.
func (r *Replayer) replay(ctx context.Context, s *script.Script, c conditions) (_ *live.Probe, shows bool) {
	p := r.alone(ctx, s, c)
	showsClass := func() bool { return triage.Shows(triage.Classes(p.Result.Violations), c.class) }
	if r.old == nil || len(p.Result.Violations) == 0 {
		return p, showsClass()
	}
	// The comparison also finds the wrong facts that an earlier violation hides from the checker.
	compared := r.subtract(ctx, p, r.old.alone(ctx, s, c))
	p = compared.Probe
	return p, showsClass() && slices.Contains(compared.screened[0].Facts, decision.Absent)
}

// shrinker returns a shrinker for which a script fails if it shows a class of violation.
func (r *Replayer) shrinker(class broker.Class, fresh bool) *script.Shrinker {
	fails := func(ctx context.Context, s *script.Script) bool {
		_, shows := r.replay(ctx, s, conditions{class: class, quick: true, fresh: fresh})
		return shows
	}
	k := &script.Shrinker{Fails: fails, Jobs: r.jobs(), FixedNodes: !r.owner.Local() || r.owner.NodeCommand != ""}
	if r.Topics > 1 && class != broker.NodeFailed {
		k.FailEach = func(ctx context.Context, scripts []*script.Script) (failed []bool) {
			for _, p := range r.PlayAll(ctx, scripts) {
				failed = append(failed, triage.Shows(triage.Classes(p.Result.Violations), class))
			}
			return failed
		}
	}
	return k
}
