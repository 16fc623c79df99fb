package examine

import (
	"context"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/script"
)

// Replayer is the part of reproduce.Replayer that an examination needs.
type Replayer interface {
	HasBaseline() bool
	PlayAll(context.Context, []*script.Script) []*live.Probe
	Regressions(context.Context, *live.Probe) *live.Probe
	Trim(context.Context, *live.Probe, reproduce.Suspect) (*triage.Finding, error)
	Shrink(ctx context.Context, p *live.Probe, whole *script.Script, cited []int, v check.Violation) (*triage.Finding, error)
}

// Failure is a probe that has failed: a script of an exhaustive probe, or a random workload. The examination adds
// its reports to that probe, so nothing else may use it meanwhile.
type Failure struct {
	*live.Probe
	// Number is that of the script, or the workload's seed. Dir is where its files belong.
	Number uint64
	Dir    string
	// Workload is set for a random workload.
	Workload bool
	// Others holds the scripts that shared the probe's broker.
	Others []*script.Script
	// Replays replays scripts with the probe's options.
	Replays Replayer
	// Compared is set if repetitions have shown that the violations are regressions.
	Compared bool

	// The result is set once the failure is settled. Finding is the one under which it counts. If that is nil,
	// Unclear says why it is undecided.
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
	// scriptFile is the text for the script file of a failure that was not shrunk.
	scriptFile string
}

// Status returns the result of the examination so far.
func (f *Failure) Status() decision.Status {
	switch {
	case !f.settled:
		return decision.Open
	case f.Finding == nil:
		return decision.Undecided
	case f.Finding.KnownAs != nil:
		return decision.Known
	}
	return decision.Failed
}

// HasFiles reports whether the failure keeps its directory.
func (f *Failure) HasFiles() bool { return f.keepsItsOwnFiles }

// suspect is a violation that is not attributed yet.
type suspect struct {
	// Failure has the script up to the violation.
	*triage.Failure
	violation check.Violation
	// probe showed the violation. It is the failed probe, or a control that was made from it.
	probe *live.Probe
	// cited holds the history's lines that are evidence of a workload's violation.
	cited []int
	// compared is set once repetitions have shown that the baseline lacks the violation.
	compared bool
	// cause is set if the suspect itself has been shrunk to that finding.
	cause *triage.Finding
}

// suspects returns a suspect for each harm that p shows, so that a known or minor one hides no other.
func (f *Failure) suspects(p *live.Probe) (all []*suspect) {
	harms := triage.Harms(p.Result.Violations)
	for _, v := range harms {
		if triage.FollowsFrom(triage.ClassOf(v), triage.ClassOf(harms[0])) {
			continue // a replay without the cause shows whether it has another
		}
		s := &suspect{violation: v, probe: p, compared: f.Compared && p == f.Probe}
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
