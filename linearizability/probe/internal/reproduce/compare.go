package reproduce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/triage"
	"purgelab/linearizability/probe/internal/decision"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

const (
	// A baseline that fails 30% of the time fails in each of screenRounds less than once in 1,000 tries. A broker
	// that is slow to start gets slowScreenRounds.
	screenRounds, slowScreenRounds = 6, 2
	// maxNeighbours bounds the other scripts of a batch that a round of a comparison plays too.
	maxNeighbours = 16
	// brokersAtOnce bounds the rounds that run side by side. They mostly wait, and a cluster longest, for its elections.
	brokersAtOnce = 12
)

// HasBaseline reports whether failures are compared with a baseline.
func (r *Replayer) HasBaseline() bool { return r.old != nil }

// ScreenRounds is the value of decision.Config.ScreenRounds.
func (r *Replayer) ScreenRounds() int {
	switch {
	case r.old == nil:
		return 0
	case r.owner.Adapter.SlowStart:
		return slowScreenRounds
	}
	return screenRounds
}

// BaselineVersion plays a script on the baseline, and returns the version that it reports.
func (r *Replayer) BaselineVersion(ctx context.Context, s *script.Script) (string, error) {
	p := r.playAll(ctx, r.old, []*script.Script{s}, conditions{})[0]
	if p.History == nil {
		return "", fmt.Errorf("--baseline: %w", cmp.Or(p.Incomplete, errors.New(p.Result.Reason)))
	}
	return p.Result.Version, nil
}

// Compared is a run that did not pass, after its script has been played on the baseline.
type Compared struct {
	// Probe is a copy of the run, with only the violations that the baseline may lack.
	Probe *live.Probe
	// Status is Old, Undecided, or Open if violations remain.
	Status decision.Status
	// SameEnding is set if the baseline's runs are incomplete in the same way.
	SameEnding bool
	// Partial is as in decision.Difference.
	Partial bool

	failure  *baseline.Failure
	screened []decision.Replay
}

// Screen plays the script of each probe on the baseline, in the given number of rounds. What remains of a failure
// is a regression only if Compare confirms it.
func (r *Replayer) Screen(ctx context.Context, probes []*live.Probe, rounds []int) []*Compared {
	// The scripts of a batch wait for each other at each fault, so their waits for a wrong counter would add up.
	// Those that fail after the same number of faults wait at the same time.
	type round struct {
		number, faults int
		class          broker.Class
	}
	var order []round
	members, olds := map[round][]int{}, make([][]*live.Probe, len(probes))
	for i, p := range probes {
		key := round{class: conditionsOf(p).class}
		if r.jobs() > 1 && r.Topics > 1 {
			key.faults = faultsBeforeFailure(p)
		}
		for olds[i] = make([]*live.Probe, rounds[i]); key.number < rounds[i]; key.number++ {
			if members[key] = append(members[key], i); len(members[key]) == 1 {
				order = append(order, key)
			}
		}
	}
	r.SideBySide(len(order), func(n int) {
		var scripts []*script.Script
		for _, i := range members[order[n]] {
			scripts = append(scripts, probes[i].Script)
		}
		for k, old := range r.playAll(ctx, r.old, scripts, conditions{class: order[n].class}) {
			olds[members[order[n]][k]][order[n].number] = old
		}
	})
	results := make([]*Compared, len(probes))
	r.SideBySide(len(probes), func(i int) { results[i] = r.subtract(ctx, probes[i], olds[i]...) })
	return results
}

// SideBySide calls f with each index below n, for as many at a time as brokers may run.
func (r *Replayer) SideBySide(n int, f func(i int)) {
	var group errgroup.Group
	if group.SetLimit(brokersAtOnce); r.owner.Adapter.SlowStart || !r.owner.Local() {
		group.SetLimit(1)
	}
	for i := range n {
		group.Go(func() error {
			f(i)
			return nil
		})
	}
	_ = group.Wait() // no call returns an error
}

// conditionsOf returns the conditions under which a replay can show the failure of a probe.
func conditionsOf(p *live.Probe) (c conditions) {
	if slices.Contains(triage.Classes(p.Result.Violations), broker.NodeFailed) {
		c.class = broker.NodeFailed
	}
	return c
}

// faultsBeforeFailure counts the steps of a script's faults that precede its first violation, or else all.
func faultsBeforeFailure(p *live.Probe) int {
	faults := len(p.Script.FaultSteps())
	for _, v := range p.Result.Violations {
		faults = min(faults, len(p.Script.Until(p.Played, v).FaultSteps()))
	}
	return faults
}

// subtract removes the wrong facts that all of some runs on the baseline have too.
func (r *Replayer) subtract(ctx context.Context, p *live.Probe, olds ...*live.Probe) *Compared {
	c := Compared{failure: baseline.Of(p), SameEnding: true}
	repeated := true
	for _, old := range olds {
		repeated, c.SameEnding = repeated && c.failure.IsRepeatedBy(old), c.SameEnding && c.failure.EndsLike(old)
	}
	if repeated {
		return c.with(olds[0], nil)
	}
	shown := olds[0]
	for i, old := range olds {
		if c.screened = append(c.screened, r.observeOld(ctx, c.failure, old)); decision.Unmatched(c.screened[i:]) != nil {
			shown = old
		}
	}
	return c.with(shown, decision.Unmatched(c.screened))
}

