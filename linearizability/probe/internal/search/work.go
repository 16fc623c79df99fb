package search

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/examine"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/reproduce"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
)

// recording is one run of a script, with what the search has learnt about it. Work that learns more returns a new one.
type recording struct {
	// played never changes.
	played *live.Probe
	// batch holds the scripts that shared its broker, and its own.
	batch []*script.Script
	// compared is set once the baseline has played the script, and failure once the examiner has seen it.
	compared *reproduce.Compared
	failure  *examine.Failure
}

// probe returns the run without the violations that are old.
func (r *recording) probe() *live.Probe {
	if r.compared != nil {
		return r.compared.Probe
	}
	return r.played
}

func (r *recording) others() []*script.Script {
	return slices.DeleteFunc(slices.Clone(r.batch), func(s *script.Script) bool { return s == r.played.Script })
}

// do carries out one work of the machine.
func (e *exploring) do(ctx context.Context, w *work) (a *answer, err error) {
	a = &answer{Work: w}
	for _, f := range w.Failures {
		a.Judgements = append(a.Judgements, judgement{Recording: new(*f.Recording)})
	}
	switch w.Kind {
	case decision.Play:
		err = e.play(ctx, a)
	case decision.Confirm:
		e.replays.SideBySide(len(w.Failures), func(i int) { e.confirm(ctx, &a.Judgements[i], w.Scripts, w.Failures[i].Repeated) })
	case decision.Screen, decision.Compare:
		e.compare(ctx, a)
	default:
		err = e.examine(ctx, a)
	}
	for i, j := range a.Judgements {
		r := j.Recording
		a.Judgements[i].CoversEnding = reproduce.AccountsForEnding(r.played) || r.compared != nil && r.compared.SameEnding
		a.Judgements[i].Partial = r.compared != nil && r.compared.Partial
	}
	return a, err
}

func scriptsOf(cases []*exhaustive.Case) (scripts []*script.Script) {
	for _, c := range cases {
		scripts = append(scripts, c.Script)
	}
	return scripts
}

// play plays a batch. It returns an error if the options or the adapter program are at fault.
func (e *exploring) play(ctx context.Context, a *answer) (err error) {
	w, scripts := a.Work, scriptsOf(a.Work.Scripts)
	defer e.playing.Delete(w)
	add := func(c *exhaustive.Case, r *recording, alone bool) {
		if cause := r.played.Incomplete; errors.Is(cause, live.ErrUsage) || errors.Is(cause, adapter.ErrProtocol) && r.played.Result.Verdict != verdict.Fail {
			err = live.Usage(cause)
		}
		a.Runs = append(a.Runs, describe(c, r, alone))
	}
	switch first := w.Scripts[0]; {
	case e.failedTrial != nil && e.failedTrial.Script == first.Script:
		add(first, &recording{played: e.failedTrial}, true)
	case e.atCalls() && !slices.Contains(e.scripts.extra, first):
		e.playing.Store(w, func() bool { return w.Alone }) // a crash state that runs again mostly waits for a recovery
		trials := e.replays.PlayCalls(ctx, e.calls, w.Scripts)
		e.replays.ReplayFailedStates(ctx, trials)
		a.Returned = slices.Clone(w.Scripts)
		for _, t := range trials {
			if t.Probe.Refusal() != nil {
				t.Probe = e.replays.Blamed(t.Probe)
			}
			add(t.Case, &recording{played: t.Probe}, t.Alone)
			a.Returned = slices.DeleteFunc(a.Returned, func(c *exhaustive.Case) bool { return c == t.Case })
		}
	case w.Alone || len(scripts) == 1 && !first.CanShare():
		began := time.Now()
		e.playing.Store(w, func() bool { return time.Since(began) > e.root.Timeout })
		add(first, &recording{played: e.replays.Alone(ctx, first.Script)}, true)
	default:
		shared := e.replays.NewBatch(scripts)
		e.playing.Store(w, shared.Waiting)
		e.replays.Play(ctx, shared)
		for i, p := range shared.Probes {
			add(w.Scripts[i], &recording{played: p, batch: scripts}, false)
		}
	}
	return err
}

