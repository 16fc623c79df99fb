package live

import (
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/verdict"
)

// sharedRefusals bounds the wait for a topic whose requests a node refuses after a boot that other topics share.
var sharedRefusals = runner.Limit{Duration: time.Second, Origin: "the limit for one of several crash states"}

// BootCrashStates starts the broker on the crash states that the traces among some probes have recorded; see
// play.BootCrashStates. It returns a run and a decided probe for each state. Those that do not pass keep the
// broker's logs in memory.
func (d *Deployment) BootCrashStates(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case, probes []*Probe) (runs []*crashstate.Run, states []*Probe) {
	traces := make([]*crashstate.Run, len(probes))
	for i, p := range probes {
		traces[i] = &crashstate.Run{Case: cases[i], Recording: p.Recording}
	}
	lead := probes[0]
	// The search plays a state that is undecided again, alone and with its usual patience.
	target, brief := lead.target(d, false), runner.Limit{Duration: lead.Timeout, Origin: "--timeout"}
	if target.Straggler, target.Refusals = brief, brief; len(probes) > 1 {
		target.Refusals = sharedRefusals
	}
	runs = play.BootCrashStates(ctx, plan, target, traces)
	d.spent = true
	var logs play.Logs
	for _, r := range runs {
		trace := probes[slices.Index(traces, r.Trace)]
		p, _ := trace.Sibling(r.Script) // the trace has the same settings
		p.Topic, p.InSearch = trace.Topic, true
		p.Topic.probe = p
		p.takeInMemory(r.Recording)
		own, traced := p.Result, trace.Result
		own.Topic, own.Version, own.Semantics, own.Allow, own.Contract = traced.Topic, traced.Version, traced.Semantics, traced.Allow, traced.Contract
		p.Decide(context.WithoutCancel(ctx))
		if own.Verdict != verdict.Pass {
			if logs == nil {
				logs = lead.ReadLogs(d)
			}
			p.Retain(trace.WithWithheld(logs)) // the trace's topic has got the replies
		}
		states = append(states, p)
	}
	return runs, states
}