// observeOld says which facts of a failure a run on the baseline shows. If the baseline has not made the call of the
// script's fault, all its crash states for that request take the place of the run.
func (r *Replayer) observeOld(ctx context.Context, f *baseline.Failure, old *live.Probe) decision.Replay {
	if !old.Recording.Missed() {
		return f.Observe(old)
	}
	states, _ := r.oldStates.LoadOrStore(old.Script.Key(), sync.OnceValue(func() (states []*live.Probe) {
		for _, p := range r.old.crashStates(ctx, old.Script) {
			states = append(states, r.old.Blamed(p))
		}
		return states
	}))
	return f.ObserveAny(states.(func() []*live.Probe)())
}

// with returns the result in which only some facts remain. old is a run on the baseline.
func (c Compared) with(old *live.Probe, facts []int) *Compared {
	c.Probe = c.failure.Copy()
	p, r := c.Probe, c.Probe.Result
	p.Old, r.Baseline = old, &result.Baseline{Version: old.Result.Version, Verdict: old.Result.Verdict}
	if len(facts) > 0 {
		r.Violations, _ = c.failure.Violations(facts)
		c.Status, r.Reason = decision.Open, r.Violations[0].Reason
		return &c
	}
	c.Status, r.Baseline.Verdict, r.Baseline.Shared = decision.Old, verdict.Fail, r.Violations
	if r.Verdict, r.Reason, r.Violations = verdict.Pass, "", nil; !c.SameEnding && !AccountsForEnding(c.failure.Probe) {
		r.Verdict, r.Reason = verdict.Undecided, p.Redact(cmp.Or(p.Incomplete, errors.New(c.failure.Result.Reason)))
	}
	return &c
}

// AccountsForEnding reports whether a probe has failed, and is complete or incomplete only because of its violations.
func AccountsForEnding(p *live.Probe) bool {
	classes := triage.Classes(p.Result.Violations)
	_, stopped := errors.AsType[*adapter.Violation](p.Incomplete)
	_, skipped := errors.AsType[script.IncompleteError](p.Incomplete) // a wrong poll may leave an ack nothing to acknowledge
	stepFailed := slices.ContainsFunc(p.Played, func(step script.Played) bool { return step.Failed != nil || step.Unanswered != nil })
	if slices.Contains(classes, broker.NodeFailed) || slices.Contains(classes, broker.KeepsFailing) && p.NodeFailure() == nil {
		return true
	}
	return len(classes) > 0 && !p.Unexplained && (p.Incomplete == nil || stopped || skipped && !stepFailed)
}

// Compare repeats the script of a screened failure on both builds; see decision.Comparison. others holds the scripts
// that shared its broker.
func (r *Replayer) Compare(ctx context.Context, c *Compared, others []*script.Script) *Compared {
	s, under := c.Probe.Script, conditionsOf(c.failure.Probe)
	comparison := decision.Comparison{Number: int(r.comparisons.Add(1)), MaxCopies: s.Attempts, Screened: c.screened}
	if room := r.Topics / scriptWeight; room > 1 && s.CanShare() && under.class == "" {
		comparison.MaxCopies, others = room, others[:min(len(others), maxNeighbours)]
	} else {
		others = nil
	}
	comparison.Play = func(sample decision.Sample) (own, old [][]decision.Replay) {
		r.sampling.Lock()
		defer r.sampling.Unlock()
		r.owner.Say("repeating the script on %d brokers of each build", sample.Rounds)
		scripts := slices.Repeat([]*script.Script{s}, sample.Copies)
		if sample.Neighbours {
			scripts = append(scripts, others...)
		}
		own, old = make([][]decision.Replay, sample.Rounds), make([][]decision.Replay, sample.Rounds)
		r.SideBySide(2*sample.Rounds, func(i int) { // the builds take turns, so that they meet the same load
			build := []*Replayer{r, r.old}[i%2]
			for _, p := range r.playAll(ctx, build, scripts, under)[:sample.Copies] {
				if build == r {
					own[i/2] = append(own[i/2], c.failure.Observe(p))
				} else {
					old[i/2] = append(old[i/2], r.observeOld(ctx, c.failure, p))
				}
			}
		})
		return own, old
	}
	d := comparison.Run()
	if _, judged := c.failure.Violations(d.Regressions); ctx.Err() != nil {
		d = decision.Difference{Status: decision.Undecided, Reason: "the probe ended before it could tell whether that failure is new"}
	} else if d.Status == decision.Open && !judged {
		d.Status = decision.Undecided
	}
	if d.Status == decision.Undecided && d.Regressions == nil {
		d.Regressions = decision.Unmatched(c.screened)
	}
	c = c.with(c.Probe.Old, d.Regressions)
	if own := c.Probe.Result; d.Reason != "" {
		own.Violations[0].Reason += "; " + d.Reason
		own.Reason, own.Baseline.Comparison = own.Violations[0].Reason, d.Reason
	}
	if c.Status, c.Partial = d.Status, d.Partial; d.Status == decision.Undecided {
		c.Probe.Result.Verdict = verdict.Undecided
	}
	return c
}

// Regressions screens and compares one failed probe. The verdict of the returned copy is fail only for a regression.
func (r *Replayer) Regressions(ctx context.Context, p *live.Probe) *live.Probe {
	c := r.Screen(ctx, []*live.Probe{p}, []int{r.ScreenRounds()})[0]
	if c.Status == decision.Open {
		c = r.Compare(ctx, c, nil)
	}
	return c.Probe
}
