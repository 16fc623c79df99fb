package baseline

import (
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/decide/outcome"
)

const (
	// falseAlarms bounds the chance that a search finds a regression between equal builds. Comparison number k
	// may use one part in k(k+1) of it, and those parts add up to less than 1.
	falseAlarms = 0.001
	// stages is the number of samples that a comparison tests. Each has twice the rounds of the one before.
	stages = 3
	// A fact that the baseline has shown is old if chance explains the difference between the builds with
	// a probability above plausible or, in the last stage, above possible.
	plausible, possible = 0.25, 0.01

	// A first, small sample settles most facts that depend on chance in both builds. It cannot show a regression.
	pilotRounds = 4
	// A round plays manyCopies of a script, or fewCopies while the new build has failed every time.
	fewCopies, manyCopies = 3, 8
	// fruitlessRuns is the number of runs after which a fact that has not repeated is given up.
	fruitlessRuns = 48
)

// Sight says whether a replay shows one wrong fact of a failure.
type Sight int

const (
	// Unreached means that the replay did not begin, and Unable that the build did not get as far as the fact.
	Unreached Sight = iota
	Unable
	Absent
	Shown
)

// Replay describes a further run of a failed script, on either build.
type Replay struct {
	// Facts has an element for each wrong fact of the failure.
	Facts []Sight
	// Harms names the harms of the replay's own violations.
	Harms []string
}

// Unmatched returns the indexes of the facts that some run on the baseline does not show. There must be a run.
func Unmatched(old []Replay) (facts []int) {
	for fact := range old[0].Facts {
		if slices.ContainsFunc(old, func(r Replay) bool { return r.Facts[fact] != Shown }) {
			facts = append(facts, fact)
		}
	}
	return facts
}

// Sample asks for rounds on both builds. A round plays copies of the script on one broker, and WithNeighbours
// also the scripts that shared the broker on which it failed.
type Sample struct {
	Rounds, Copies int
	WithNeighbours bool
}

// Comparison decides whether the new build shows the wrong facts of a failure more often than the baseline.
//
// It counts the failing copies of each round, and applies a one-sided exact permutation test to the rounds of both
// builds. The copies on one broker may depend on each other, so they are not samples of their own. The run that
// led to the comparison is not counted, because it was selected for failing.
type Comparison struct {
	maxCopies int
	level     float64
	// stage is that of the next sample, of which 0 is the pilot.
	stage int
	// open holds the facts that are neither old nor regressions. own and old hold each build's replays so far.
	open     []int
	own, old []Replay
}

// NewComparison begins a comparison, whose number among those of its search counts from 1. maxCopies bounds
// Sample.Copies. screened holds the earlier runs on the baseline, which must lack a fact.
func NewComparison(number, maxCopies int, screened []Replay) *Comparison {
	c := &Comparison{maxCopies: maxCopies, open: Unmatched(screened), old: slices.Clone(screened)}
	if c.level = falseAlarms / float64(number*(number+1)*stages*len(c.open)); maxCopies <= fewCopies {
		c.stage = 1
	}
	return c
}

// Difference is the result of a Comparison.
type Difference struct {
	// Status is Old, Undecided, or Open if there are Regressions, which are indexes of facts.
	Status      outcome.Status
	Regressions []int
	// Partial is set if facts other than those regressions are not known to be old.
	Partial bool
	// Reason says why the status is Undecided, or how often the baseline shows the first regression if it does at all.
	Reason string
}

// Next returns the sample that Add needs.
func (c *Comparison) Next() Sample {
	s := Sample{Rounds: pilotRounds, Copies: min(manyCopies, c.maxCopies)}
	if c.stage == 0 {
		return s
	}
	// The first stage has just enough rounds for a failure that always occurs, and never on the baseline.
	for chance(slices.Repeat([]int{1}, s.Rounds), make([]int, s.Rounds)) > c.level {
		s.Rounds++
	}
	shown := count(c.own, c.open[0], Shown)
	s.Rounds <<= c.stage - 1
	if c.stage == 1 && shown == len(c.own) {
		s.Copies = min(fewCopies, c.maxCopies)
	}
	s.WithNeighbours = 2*shown < len(c.own)
	return s
}

