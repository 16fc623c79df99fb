package search

import (
	"context"
	"fmt"

	"purgelab/linearizability/probe/internal/exhaustive"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/run"
)

// callJobs is the number of trials at a time for each core. A trial mostly waits.
const callJobs = 4

// checkCallFaults refuses faults at a call beside others.
func checkCallFaults(names []string) error {
	atCall, other := fault.Needing(names, fault.Script), fault.First(names, func(f *fault.Fault) bool { return !f.AtCall })
	if f := fault.First(names, func(f *fault.Fault) bool { return f.Traces }); f != nil {
		return fmt.Errorf("%s is a step of a script, and breaks nothing", f.Name)
	} else if atCall != nil && other != nil {
		return fmt.Errorf("%s and %s need separate runs of --exhaustive, because faults at calls have scripts of their own", atCall.Name, other.Name)
	}
	return nil
}

// atCalls reports whether the probe puts its faults at file system calls.
func (e *exploring) atCalls() bool { return e.root.Needs(fault.Script) }

// playCalls plays a batch with faults at calls, until the context playing ends. Its cases are then the trials and
// crash states that it has run.
func (e *exploring) playCalls(ctx, playing context.Context, b *sharedRun) {
	b.trials = e.replays.PlayCalls(playing, e.calls, b.cases)
	e.replays.ReplayFailedStates(ctx, b.trials)
	b.cases = nil
	for _, t := range b.trials {
		b.cases, b.probes = append(b.cases, t.Case), append(b.probes, t.Probe)
	}
}

// collectCalls collects each trial of a batch separately, because no other is to blame for its result.
func (e *exploring) collectCalls(b *sharedRun) {
	for i, t := range b.trials {
		e.collect(&sharedRun{cases: []*exhaustive.Case{t.Case}, probes: []*run.Probe{b.probes[i]}, failures: b.failures, alone: t.Alone, cutOff: b.cutOff})
	}
}