// describe sums up a run for the machine.
func describe(c *exhaustive.Case, r *recording, alone bool) scriptRun {
	p := r.played
	d := scriptRun{Script: c, Recording: r, Alone: alone, Reason: p.Result.Reason}
	if harms := triage.Harms(p.Result.Violations); len(harms) > 0 {
		d.Violation = fmt.Sprint(triage.Classes(harms), p.ReadOf(harms[0]), p.Script.Until(p.Played, harms[0]).Faults())
	}
	switch {
	case p.NodeFailure() != nil:
		d.Ending, d.Reason = decision.NodeFailed, p.NodeFailure().Reason
	case p.Result.Verdict == verdict.Pass || reproduce.AccountsForEnding(p):
		d.Ending = decision.Complete
	case p.History != nil && runner.NodeFailed(p.Incomplete):
		d.Ending = decision.NodeFailed
	case p.Unexplained:
		d.Ending, d.Refused = decision.Unexplained, baseline.Refused(p)
	default:
		d.Refused = baseline.Refused(p)
	}
	if d.Violation != "" && p.Incomplete != nil {
		d.Reason = p.Redact(p.Incomplete)
	}
	return d
}

// confirm judges the failure of a node. together holds the scripts that shared it, if no single one makes it fail.
func (e *exploring) confirm(ctx context.Context, j *judgement, together []*exhaustive.Case, repeated bool) {
	p, doubt := j.Recording.played, ""
	if together != nil {
		e.root.Say("%s; replaying the %d scripts of its batch", p.Result.Reason, len(together))
		if again := e.replays.LocateNodeFailure(ctx, scriptsOf(together)); again != nil {
			p, repeated = again, true
		} else {
			p, doubt = p.Copy(), "that did not repeat reliably in replays of the batch"
			p.Script = script.Together(script.During, append([]*script.Script{p.Script}, j.Recording.others()...)...)
		}
	}
	if doubt == "" {
		doubt = e.replays.DoubtNodeFailure(ctx, p, repeated)
	}
	if doubt != "" {
		j.Status, j.Reason = decision.Undecided, describe(nil, &recording{played: p}, true).Reason+"; "+doubt
	}
	if doubt == "" || together == nil && e.replays.HasBaseline() {
		p = e.replays.Blamed(p)
	}
	j.Recording = &recording{played: p}
}

// compare does the work that needs the baseline.
func (e *exploring) compare(ctx context.Context, a *answer) {
	var results []*reproduce.Compared
	if r := a.Judgements[0].Recording; a.Work.Kind == decision.Compare {
		e.root.Say("script %d failed otherwise than on the baseline: %s", r.failure.Number, r.probe().Result.Reason)
		r.compared = e.replays.Compare(ctx, r.compared, r.others())
		r.failure, results = e.newFailure(r, r.failure.Number), append(results, r.compared)
		r.failure.Compared = true
	} else {
		var probes []*live.Probe
		var rounds []int
		for _, f := range a.Work.Failures {
			probes, rounds = append(probes, f.Recording.played), append(rounds, f.Rounds)
		}
		results = e.replays.Screen(ctx, probes, rounds)
	}
	for i, c := range results {
		j := &a.Judgements[i]
		j.Recording.compared, j.Status, j.Reason = c, c.Status, c.Probe.Result.Reason
	}
}

func (e *exploring) newFailure(r *recording, number uint64) *examine.Failure {
	return &examine.Failure{Probe: r.probe().Copy(), Number: number, Dir: ScriptDir(e.Out, number), Others: r.others(), Replays: e.replays}
}

// examine does the work that needs the findings so far.
func (e *exploring) examine(ctx context.Context, a *answer) (err error) {
	var failures []*examine.Failure
	for i, j := range a.Judgements {
		if j.Recording.failure == nil {
			j.Recording.failure = e.newFailure(j.Recording, e.claimNumber(a.Work.Failures[i].Script))
		}
		failures = append(failures, j.Recording.failure)
	}
	switch a.Work.Kind {
	case decision.Explain:
		e.examiner.Explain(ctx, failures...)
	case decision.Shrink:
		err = e.examiner.FollowUp(ctx, failures[0], a.Work.Spare)
	default:
		for _, f := range failures {
			e.examiner.Leave(f)
		}
	}
	for i, f := range failures {
		j := &a.Judgements[i]
		if j.Status, j.Reason = f.Status(), f.Unclear; j.Status != decision.Open {
			err = errors.Join(err, f.WriteFiles())
		}
	}
	return err
}