// Add takes the replays of each round of a sample. It returns nil until each fact is old, one is a regression,
// or further samples would not help.
func (c *Comparison) Add(own, old [][]Replay) *Difference {
	c.own, c.old = append(c.own, slices.Concat(own...)...), append(c.old, slices.Concat(old...)...)
	regressions := slices.DeleteFunc(slices.Clone(c.open), func(fact int) bool {
		// A run of the baseline that ended early might have shown a fact that other runs have.
		against := []Sight{Shown, Unreached}
		if count(c.old, fact, Shown) > 0 {
			against = append(against, Unable)
		}
		return chance(byRound(own, fact, Shown), byRound(old, fact, against...)) > c.level
	})
	c.open = slices.DeleteFunc(c.open, func(fact int) bool { return count(c.old, fact, Shown) > 0 && looksEqual(own, old, fact, c.stage) })
	began := func(fact int) bool { return count(slices.Concat(old...), fact, Shown, Absent, Unable) > 0 }
	repeated := func(fact int) bool { return count(c.own, fact, Shown) > 0 }
	c.stage++
	switch {
	case len(regressions) > 0:
		d := &Difference{Regressions: regressions, Partial: len(c.open) > len(regressions)}
		if count(c.old, regressions[0], Shown) > 0 {
			d.Reason = frequencies(c.own, c.old, regressions[0])
		} else if count(c.old, regressions[0], Absent) == 0 {
			d.Reason = "the baseline cannot run the script that far"
		}
		return d
	case len(c.open) == 0:
		return c.unlessOtherHarm()
	case !slices.ContainsFunc(c.open, began):
		return &Difference{Status: outcome.Undecided, Reason: "the baseline did not run the script"}
	case c.stage > stages || len(c.own) >= fruitlessRuns && !slices.ContainsFunc(c.open, repeated):
		return &Difference{Status: outcome.Undecided, Reason: frequencies(c.own, c.old, c.open[0]) + ", which does not tell the builds apart"}
	}
	return nil
}

// unlessOtherHarm returns the status Old, unless a repetition has shown a harm only on the new build.
func (c *Comparison) unlessOtherHarm() *Difference {
	for _, r := range c.own {
		for _, harm := range r.Harms {
			if !slices.ContainsFunc(c.old, func(old Replay) bool { return slices.Contains(old.Harms, harm) }) {
				return &Difference{Status: outcome.Undecided, Reason: fmt.Sprintf("the baseline does that too, but a repetition showed %q only on the new build", harm)}
			}
		}
	}
	return &Difference{Status: outcome.Old}
}

// looksEqual reports whether a sample gives no reason to think that the new build shows a fact more often.
func looksEqual(own, old [][]Replay, fact, stage int) bool {
	p := chance(byRound(own, fact, Shown), byRound(old, fact, Shown))
	switch stage {
	case 0: // so few rounds cannot tell a failure that has become certain from one that was not
		return p > plausible && (count(slices.Concat(own...), fact, Absent) > 0 || count(slices.Concat(old...), fact, Absent) == 0)
	case stages:
		return p > possible
	}
	return p > plausible
}

func frequencies(own, old []Replay, fact int) string {
	text := fmt.Sprintf("that repeated in %d of %d runs, and in %d of %d on the baseline", count(own, fact, Shown), len(own), count(old, fact, Shown), len(old))
	if early := count(old, fact, Unreached, Unable); early > 0 {
		text += fmt.Sprintf(" (of which %d did not get that far)", early)
	}
	return text
}

func count(replays []Replay, fact int, sights ...Sight) (n int) {
	for _, r := range replays {
		if slices.Contains(sights, r.Facts[fact]) {
			n++
		}
	}
	return n
}

func byRound(rounds [][]Replay, fact int, sights ...Sight) (counts []int) {
	for _, replays := range rounds {
		counts = append(counts, count(replays, fact, sights...))
	}
	return counts
}

// chance returns the p-value of the permutation test: the share of all ways to give len(old) of the rounds to the
// baseline in which it gets no more failures than it had.
func chance(own, old []int) float64 {
	observed, all := 0, 1.0
	for i, n := range old {
		observed, all = observed+n, all*float64(len(own)+i+1)/float64(i+1)
	}
	// ways[k][sum] counts the choices of k rounds that have at most sum failures.
	ways := [][]float64{slices.Repeat([]float64{1}, observed+1)}
	for range old {
		ways = append(ways, make([]float64, observed+1))
	}
	for _, n := range slices.Concat(own, old) {
		for k := len(old); k > 0; k-- {
			for sum := n; sum <= observed; sum++ {
				ways[k][sum] += ways[k-1][sum-n]
			}
		}
	}
	return ways[len(old)][observed] / all
}
