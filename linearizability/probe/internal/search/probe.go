package search

import (
	"context"

	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

// Probe is one workload or replay that has passed through all stages.
type Probe struct {
	decide.Outcome
	*play.Output
	Result *result.Result
}

// Premise is shared by the probes of one broker, so that only the first tests it.
type Premise = live.Premise

// RunOne runs a probe that is no part of a search.
func RunOne(ctx context.Context, c config.Config, premise *Premise) (*Probe, error) {
	return runProbe(ctx, c, premise, decide.NewPrecedents(nil), explain.New(nil))
}

// MarkUndecided changes the probe's verdict, in its result and in its files.
func (p *Probe) MarkUndecided(reason *undecided.Reason) error {
	p.Result.Conclude(verdict.Undecided, reason)
	d := bugreport.Open(p.Run, p.Output)
	d.Result = p.Result
	return bugreport.WriteFiles(d)
}

func runProbe(ctx context.Context, c config.Config, premise *Premise, precedents *decide.Precedents, x *explain.Explainer) (*Probe, error) {
	recording, out, err := live.Record(ctx, c)
	if err != nil {
		return nil, err
	}
	replays := reduce.New(live.NewPlayer(recording.Config, out, 0), &recording.Config, out)
	defer replays.Close()
	replays.Workloads = true
	p := &Probe{Outcome: decide.NewJudge(replays, precedents).DecideOne(ctx, recording), Output: out}
	if p.Verdict() == verdict.Pass {
		if doubt := premise.Doubt(ctx, recording.Config, out); doubt != nil {
			p.Status, p.Reason = outcome.Undecided, doubt
		}
	}
	p.Result, err = x.Workload(ctx, replays, p.Outcome)
	return p, err
}
