package decision

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChanceIsExact(t *testing.T) {
	require.InDelta(t, 1.0/70, chance([]int{1, 1, 1, 1}, []int{0, 0, 0, 0}), 1e-12)
	require.InDelta(t, 17.0/70, chance([]int{1, 1, 1, 0}, []int{1, 0, 0, 0}), 1e-12) // Fisher's tea tasting
	require.InDelta(t, 2.0/6, chance([]int{5, 2}, []int{3, 0}), 1e-12)
	require.InDelta(t, 1, chance([]int{0, 0}, []int{4, 4}), 1e-12)
}

// compareRates compares, many times, builds whose only bug has the given chances.
func compareRates(own, old float64, copies int, perBroker bool, times int) (t Tally) {
	for seed := range uint64(times) {
		w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), relation: regressed, batchSize: copies}
		w.own, w.old = []bug{{scripts: []int{0}, chance: own, perBroker: perBroker}}, []bug{{scripts: []int{0}, chance: old, perBroker: perBroker}}
		r := record{shows: w.own}
		status := w.judge(&Work[int, record]{Kind: Screen}, &Failure[int, record]{Rounds: 6}, &r)
		if status == Open {
			status = w.compare(&r)
		}
		t[status]++
	}
	return t
}

func TestFrequenciesAreCompared(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		copies    int
		perBroker bool
	}{{1, false}, {8, false}, {8, true}} {
		require.Equal(t, 100, compareRates(1, 0, c.copies, c.perBroker, 100)[Open], c)
		require.GreaterOrEqual(t, compareRates(1, 0.3, c.copies, c.perBroker, 1000)[Open], 985, c)
		require.Zero(t, compareRates(0.05, 0, c.copies, c.perBroker, 200)[Old], c)
		require.Equal(t, 100, compareRates(0.3, 1, c.copies, c.perBroker, 100)[Old], c)
		for _, rate := range []float64{0.3, 0.5, 0.9} {
			same := compareRates(rate, rate, c.copies, c.perBroker, 2000)
			require.LessOrEqual(t, same[Open], 1, c)
			require.Greater(t, same[Old], 1990, c)
		}
	}
}

// always returns a comparison in which each build gives one replay.
func always(own, old Replay) Comparison {
	return Comparison{Number: 1, MaxCopies: 1, Screened: []Replay{{Facts: []Sight{Unreached}}}, Play: func(s Sample) (_, _ [][]Replay) {
		return slices.Repeat([][]Replay{{own}}, s.Rounds), slices.Repeat([][]Replay{{old}}, s.Rounds)
	}}
}

func TestBaselineThatStopsEarlyProvesNothing(t *testing.T) {
	d := always(Replay{Facts: []Sight{Shown}}, Replay{Facts: []Sight{Unreached}}).Run()
	require.Equal(t, Difference{Status: Undecided, Reason: "the baseline did not run the script that far"}, d)
}

func TestNewHarmInARepetitionIsNotForgotten(t *testing.T) {
	old := Replay{Facts: []Sight{Shown}, Harms: []string{"wrong counter"}}
	require.Equal(t, Old, always(old, old).Run().Status)
	d := always(Replay{Facts: old.Facts, Harms: []string{"wrong counter", "lost append"}}, old).Run()
	require.Equal(t, Undecided, d.Status)
	require.Contains(t, d.Reason, `"lost append" only on the new build`)
}
