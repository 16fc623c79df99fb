package reproduce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/baseline"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// A failure that the baseline lacks is repeated on both builds, in rounds. It is a regression once the new build
// has failed in each of the first steadyRounds, or in sureRounds of maxRounds, and the baseline never. After
// emptyRounds without that failure, more would not help.
const (
	steadyRounds, sureRounds, emptyRounds, maxRounds = 3, 8, 5, 16
	// A round plays the script on this many topics if they can share a broker. Otherwise it plays the script's
	// attempts, up to maxAttempts.
	copies, maxAttempts = 12, 100
)

// HasBaseline reports whether failures are compared with a baseline.
func (r *Replayer) HasBaseline() bool { return r.old != nil }

// BaselineVersion plays a script on the baseline, and returns the version that it reports.
func (r *Replayer) BaselineVersion(ctx context.Context, s *script.Script) (string, error) {
	p := r.old.alone(ctx, s, conditions{quick: true})
	if p.History == nil {
		return "", fmt.Errorf("--baseline: %w", cmp.Or(p.Incomplete, errors.New(p.Result.Reason)))
	}
	return p.Result.Version, nil
}

// Subtract plays the scripts of the failed probes once on the baseline, if there is one, and removes the
// violations that the baseline has too. A probe that loses all its violations no longer fails. Before
// any other counts as a regression, Compare must confirm it. A script that both builds end with the same
// refusal is an old failure too.
func (r *Replayer) Subtract(ctx context.Context, probes []*run.Probe) {
	if r.old == nil {
		return
	}
	// The scripts of a batch wait for each other at each fault, so their waits for a wrong counter would add up.
	// Those that fail after the same number of faults wait at the same time.
	byFaults := map[int][]*run.Probe{}
	for _, p := range probes {
		if p.Result.Verdict != verdict.Fail && !baseline.EndsInRefusal(p) {
			continue
		}
		faults := 0
		if r.jobs() > 1 && r.Topics > 1 {
			faults = faultsBeforeFailure(p)
		}
		byFaults[faults] = append(byFaults[faults], p)
	}
	var replaying sync.WaitGroup
	for _, failed := range byFaults {
		replaying.Go(func() { r.subtractAll(ctx, failed) })
	}
	replaying.Wait()
}

// faultsBeforeFailure counts the steps of a script's faults that precede its first violation, or else all.
func faultsBeforeFailure(p *run.Probe) int {
	faults := len(p.Script.FaultSteps())
	for _, v := range p.Result.Violations {
		faults = min(faults, len(p.Script.Until(p.Played, v).FaultSteps()))
	}
	return faults
}

func (r *Replayer) subtractAll(ctx context.Context, failed []*run.Probe) {
	var scripts []*script.Script
	for _, p := range failed {
		scripts = append(scripts, p.Script)
	}
	for i, old := range r.playAll(ctx, r.old, scripts, conditions{}) {
		if p := failed[i]; p.Result.Verdict == verdict.Fail {
			subtract(ctx, p, old)
		} else if baseline.SameRefusal(p, old) {
			p.Old, p.Result.Baseline = old, &result.Baseline{Version: old.Result.Version, Verdict: verdict.Fail}
			p.Result.Verdict, p.Result.Reason = verdict.Pass, ""
		}
	}
}

// subtract removes from p the violations of one run on the baseline, unless that run is undecided.
func subtract(ctx context.Context, p, old *run.Probe) {
	var record baseline.Record
	if record.Add(old); old.Result.Verdict != verdict.Undecided {
		keepRegressions(ctx, p, old, &record)
	}
}

// keepRegressions leaves p only the violations that the record lacks. old is one of the record's runs.
func keepRegressions(ctx context.Context, p, old *run.Probe, record *baseline.Record) {
	r, regressions := p.Result, record.Regressions(ctx, p)
	p.Old, r.Baseline = old, &result.Baseline{Version: old.Result.Version, Verdict: old.Result.Verdict}
	if len(regressions) > 0 {
		r.Violations, r.Reason = regressions, regressions[0].Reason
		return
	}
	r.Baseline.Verdict, r.Baseline.Shared = verdict.Fail, r.Violations
	r.Verdict, r.Reason, r.Violations = verdict.Pass, "", nil
	if p.Incomplete != nil && old.Incomplete == nil {
		r.Verdict, r.Reason = verdict.Undecided, p.Redact(p.Incomplete)
	}
}

// Compare decides whether a failed probe shows a regression, by repeating its script on both builds. It
// leaves the verdict fail only if so, and makes it undecided if the repetitions cannot tell. others holds the
// scripts that shared the probe's broker.
func (r *Replayer) Compare(ctx context.Context, p *run.Probe, others []*script.Script) {
	var record baseline.Record
	if p.Old != nil {
		record.Add(p.Old)
	}
	c, own, room := conditions{}, min(p.Script.Attempts, maxAttempts), r.Topics/scriptWeight
	if slices.Contains(triage.Classes(p.Result.Violations), broker.NodeFailed) {
		c.class, others = broker.NodeFailed, nil
	} else if room > 1 && p.Script.CanShare() {
		own = min(copies, room)
	}
	scripts := slices.Repeat([]*script.Script{p.Script}, own)
	decided := func(p *run.Probe) bool { return p.Result.Verdict != verdict.Undecided }
	compared, failed, obstacle := 0, 0, "interrupted"
	for round := 0; failed+maxRounds-round >= sureRounds && (failed > 0 || round < emptyRounds) && ctx.Err() == nil; round++ {
		olds := r.playAll(ctx, r.old, scripts, c)[:own]
		for _, old := range olds {
			record.Add(old)
		}
		i := slices.IndexFunc(olds, decided)
		if i < 0 {
			obstacle = olds[0].Result.Reason
			continue
		}
		if keepRegressions(ctx, p, olds[i], &record); p.Result.Verdict != verdict.Fail {
			return
		}
		class := triage.Classes(p.Result.Violations)[0]
		repeats := func(again *run.Probe) bool {
			return triage.Shows(triage.Classes(record.Regressions(ctx, again)), class)
		}
		if compared++; slices.ContainsFunc(r.playAll(ctx, r, scripts, c)[:own], repeats) {
			failed++
		} else if failed == 0 && len(scripts) == own && len(others) > 0 { // the failure may need the other topics
			scripts, compared = append(scripts, others[:min(len(others), max(room, 1))]...), 0
		}
		if failed == steadyRounds && compared == failed || failed == sureRounds {
			return
		}
	}
	why := fmt.Sprintf("the baseline never failed in that way, but the failure repeated in only %d of %d further rounds, too few to tell the builds apart", failed, compared)
	if p.Old == nil || ctx.Err() != nil {
		why = "the script was not compared with the baseline: " + obstacle
	}
	p.Result.Verdict, p.Result.Reason = verdict.Undecided, p.Result.Reason+"; "+why
}
