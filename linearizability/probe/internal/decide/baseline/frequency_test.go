package baseline

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/decide/outcome"
)

func TestChanceIsExact(t *testing.T) {
	require.InDelta(t, 1.0/70, chance([]int{1, 1, 1, 1}, []int{0, 0, 0, 0}), 1e-12)
	require.InDelta(t, 17.0/70, chance([]int{1, 1, 1, 0}, []int{1, 0, 0, 0}), 1e-12) // Fisher's tea tasting
	require.InDelta(t, 2.0/6, chance([]int{5, 2}, []int{3, 0}), 1e-12)
	require.InDelta(t, 1, chance([]int{0, 0}, []int{4, 4}), 1e-12)
}

func TestFrequenciesAreCompared(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for _, c := range []struct {
		copies    int
		perBroker bool
	}{{1, false}, {8, false}, {8, true}} {
		require.Equal(t, 100, compareRates(1, 0, c.copies, c.perBroker, 100)[outcome.Open], c)
		require.GreaterOrEqual(t, compareRates(1, 0.3, c.copies, c.perBroker, 1000)[outcome.Open], 985, c)
		require.Zero(t, compareRates(0.05, 0, c.copies, c.perBroker, 200)[outcome.Old], c)
		require.Equal(t, 100, compareRates(0.3, 1, c.copies, c.perBroker, 100)[outcome.Old], c)
		for _, rate := range []float64{0.3, 0.5, 0.9} {
			same := compareRates(rate, rate, c.copies, c.perBroker, 2000)
			require.LessOrEqual(t, same[outcome.Open], 1, c)
			require.Greater(t, same[outcome.Old], 1990, c)
		}
	}
}

func TestNewHarmInARepetitionIsNotForgotten(t *testing.T) {
	old := Replay{Facts: []Sight{Shown}, Harms: []string{"wrong counter"}}
	require.Equal(t, outcome.Old, always(old, old).Status)
	d := always(Replay{Facts: old.Facts, Harms: []string{"wrong counter", "lost append"}}, old)
	require.Equal(t, outcome.Undecided, d.Status)
	require.Contains(t, d.Reason, `"lost append" only on the new build`)
}

// compareRates compares, many times, builds whose only bug has the given chances, for each topic or for each broker.
func compareRates(own, old float64, copies int, perBroker bool, times int) (t outcome.Tally) {
	for seed := range uint64(times) {
		random := rand.New(rand.NewPCG(seed, 1))
		draw := func(rate float64, s Sample) [][]Replay {
			rounds := make([][]Replay, s.Rounds)
			for i := range rounds {
				for n, shows := 0, false; n < s.Copies; n++ {
					if n == 0 || !perBroker {
						shows = random.Float64() < rate
					}
					rounds[i] = append(rounds[i], Replay{Facts: []Sight{map[bool]Sight{false: Absent, true: Shown}[shows]}})
				}
			}
			return rounds
		}
		d := &Difference{Status: outcome.Old}
		if screened := slices.Concat(draw(old, Sample{Rounds: screenRounds, Copies: 1})...); Unmatched(screened) != nil {
			c := NewComparison(1, copies, screened)
			for d = nil; d == nil; {
				s := c.Next()
				d = c.Add(draw(own, s), draw(old, s))
			}
		}
		t[d.Status]++
	}
	return t
}

// always compares builds that each give one replay.
func always(own, old Replay) (d *Difference) {
	for c := NewComparison(1, 1, []Replay{{Facts: []Sight{Unreached}}}); d == nil; {
		rounds := c.Next().Rounds
		d = c.Add(slices.Repeat([][]Replay{{own}}, rounds), slices.Repeat([][]Replay{{old}}, rounds))
	}
	return d
}

func TestBaselineThatDoesNotStartProvesNothing(t *testing.T) {
	d := always(Replay{Facts: []Sight{Shown}}, Replay{Facts: []Sight{Unreached}})
	require.Equal(t, &Difference{Status: outcome.Undecided, Reason: "the baseline did not run the script"}, d)
}

func TestViolationThatTheBaselineCannotReachIsNew(t *testing.T) {
	d := always(Replay{Facts: []Sight{Shown}}, Replay{Facts: []Sight{Unable}})
	require.Equal(t, &Difference{Regressions: []int{0}, Reason: "the baseline cannot run the script that far"}, d)
}
