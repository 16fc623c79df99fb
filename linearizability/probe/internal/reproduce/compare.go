package reproduce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/baseline"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/run"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

// A failure that the baseline lacks is repeated on both builds, in rounds. It is a regression once the new build
// has failed in each of the first steadyRounds, or in sureRounds of maxRounds, and the baseline never.
const (
	steadyRounds, sureRounds, maxRounds = 3, 8, 16
	// copies is the number of topics on which a round plays the script, if they can share a broker.
	copies = 12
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
// any other counts as a regression, Compare must confirm it.
func (r *Replayer) Subtract(ctx context.Context, probes []*run.Probe) {
	if r.old == nil {
		return
	}
	var scripts []*script.Script
	failed := slices.DeleteFunc(slices.Clone(probes), func(p *run.Probe) bool { return p.Result.Verdict != verdict.Fail })
	for _, p := range failed {
		scripts = append(scripts, p.Script)
	}
	for i, old := range r.playAll(ctx, r.old, scripts, conditions{}) {
		subtract(ctx, failed[i], old)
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
	c, scripts := conditions{}, []*script.Script{p.Script}
	if slices.Contains(triage.Classes(p.Result.Violations), broker.NodeFailed) {
		c.class, others = broker.NodeFailed, nil
	} else if r.Topics > 1 && p.Script.CanShare() {
		scripts = slices.Repeat(scripts, min(copies, max(r.Topics/scriptWeight, 1)))
	}
	decided := func(p *run.Probe) bool { return p.Result.Verdict != verdict.Undecided }
	compared, failed, obstacle := 0, 0, "interrupted"
	for round, own := 0, len(scripts); round < maxRounds && failed+maxRounds-round >= sureRounds && ctx.Err() == nil; round++ {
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
		compared++
		if slices.ContainsFunc(r.playAll(ctx, r, scripts, c)[:own], func(again *run.Probe) bool {
			return triage.Shows(triage.Classes(record.Regressions(ctx, again)), class)
		}) {
			failed++
		} else if failed == 0 && len(scripts) == own { // the failure may need the other topics
			scripts, compared = append(scripts, others...), 0
		}
		if failed == steadyRounds && compared == failed || failed == sureRounds {
			return
		}
	}
	result := p.Result
	if result.Verdict = verdict.Undecided; p.Old == nil || ctx.Err() != nil {
		result.Reason = fmt.Sprintf("%s; the script was not compared with the baseline: %s", result.Reason, obstacle)
	} else {
		result.Reason = fmt.Sprintf("%s; the baseline never failed in that way, but the failure repeated in only %d of %d further rounds, too few to tell the builds apart",
			result.Reason, failed, compared)
	}
}
