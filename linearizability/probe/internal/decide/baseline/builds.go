package baseline

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/outcome"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

const (
	// A baseline that fails 30% of the time fails in each of screenRounds less than once in 1,000 tries. A broker
	// that is slow to start gets slowScreenRounds.
	screenRounds, slowScreenRounds = 6, 2
	// maxNeighbours bounds the other scripts of a batch that a round of a comparison plays too.
	maxNeighbours = 16
)

// Unfinished is the reason for a failure whose comparison an interrupt or a deadline has ended.
const Unfinished = "the probe ended before it could tell whether that failure is new"

// Builds plays scripts on the build under test and on its baseline, if there is one. Its methods are safe for concurrent use.
type Builds struct {
	play.Player
	*config.Config
	*play.Output

	comparisons atomic.Int64
	// screened holds the kinds of violation that have had all their rounds. oldStates holds, by script, a function
	// that returns the baseline's crash states.
	screened, oldStates sync.Map
}

// Compared is a run that did not pass, after its script has been played on the baseline.
type Compared struct {
	// Recording has only the violations that the baseline may lack. If the status is Old, it has them all.
	*play.Recording
	// Difference has the status Open if violations remain.
	Difference
	// SameEnding is set if the baseline's runs are incomplete in the same way.
	SameEnding bool

	facts    *Facts
	screened []Replay
}

// Blamed returns a copy of a run in which its ending is a violation of the given class, or r if it did not end that way.
// When two builds are compared, a node's failure includes a refusal to start which a fault would otherwise excuse.
func (b *Builds) Blamed(r *play.Recording, class broker.Class) *play.Recording {
	var v *check.Violation
	switch {
	case class == broker.NodeFailed && b.Baseline != "":
		v = cmp.Or(r.NodeFailure(), r.Refusal())
	case class == broker.NodeFailed:
		v = r.NodeFailure()
	case class == play.NoReply && b.Baseline != "":
		v = r.Unanswered()
	}
	if v == nil {
		return r
	}
	return r.WithViolations(append(slices.Clip(r.Result.Violations), *v))
}

// OfEnding reports whether a class of violation is a way in which a run ends. Only a script that is alone shows it.
func OfEnding(class broker.Class) bool {
	return class == broker.NodeFailed || class == play.NoReply || class == runner.TopicNotServed
}

// endingOf returns the class for which a run has been blamed, or "".
func endingOf(r *play.Recording) broker.Class {
	if i := slices.IndexFunc(r.Classes(), OfEnding); i >= 0 {
		return r.Classes()[i]
	}
	return ""
}

// playFor plays scripts so that they can show a class of violation.
func (b *Builds) playFor(ctx context.Context, class broker.Class, c play.Conditions, scripts ...*script.Script) []*play.Recording {
	if OfEnding(class) {
		c.Placement, c.FirstTopicOnly = play.Alone, true
	}
	runs := b.Play(ctx, c, scripts...)
	for i := 0; i < len(runs) && ctx.Err() == nil; i++ {
		runs[i] = b.Blamed(runs[i], class)
	}
	return runs
}

// Seek replays a script alone in search of a class of violation. It returns the run with the violations that one run
// on the baseline lacks, or nil if there are none.
func (b *Builds) Seek(ctx context.Context, class broker.Class, c play.Conditions, s *script.Script) *play.Recording {
	c.Placement, c.FirstTopicOnly = play.Alone, true
	r := b.playFor(ctx, class, c, s)[0]
	if len(r.Result.Violations) == 0 {
		return nil
	} else if b.Baseline == "" {
		return r
	}
	// The comparison also finds the wrong facts that an earlier violation hides from the checker.
	c.Build = play.Baseline
	compared := b.subtract(ctx, r, b.playFor(ctx, class, c, s))
	lacked := func(s Sight) bool { return s == Absent || s == Unable }
	if compared.Status == outcome.Old || !slices.ContainsFunc(compared.screened[0].Facts, lacked) || ctx.Err() != nil {
		return nil
	}
	return compared.Recording
}

