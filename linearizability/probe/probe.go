// Package probe tests the purge of a real broker. It starts the broker on loopback or
// connects to a running one, runs a purge-heavy workload and injects faults. Several times
// it lets the broker settle and reads everything back. It then checks the recorded history
// against the broker's contract.
//
// This package is the API. Each internal package answers one question:
//
//	config     which options does a probe have?
//	adapter    how does a request reach this broker?
//	fault      how is the broker broken, and healed?
//	traffic    what do the clients send, and how is it recorded?
//	script     how is a sequence of requests and faults written, played and shrunk?
//	judging    what is the verdict on this history?
//	run        how does one probe or one batch run?
//	result     what does a probe leave behind?
//	search     which probes run, in a sweep or an exhaustive probe?
//	decision   what runs next, what is the outcome of each script, and what is the verdict?
//	examine    to which finding does this failure belong?
//	baseline   does the older build fail in the same way?
//	crashstate which states can a crash leave, and does the broker recover from each?
//	triage     which failures are one bug, and which are known?
//	reproduce  which short script shows this failure?
//	bugreport  what does the broker's maintainer read?
//
// docs/brokers.md is the guide, and docs/probe.md lists the targets, faults and limits.
package probe

import (
	"context"
	"errors"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// Run probes a broker and writes the output directory. A broker that does not start or
// answer makes the result undecided, and so does the end of ctx. When Run returns, the
// processes, mounts and topic that it created are gone, or a warning names them.
func Run(ctx context.Context, o Options) (*Result, error) {
	c, err := config.New(o)
	if err == nil && c.Baseline != "" && c.Script == nil {
		err = config.ErrBaselineNeedsScripts
	}
	if err != nil {
		return nil, live.Usage(err)
	}
	return runAttempts(ctx, c)
}

// runOnce runs a probe, checks its history, and reports the result.
func runOnce(ctx context.Context, p *live.Probe) error {
	if err := p.Check(ctx); err != nil {
		return err
	}
	r := reproduce.NewReplayer(p)
	r.Judge(ctx, p)
	r.Close()
	if p.Result.Verdict == verdict.Fail {
		if err := live.UnlessInternal(p.Guard(func() error { return reproduce.Explain(ctx, p) })); err != nil {
			return err
		}
	}
	return bugreport.WriteFiles(p)
}

// runAttempts runs a probe. It repeats a replay until one fails, or as many have passed as the script has
// attempts. A race may end so that a later step cannot run, and such replays do not count.
func runAttempts(ctx context.Context, c config.Config) (*Result, error) {
	// Replays may be incomplete this many times for each that passes, and before the first.
	const maxIncomplete = 10
	for attempt, passed := 1, 0; ; attempt++ {
		p := live.New(c)
		r := p.Result
		if c.Script != nil {
			r.Attempts = attempt
		}
		if err := runOnce(ctx, p); err != nil {
			return nil, err
		}
		_, stepFailed := errors.AsType[script.IncompleteError](p.Incomplete)
		if r.Verdict == verdict.Pass {
			passed++
		} else if r.Verdict == verdict.Fail || !stepFailed || ctx.Err() != nil || attempt-passed == maxIncomplete*(passed+1) {
			return r, nil
		}
		if c.Script == nil || c.Script.Attempts == 1 || passed == c.Script.Attempts {
			return r, nil
		}
		c.Force = true
		c.Repeat(1)
	}
}
