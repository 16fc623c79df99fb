package live

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/plan/crashstate"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// PlayCalls implements play.Player.
func (pl *Player) PlayCalls(ctx context.Context, plan *crashstate.Plan, cases []*exhaustive.Case) (trials []play.Trial) {
	defer pl.takeTurn()()
	var probes, states []*Probe
	var runs []*crashstate.Run
	boot := func(nodes *Deployment, played ...*Probe) {
		if cases[0].Clients() == 1 { // a race has no crash states, and may run on a broker that the probe did not start
			runs, states = nodes.BootCrashStates(ctx, plan, cases, played)
		}
	}
	on, isolated := pl.builds[play.UnderTest], true
	if len(cases) == 1 {
		probes = []*Probe{on.playAlone(ctx, cases[0].Script, play.Conditions{}, boot)}
	} else {
		b := on.newBatch(pl.sharing, exhaustive.Scripts(cases))
		for _, p := range b.Probes {
			p.Then = boot
		}
		pl.playPlanned(ctx, on, b)
		probes, isolated = b.Probes, b.Isolated
	}
	for i, p := range probes {
		trials = append(trials, play.Trial{Case: cases[i], Recording: p.Finished(), Calls: p.Recording, Interfered: !isolated})
	}
	for i, p := range states {
		trials = append(trials, play.Trial{Case: runs[i].Case, Recording: p.Finished(), Calls: p.Recording})
	}
	if pl.root.Baseline != "" {
		pl.replayFailedStates(ctx, trials[len(probes):])
	}
	return trials
}

// replayFailedStates makes crash states comparable with the baseline. The baseline can only replay a script, and
// a replay sends more reads than follow the boot of a crash state. So a replay on the new build
// takes the place of each failed crash state, if it shows the same violations.
func (pl *Player) replayFailedStates(ctx context.Context, states []play.Trial) {
	var failed []*play.Trial
	var scripts []*script.Script
	for i, t := range states {
		if t.Result.Verdict == verdict.Fail {
			failed, scripts = append(failed, &states[i]), append(scripts, t.Script)
		}
	}
	for i, replay := range pl.pack(ctx, play.Conditions{}, scripts) {
		lacks := func(c broker.Class) bool { return !triage.Shows(replay.Classes(), c) }
		if !slices.ContainsFunc(failed[i].Classes(), lacks) {
			failed[i].Recording = replay
		}
	}
}

// PlayAlternatives implements play.Player.
func (pl *Player) PlayAlternatives(ctx context.Context, on play.Build, s *script.Script) []*play.Recording {
	defer pl.takeTurn()()
	scripts := crashstate.Alternatives(s, func(trace *script.Script) *runner.Recording {
		return pl.builds[on].playAlone(ctx, trace, play.Conditions{}, func(*Deployment, ...*Probe) {}).Recording
	})
	return slices.DeleteFunc(pl.pack(ctx, play.Conditions{Build: on}, scripts), func(r *play.Recording) bool {
		return r.Result.Verdict == verdict.Undecided && r.Missed // a call of the broker's background work
	})
}