// Screen plays the script of each run on the baseline. What remains of a failure is a regression only if Compare
// confirms it. Without a baseline, all of it remains.
func (b *Builds) Screen(ctx context.Context, runs []*play.Recording) []*Compared {
	// The scripts of a batch wait for each other at each fault, so their waits for a wrong counter would add up.
	// Those that fail after the same number of faults wait at the same time.
	type round struct {
		number, faults int
		ending         broker.Class
	}
	var order []round
	room, members, olds := b.Capacity(), map[round][]int{}, make([][]*play.Recording, len(runs))
	for i, r := range runs {
		olds[i] = make([]*play.Recording, b.roundsFor(r))
		for number := range olds[i] {
			key := round{number: number, ending: endingOf(r)}
			if room.Replays > 1 && room.Scripts > 1 {
				key.faults = faultsBeforeFailure(r)
			}
			if members[key] = append(members[key], i); len(members[key]) == 1 {
				order = append(order, key)
			}
		}
	}
	play.SideBySide(room.Brokers, len(order), func(n int) {
		var scripts []*script.Script
		key := order[n]
		for _, i := range members[key] {
			scripts = append(scripts, runs[i].Script)
		}
		for k, old := range b.playFor(ctx, key.ending, play.Conditions{Build: play.Baseline, Hurried: key.number == 0}, scripts...) {
			olds[members[key][k]][key.number] = old
		}
	})
	results := make([]*Compared, len(runs))
	play.SideBySide(room.Brokers, len(runs), func(i int) { results[i] = b.subtract(ctx, runs[i], olds[i]) })
	return results
}

// roundsFor returns the number of brokers on which the baseline plays a script. One run would take a failure that the
// baseline has only at times for an old one, so the first failure of each kind gets more.
func (b *Builds) roundsFor(r *play.Recording) int {
	harms, kind := triage.Harms(r.Result.Violations), ""
	if b.Baseline == "" || len(harms) == 0 && !r.Refused() {
		return 0
	} else if len(harms) > 0 {
		kind = fmt.Sprint(triage.Classes(harms), r.ReadOf(harms[0]), r.Script.Until(r.Played, harms[0]).Faults())
	}
	switch _, seen := b.screened.LoadOrStore(kind, true); {
	case seen:
		return 1
	case b.Adapter.SlowStart:
		return slowScreenRounds
	}
	return screenRounds
}

// faultsBeforeFailure counts the steps of a script's faults that precede its first violation, or else all.
func faultsBeforeFailure(r *play.Recording) int {
	faults := len(r.Script.FaultSteps())
	for _, v := range r.Result.Violations {
		faults = min(faults, len(r.Script.Until(r.Played, v).FaultSteps()))
	}
	return faults
}

// subtract removes the wrong facts that all of some runs on the baseline have too.
func (b *Builds) subtract(ctx context.Context, r *play.Recording, olds []*play.Recording) *Compared {
	if len(olds) == 0 || ctx.Err() != nil {
		return &Compared{Recording: r, screened: []Replay{{}}}
	}
	c, repeated := Compared{facts: Of(r), SameEnding: true}, true
	for _, old := range olds {
		repeated, c.SameEnding = repeated && c.facts.IsRepeatedBy(old), c.SameEnding && c.facts.EndsLike(old)
	}
	if repeated {
		return c.with(olds[0], nil)
	}
	shown := olds[0]
	for i, old := range olds {
		if c.screened = append(c.screened, b.observeOld(ctx, c.facts, old)); Unmatched(c.screened[i:]) != nil {
			shown = old
		}
	}
	return c.with(shown, Unmatched(c.screened))
}

// observeOld says which facts of a failure a run on the baseline shows. If the baseline has not made the call of the
// script's fault, all its crash states for that request take the place of the run.
func (b *Builds) observeOld(ctx context.Context, f *Facts, old *play.Recording) Replay {
	if !old.Missed {
		return f.Observe(old)
	}
	states, _ := b.oldStates.LoadOrStore(old.Script.Key(), sync.OnceValue(func() (states []*play.Recording) {
		for _, r := range b.PlayAlternatives(ctx, play.Baseline, old.Script) {
			states = append(states, b.Blamed(r, broker.NodeFailed))
		}
		return states
	}))
	return f.ObserveAny(states.(func() []*play.Recording)())
}

