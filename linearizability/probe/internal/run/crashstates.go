package run

import (
	"context"
	"os"
	"slices"

	"purgelab/linearizability/probe/internal/crashstate"
	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
)

// CallRun describes a probe that has played a case with a fault at a call.
func (p *Probe) CallRun(c *exhaustive.Case) *crashstate.Run {
	history := p.recorded
	if history == nil {
		history, _ = os.ReadFile(p.Path(result.HistoryFile)) // without a history, the run has no crash states
	}
	return &crashstate.Run{
		Case: c, Topic: p.Result.Topic, History: history, Played: p.Played, Events: p.Result.Faults, Incomplete: p.Incomplete, Clients: p.clients,
	}
}

// BootCrashStates starts the broker on the crash states that the traces among some probes have recorded; see
// crashstate.Plan.Boot. It returns a run and a decided probe for each state. Those that do not pass keep the
// broker's logs in memory.
func (d *Deployment) BootCrashStates(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case, probes []*Probe) (runs []*crashstate.Run, states []*Probe) {
	traces := make([]*crashstate.Run, len(probes))
	for i, p := range probes {
		traces[i] = p.CallRun(cases[i])
	}
	lead := probes[0]
	patience := crashstate.Patience{Recovery: d.RecoveryTime() + lead.Timeout, Straggler: lead.Timeout}
	runs = plan.Boot(ctx, crashstate.Machine{Cluster: d.Cluster, Patience: patience}, traces)
	d.spent = true
	var logs Logs
	for _, r := range runs {
		trace := probes[slices.Index(traces, r.Trace)]
		p, _ := trace.Sibling(r.Script) // the trace has the same settings
		p.Topic, p.ClusterDir, p.InSearch = trace.Topic, d.Dir(), true
		p.Topic.probe, p.recorded, p.Played, p.Incomplete, p.Errors = p, r.History, r.Played, r.Incomplete, r.Errors
		own, traced := p.Result, trace.Result
		own.Topic, own.Version, own.Semantics, own.Allow, own.Contract = traced.Topic, traced.Version, traced.Semantics, traced.Allow, traced.Contract
		own.Counts, own.Faults = r.Counts, r.Events
		if p.Decide(context.WithoutCancel(ctx)); own.Verdict != verdict.Pass {
			if logs == nil {
				logs = lead.ReadLogs(d)
			}
			p.Retain(logs)
		}
		states = append(states, p)
	}
	return runs, states
}
