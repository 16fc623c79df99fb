package examine

import (
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
)

// Failure is a probe that has failed: a script of an exhaustive probe, or a random workload.
type Failure struct {
	*run.Probe
	// Number is that of the script, or the workload's seed. Dir is where its files belong.
	Number uint64
	Dir    string
	// Workload is set for a random workload.
	Workload bool
	// Others holds the scripts that shared the probe's broker.
	Others []*script.Script
	// Replays replays scripts with the probe's options.
	Replays *reproduce.Replayer

	// The result is set once the failure is settled. Finding is the one under which it counts. If that is nil,
	// Unclear says why it is undecided, or is empty if the baseline has the same failure.
	Finding *triage.Finding
	Unclear string
	// Shrunk is set if the failure was replayed, or has been counted under a cause by its controls.
	Shrunk bool

	// pending holds the violations that are not attributed yet. It is filled by Examiner.Explain.
	pending          []*suspect
	begun, settled   bool
	keepsItsOwnFiles bool
	// explained is the suspect that Finding explains, if controls have shown that.
	explained *suspect
	// spare is set if the search has time left to shrink even a probable variant.
	spare bool
	// scriptFile is the text for the script file of a failure that was not shrunk.
	scriptFile string
}

// Settled reports whether the failure needs no further examination.
func (f *Failure) Settled() bool { return f.settled }

// suspect is a violation that is not attributed yet.
type suspect struct {
	// Failure has the script up to the violation.
	*triage.Failure
	violation check.Violation
	// probe showed the violation. It is the failed probe, or a control that was made from it.
	probe *run.Probe
	// cited holds the history's lines that are evidence of a workload's violation.
	cited []int
	// compared is set once repetitions have shown that the baseline lacks the violation.
	compared bool
	// cause is set if the suspect itself has been shrunk to that finding.
	cause *triage.Finding
}

// suspects returns a suspect for each harm that p shows, so that a known or minor one hides no other.
func (f *Failure) suspects(p *run.Probe) (all []*suspect) {
	harms := triage.Harms(p.Result.Violations)
	for _, v := range harms {
		if triage.FollowsFrom(triage.ClassOf(v), triage.ClassOf(harms[0])) {
			continue // a replay without the cause shows whether it has another
		}
		s := &suspect{violation: v, probe: p}
		steps := &script.Script{Target: p.Target, Nodes: p.Nodes}
		if !f.Workload || p != f.Probe {
			steps = p.Script.Until(p.Played, v)
		} else if reproduce.Possible(p, v) {
			steps, s.cited = reproduce.Transcript(p, v)
		}
		s.Failure = reproduce.FailureOf(p, steps, v)
		all = append(all, s)
	}
	return all
}

// whole returns the suspect with all steps of its probe, also those after the violation.
func (s *suspect) whole() *triage.Failure {
	whole := *s.Failure
	if whole.Script = s.probe.Script; whole.Script == nil {
		whole.Script, _ = reproduce.Transcript(s.probe, check.Violation{})
	}
	return &whole
}
