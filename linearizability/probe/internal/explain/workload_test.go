package explain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/explain/group"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

// Workloads that are shrunk at the same time must not use up the attempts of another bug with the same harm, unless
// none of them is reproduced.
func TestOnlyFruitlessShrinkingLimitsAHarm(t *testing.T) {
	for _, reproduced := range []int{0, 1} {
		x, s := New(nil), &reduce.Suspect{Failure: &triage.Failure{Classes: []broker.Class{broker.WrongCount}}}
		for range maxSimilar {
			wanted, candidate := x.follows(s)
			require.True(t, wanted && candidate)
		}
		later := make(chan bool)
		go func() {
			wanted, _ := x.follows(s)
			later <- wanted
		}()
		for range maxSimilar {
			x.mu.Lock()
			x.settle(s, &group.Finding{Reproduction: &result.Reproduction{Reproduced: reproduced}})
			x.mu.Unlock()
		}
		require.Equal(t, reproduced > 0, <-later)
	}
}
