package reproduce

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// Trial is a script of a search with faults at calls that has been played.
type Trial struct {
	Case  *exhaustive.Case
	Probe *live.Probe
	// Alone is set if the script itself has run on a broker of its own.
	Alone bool
	// derived is set for a crash state that was derived from a recording.
	derived bool
}

// PlayCalls plays a batch of a plan, and then the crash states of its traces. It returns the trials that the
// plan has not accounted for; see crashstate.Plan.Absorbs. With a baseline, it also returns those with a
// live.Probe.Refusal, which the plan has already counted.
func (r *Replayer) PlayCalls(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case) (trials []Trial) {
	var probes, states []*live.Probe
	var runs []*crashstate.Run
	boot := func(nodes *live.Deployment, played ...*live.Probe) {
		runs, states = nodes.BootCrashStates(ctx, plan, cases, played)
	}
	alone, isolated := len(cases) == 1, true
	if alone {
		probes = []*live.Probe{r.alone(ctx, cases[0].Script, conditions{then: boot})}
	} else {
		scripts := make([]*script.Script, len(cases))
		for i, c := range cases {
			scripts[i] = c.Script
		}
		b := r.NewBatch(scripts)
		for _, p := range b.Probes {
			p.Then = boot
		}
		r.Play(ctx, b)
		probes, isolated = b.Probes, b.Isolated
	}
	take := func(played *crashstate.Run, p *live.Probe, alone bool) {
		p.Then = nil // it holds the recordings
		interrupted := ctx.Err() != nil && p.Result.Verdict == verdict.Undecided
		if interrupted || !plan.Absorbs(played, p.Result.Verdict) || r.old != nil && p.Refusal() != nil {
			trials = append(trials, Trial{Case: played.Case, Probe: p, Alone: alone, derived: played.Trace != nil})
		}
	}
	// The scripts of a batch that was not isolated run again, each alone. One keeps a failure of the node, which
	// may not repeat that way. After a failed call, another topic's fault may excuse it.
	witness := -1
	if cases[0].Find(fault.ErrorCall.Verb) == nil {
		witness = slices.IndexFunc(probes, func(p *live.Probe) bool { return p.NodeFailure() != nil || p.Unexplained })
	}
	for i, p := range probes {
		if isolated || p.Result.Verdict == verdict.Fail || i == witness {
			take(&crashstate.Run{Case: cases[i], Recording: p.Recording}, p, alone)
		} else {
			plan.Separate(cases[i])
		}
	}
	for i, p := range states {
		take(runs[i], p, false)
	}
	return trials
}

// ReplayFailedStates prepares trials for their comparison with the baseline, if there is one. The baseline can only
// replay a script, and a replay sends more reads than follow the boot of a crash state. So a replay on the new build
// takes the place of each failed crash state, if it shows the same violations.
func (r *Replayer) ReplayFailedStates(ctx context.Context, trials []Trial) {
	var failed []*Trial
	var scripts []*script.Script
	for i := range trials {
		if t := &trials[i]; r.old != nil && t.derived && t.Probe.Result.Verdict == verdict.Fail {
			failed, scripts = append(failed, t), append(scripts, t.Probe.Script)
		}
	}
	for i, replay := range r.playAll(ctx, r, scripts, conditions{}) {
		lacks := func(c broker.Class) bool { return !triage.Shows(triage.Classes(replay.Result.Violations), c) }
		if t := failed[i]; !slices.ContainsFunc(triage.Classes(t.Probe.Result.Violations), lacks) {
			t.Probe = replay
		}
	}
}

// crashStates serves a build that never makes the call that s names. It returns a replay for each crash state or
// failed call of the same request, with the rest of s after it. The result is empty if the request cannot be traced.
func (r *Replayer) crashStates(ctx context.Context, s *script.Script) []*live.Probe {
	scripts := crashstate.Alternatives(s, func(trace *script.Script) *runner.Recording {
		return r.alone(ctx, trace, conditions{then: func(*live.Deployment, ...*live.Probe) {}}).Recording
	})
	return slices.DeleteFunc(r.playAll(ctx, r, scripts, conditions{}), func(p *live.Probe) bool {
		return p.Result.Verdict == verdict.Undecided && p.Recording.Missed() // a call of the broker's background work
	})
}

// preferExt4 replaces a state that only POSIX allows by the one that ext4 would leave, if that does the same harm.
func (r *Replayer) preferExt4(ctx context.Context, s *script.Script, class broker.Class) *script.Script {
	journaled, c := s.Journaled(), conditions{class: class, quick: true}
	if journaled == nil {
		return s
	}
	p, _ := r.replay(ctx, s, c)
	if only := fault.OnlyPOSIX(p.Result.Faults); only != nil && *only {
		if _, shows := r.replay(ctx, journaled, c); shows {
			return journaled
		}
	}
	return s
}
