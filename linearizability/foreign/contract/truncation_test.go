package contract

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/broker/problem"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// truncatingWorld simulates Pulsar, with three times the usual number of purges.
type truncatingWorld struct{ *streamWorld }

func (w truncatingWorld) pick(r *rand.Rand, n int) (o operation.Op) {
	for range 3 {
		if o = w.streamWorld.pick(r, n); o.F == operation.Purge {
			break
		}
	}
	return o
}

func pulsarProblem(t *testing.T, ops []operation.Op) *problem.Partition {
	c := find(t, "pulsar")
	rules, err := c.rules(&History{})
	require.NoError(t, err)
	return problem.New(rules, ops)
}

// unordered returns the search problem of p without the ordering constraints on the steps of
// purges, and reports whether it had any.
func unordered(p *problem.Partition) (free *search.Problem, changed bool) {
	free = &search.Problem{Model: p.Model, Steps: slices.Clone(p.Steps)}
	for i := range free.Steps {
		if s := &free.Steps[i]; p.Ops[s.Op].F == operation.Purge && s.After > 0 {
			s.After, changed = 0, true
		}
	}
	return free, changed
}

func TestOrderOfTruncationsChangesNoVerdict(t *testing.T) {
	count := map[bool]int{}
	for seed := range 15 * seedCount() {
		r := rand.New(rand.NewPCG(seed, 6))
		ops := live(truncatingWorld{newStreamWorld(true)}, r, 3, 15, 0.1*r.Float64())
		for range r.IntN(6) {
			damage(ops, r)
		}
		p := pulsarProblem(t, ops)
		if free, changed := unordered(p); changed {
			want := exhaustive(free)
			require.Equal(t, want, exhaustive(&p.Problem), "seed %d%s", seed, listing(ops))
			count[want]++
		}
	}
	require.Positive(t, min(count[true], count[false]))
}

func TestOrderOfTruncationsSavesSteps(t *testing.T) {
	p := pulsarProblem(t, live(newStreamWorld(true), rand.New(rand.NewPCG(1, 7)), 16, 200, 0))
	limits := search.Limits{Steps: 1_000_000, Bytes: 1 << 30}
	ordered := search.Fast(t.Context(), &p.Problem, limits, nil)
	require.True(t, ordered.Linearizable)
	free, _ := unordered(p)
	limits.Steps = ordered.Steps
	require.Error(t, search.Fast(t.Context(), free, limits, nil).Err)
}
