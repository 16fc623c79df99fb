// Package probe tests the purge of a real broker. It starts the broker on loopback or
// connects to a running one, runs a purge-heavy workload and injects faults. Several times
// it lets the broker settle and reads everything back. It then checks the recorded history
// against the broker's contract.
//
// This package is the API. Package search leads each probe through four stages, in one direction:
//
//	plan     which scripts run, with which faults, and in which order?
//	play     what does a build reply to a script?
//	decide   what is the outcome of each script, and what is the verdict?
//	explain  which failures are one bug, and what does the broker's maintainer read?
//
// The other internal packages define what the stages share: options, adapters, faults, scripts and results.
//
// docs/brokers.md is the guide, and docs/probe.md lists the targets, faults and limits.
package probe

import (
	"context"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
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
		return nil, play.Usage(err)
	}
	return runAttempts(ctx, c)
}

// runAttempts runs a probe. It repeats a replay until one fails, or until the script has had its attempts. A race may
// end so that a later step cannot run, and such replays do not count. A fault may also leave damage on which the broker
// may refuse to start. The replay can then no longer pass, but a later attempt may still fail.
func runAttempts(ctx context.Context, c config.Config) (*Result, error) {
	// Replays may be incomplete this many times for each that counts, and before the first.
	const maxIncomplete = 10
	var refusal *undecided.Reason
	var premise search.Premise
	for attempt, counted := 1, 0; ; attempt++ {
		if c.Script != nil {
			c.Attempt = attempt
		}
		p, err := search.RunOne(ctx, c, &premise)
		if err != nil {
			return nil, err
		}
		r := p.Result
		switch {
		case c.Script == nil || c.Script.Attempts == 1:
			return r, nil
		case r.Verdict == verdict.Pass:
			counted++
		case r.Verdict == verdict.Fail || ctx.Err() != nil:
			return r, nil
		case p.Run.RefusedToStart:
			counted++
			refusal = r.ReasonName.Because("in attempt %d (seed %d), %s", attempt, c.Seed, r.Reason)
		case !p.Run.SkippedStep() || attempt-counted == maxIncomplete*(counted+1):
			return r, nil
		}
		if counted == c.Script.Attempts {
			if r.Verdict == verdict.Pass && refusal != nil {
				return r, p.MarkUndecided(refusal.Name().Because("%s; the saved files are those of the last attempt, which passed", refusal))
			}
			return r, nil
		}
		c.Force = true
		c.Repeat(1)
	}
}
