package examine

import (
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// A control is replayed minRuns times before it counts as passing or as undecided, or up to maxRuns times if its
// cause depends on timing.
const minRuns, maxRuns = 2, 6

// cause is a pattern under which the failures that contain it may count for a finding.
type cause struct {
	*triage.Failure
	finding *triage.Finding
}

// control is a script that is replayed to test a cause.
type control struct {
	script *script.Script
	runs   int
	// passed is set once a run has passed, and skipped once one has shown no violation, but left out a step.
	passed, skipped bool
	// failed is the latest run that has failed, or nil.
	failed *live.Probe
}

// Explain settles the failures that the findings so far explain. They must share their replayer.
func (x *Examiner) Explain(ctx context.Context, failures ...*Failure) {
	for {
		var due []*control
		x.mu.Lock()
		for _, f := range failures {
			for _, c := range x.explainFailure(f) {
				if !slices.Contains(due, c) {
					due = append(due, c)
				}
			}
		}
		x.mu.Unlock()
		if len(due) == 0 || ctx.Err() != nil {
			return
		}
		scripts := make([]*script.Script, len(due))
		for i, c := range due {
			scripts[i] = c.script
		}
		probes := failures[0].Replays.PlayAll(ctx, scripts)
		x.mu.Lock()
		for i, c := range due {
			c.take(ctx, probes[i])
		}
		x.mu.Unlock()
	}
}

func (c *control) take(ctx context.Context, p *live.Probe) {
	_, skipped := errors.AsType[script.IncompleteError](p.Incomplete)
	if p.Result.Verdict == verdict.Fail {
		c.failed = p
	}
	if c.passed, c.skipped = c.passed || p.Result.Verdict == verdict.Pass, c.skipped || skipped; ctx.Err() == nil {
		c.runs++
	}
}

// explainFailure removes the pending suspects that a finding explains, and returns the controls that the others
// wait for. A failure with a new bug is settled, whatever else it shows.
func (x *Examiner) explainFailure(f *Failure) (due []*control) {
	if !f.begun {
		f.begun, f.pending = true, f.suspects(f.Probe)
	}
	all := f.pending
	f.pending = nil
	for i := 0; i < len(all) && !f.settled; i++ {
		finding, hidden, needed := x.explain(f, all[i])
		if finding == nil {
			f.pending, due = append(f.pending, all[i]), append(due, needed...)
			continue
		}
		if f.Shrunk = true; finding.KnownAs == nil || x.indexOfUnseen(f.Finding) < 0 {
			f.Finding, f.explained = finding, all[i]
		}
		if finding.KnownAs == nil {
			x.settle(f)
			return nil
		}
		if hidden != nil && !slices.ContainsFunc(all, func(s *suspect) bool { return s.probe == hidden }) {
			all = append(all, f.suspects(hidden)...)
		}
	}
	if len(f.pending) == 0 {
		x.settle(f)
	}
	return due
}

// see adds the finding of a known script to the report, when the first failure counts under it. That failure keeps
// its files and a copy of the known script, so that the output can be the next run's --known.
func (x *Examiner) see(f *Failure) {
	i := x.indexOfUnseen(f.Finding)
	if i < 0 {
		return
	}
	finding, s := f.Finding, f.explained
	finding.Classes, finding.Reads, finding.KnownSettings = s.Classes, s.Reads, s.KnownSettings
	finding.Number, finding.Reason = f.Number, s.violation.Reason
	if !f.keepsItsOwnFiles {
		f.keepsItsOwnFiles, f.scriptFile = true, x.unseen[i].known.Text
	}
	x.findings, x.unseen = append(x.findings, finding), slices.Delete(x.unseen, i, i+1)
}

func (x *Examiner) indexOfUnseen(finding *triage.Finding) int {
	return slices.IndexFunc(x.unseen, func(u unseen) bool { return u.finding == finding })
}

// explain returns the finding that explains a suspect. If that is known, hidden is the replay that fails without
// its cause, or nil. If explain cannot tell yet, it returns the controls that have to run first.
func (x *Examiner) explain(f *Failure, s *suspect) (finding *triage.Finding, hidden *live.Probe, due []*control) {
	causes := x.causes
	if s.cause != nil {
		causes = []cause{{&s.cause.Failure, s.cause}}
	} else if f.Workload { // it contains nearly any cause, so only shrinking can tell
		return nil, nil, nil
	}
	for _, c := range causes {
		relation := triage.Compare(c.Failure, s.Failure)
		if relation == triage.Different && s.cause == nil {
			continue
		}
		// No replay can confirm a cause that seldom fails. If it is new, the verdict does not depend on that.
		isNew, rare := c.finding.KnownAs == nil, !c.finding.Reproduced() || c.finding.Attempts > 1
		if relation != triage.Same && s.cause == nil && !(isNew && rare) {
			var fails bool
			if fails, due = x.failsWithOnly(s, c); !fails && due == nil {
				continue
			}
		}
		decided := isNew
		if !isNew {
			var needed []*control
			decided, hidden, needed = x.playsWithout(f, s, c)
			due = append(due, needed...)
		}
		if due != nil {
			return nil, nil, due
		} else if decided {
			return c.finding, hidden, nil
		}
	}
	return nil, nil, nil
}

// failsWithOnly reports whether a suspect's script does its harm with only the steps of a cause. If no
// replay has shown that yet, it returns the controls that may run again.
func (x *Examiner) failsWithOnly(s *suspect, c cause) (fails bool, due []*control) {
	for _, reduced := range s.Reduced(c.Failure) {
		control := x.control(reduced)
		if control.failed != nil && triage.Shows(triage.Classes(control.failed.Result.Violations), s.Classes[0]) {
			return true, nil
		}
		if control.runs < min(max(c.finding.Attempts, minRuns), maxRuns) {
			due = append(due, control)
		}
	}
	return false, due
}

// playsWithout reports whether a suspect's script has run to its end without a known cause, and returns that
// replay if it has failed. If no replay has shown that yet, it returns the control that may run again.
//
// Without the cause a poll may miss a message that a later step acknowledges, so a second control has larger
// polls. The transcript of a workload seldom repeats exactly, so it may skip steps.
func (x *Examiner) playsWithout(f *Failure, s *suspect, c cause) (decided bool, failed *live.Probe, due []*control) {
	rest := s.whole().Without(c.Failure)
	if rest == nil {
		return true, nil, nil
	}
	for _, steps := range []*script.Script{rest, rest.WithWholePolls()} {
		switch control := x.control(steps); {
		case control.failed != nil || control.passed || control.skipped && f.Workload:
			return true, control.failed, nil
		case control.runs < minRuns:
			return false, nil, append(due, control)
		}
	}
	return false, nil, nil
}

func (x *Examiner) control(s *script.Script) *control {
	s = s.Renamed()
	if x.controls[s.Key()] == nil {
		x.controls[s.Key()] = &control{script: s}
	}
	return x.controls[s.Key()]
}
