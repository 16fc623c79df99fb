package search

import (
	"fmt"

	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/search/exhaustive"
	"purgelab/linearizability/verdict"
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

// standsInForKill reports whether failing calls have stood in for the kills of a batch; see fault.Group.ShareCalls.
func (e *exploring) standsInForKill(b *sharedRun) bool {
	return len(b.cases) > 1 && e.atCalls() && (!b.isolated || fault.First(b.cases[0].Faults(), (*fault.Fault).KillsAtCall) != nil)
}

// collectCalls takes a batch with faults at calls, and passes the calls of its traces to the plan. It removes the
// trials that must run again, and returns false if those are all.
//
// A trial whose call did not come runs once more, and is then only counted, because a broker's background
// work differs between runs.
func (e *exploring) collectCalls(b *sharedRun) bool {
	shared, standIn := len(b.cases) > 1, e.standsInForKill(b)
	if shared && !b.isolated {
		e.plan.Separate(b.cases)
		return false
	}
	cases, probes := b.cases, b.probes
	b.cases, b.probes, b.alone = nil, nil, !shared
	for i, c := range cases {
		r := probes[i].Result
		if !shared || r.Verdict != verdict.Undecided {
			e.plan.Traced(c, r.Faults, r.Topic, r.Verdict != verdict.Pass)
		}
		switch missed := r.Verdict == verdict.Undecided && script.MissedCall(probes[i].Played); {
		case missed && b.attempt > 0:
			e.plan.Missed(c)
		case missed || standIn && r.Verdict == verdict.Fail:
			e.retries = append(e.retries, &sharedRun{cases: []*exhaustive.Case{c}, attempt: 1})
		default:
			b.cases, b.probes = append(b.cases, c), append(b.probes, probes[i])
		}
	}
	return true
}

// whyNoTrials says why a search with faults at calls has tested nothing, or returns "".
func (e *exploring) whyNoTrials() string {
	switch calls := e.plan.Scopes()[0].Calls; {
	case calls == nil || calls.Hit > 0:
		return ""
	case calls.Seen == 0:
		return "no purge made a call in the data directory; the broker may keep its data elsewhere, or write it later"
	}
	return "no fault has hit its call"
}