// with returns the result in which only some facts remain. old is a run on the baseline.
func (c Compared) with(old *play.Recording, facts []int) *Compared {
	summary := &result.Baseline{Version: old.Result.Version, Verdict: old.Result.Verdict, Comparison: c.Reason}
	if len(facts) == 0 {
		c.Recording, c.Status = c.facts.Copy(), outcome.Old
		summary.Verdict, summary.Shared = verdict.Fail, c.Result.Violations
	} else {
		violations, _ := c.facts.Violations(facts)
		if c.Reason != "" {
			violations[0].Reason += "; " + c.Reason
		}
		c.Recording = c.facts.WithViolations(violations)
	}
	c.Old, c.Result.Baseline = old, summary
	return &c
}

// Compare repeats the scripts of screened failures on both builds; see Comparison. They share the brokers of each round.
func (b *Builds) Compare(ctx context.Context, failures []*Compared) (results []*Compared) {
	var all []*comparing
	for _, f := range failures {
		copies := f.Script.Attempts
		if room := b.Capacity().Scripts; room > 1 && f.Script.CanShare() && endingOf(f.facts.Recording) == "" {
			copies = room
		}
		all = append(all, &comparing{Compared: f, test: NewComparison(int(b.comparisons.Add(1)), copies, f.screened)})
	}
	for open := slices.Clone(all); len(open) > 0 && ctx.Err() == nil; {
		b.playSamples(ctx, open)
		open = slices.DeleteFunc(open, func(c *comparing) bool { return c.found != nil })
	}
	for _, c := range all {
		final := *c.Compared
		final.Difference = *cmp.Or(c.found, &Difference{Status: outcome.Undecided, Reason: Unfinished})
		facts := final.Regressions
		if _, judged := c.facts.Violations(facts); final.Status == outcome.Undecided {
			facts = Unmatched(c.screened)
		} else if final.Status == outcome.Open && !judged {
			final.Status = outcome.Undecided
		}
		results = append(results, final.with(c.Old, facts))
	}
	return results
}

// comparing is a failure with the replays of its current sample, by build and round.
type comparing struct {
	*Compared
	test *Comparison
	Sample
	replays [2][][]Replay
	found   *Difference
}

// playSamples gives each comparison its next sample.
func (b *Builds) playSamples(ctx context.Context, open []*comparing) {
	rounds, byEnding := 0, map[broker.Class][]*comparing{}
	for _, c := range open {
		c.Sample = c.test.Next()
		c.replays = [2][][]Replay{make([][]Replay, c.Rounds), make([][]Replay, c.Rounds)}
		ending := endingOf(c.facts.Recording)
		rounds, byEnding[ending] = max(rounds, c.Rounds), append(byEnding[ending], c)
	}
	b.Say("repeating %d of the scripts on %d brokers of each build", len(open), rounds)
	play.SideBySide(b.Capacity().Brokers, 2*rounds, func(i int) { // the builds take turns, so that they meet the same load
		for ending, members := range byEnding {
			b.playRound(ctx, play.Build(i%2), i/2, ending, members)
		}
	})
	for i := 0; i < len(open) && ctx.Err() == nil; i++ {
		open[i].found = open[i].test.Add(open[i].replays[play.UnderTest], open[i].replays[play.Baseline])
	}
}

func (b *Builds) playRound(ctx context.Context, on play.Build, round int, ending broker.Class, members []*comparing) {
	var owners []*comparing
	var scripts, neighbours []*script.Script
	for _, c := range members {
		for n := 0; n < c.Copies && round < c.Rounds; n++ {
			owners, scripts = append(owners, c), append(scripts, c.Script)
		}
		if c.WithNeighbours && round < c.Rounds && ending == "" {
			neighbours = c.Neighbours()
		}
	}
	runs := b.playFor(ctx, ending, play.Conditions{Build: on}, append(scripts, neighbours[:min(len(neighbours), maxNeighbours)]...)...)
	for i := 0; i < len(owners) && ctx.Err() == nil; i++ {
		if c := owners[i]; on == play.Baseline {
			c.replays[on][round] = append(c.replays[on][round], b.observeOld(ctx, c.facts, runs[i]))
		} else {
			c.replays[on][round] = append(c.replays[on][round], c.facts.Observe(runs[i]))
		}
	}
}
