package check

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/history"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// TestOrdersOfNewIncarnations checks that the fast search finds a linearization for most correct
// histories in which the partition restarts after data loss.
func TestOrdersOfNewIncarnations(t *testing.T) {
	begun, ordered, lost := 0, 0, 0
	for seed := uint64(1); seed <= max(seeds.Count(), 100); seed++ { // the test asserts ratios, so it needs many seeds
		r := rand.New(rand.NewPCG(seed, 19))
		s := shape{clients: 2 + r.IntN(4), ops: 20 + r.IntN(60), unknown: 0.2 * r.Float64(), keys: 1 + r.Uint32N(3), begins: 1 + r.IntN(3), loses: op.Losses(r.IntN(8))}
		s.forced = s.loses&op.LosesSynced != 0
		rec, _ := generate(seed, s)
		ops, err := history.Operations("generated", rec.Events())
		require.NoError(t, err)
		found := checkOnePartition(t.Context(), t, ops, Options{Checker: "fast"})
		require.Empty(t, found.Violations, "seed %d", seed)
		if !slices.ContainsFunc(ops, func(o operation.Op) bool { return o.F == operation.NewIncarnation }) {
			continue
		}
		begun++
		if found.Order == nil {
			t.Logf("seed %d: %v", seed, found.Reason)
			continue
		}
		require.NoError(t, model.Verify(model.Semantics{}, ops, found.Order), "seed %d", seed)
		ordered++
		for _, x := range found.Order {
			if x.As == model.Cut {
				lost++
				break
			}
		}
	}
	t.Logf("%d histories with new incarnations, %d ordered, in %d of which something is lost", begun, ordered, lost)
	require.Greater(t, 10*ordered, 8*begun)
	require.Greater(t, 10*lost, ordered)
}

// TestForcedIncarnationsPass checks correct histories whose incarnations continue from any older
// log, or from none. History also replays the order that it finds on the reference model.
func TestForcedIncarnationsPass(t *testing.T) {
	for seed := uint64(1); seed <= seeds.OrFewer(seeds.Count(), 40); seed++ {
		r := rand.New(rand.NewPCG(seed, 23))
		s := shape{clients: 2 + r.IntN(4), ops: 8 + r.IntN(40), unknown: 0.3 * r.Float64(), keys: 1 + r.Uint32N(3), dense: r.IntN(2) == 0}
		s.begins, s.loses, s.forced = 2+r.IntN(4), op.LosesSynced, true
		if s.sessions = r.IntN(3) == 0; s.sessions {
			s.repeats, s.semantics.Sessions = r.IntN(2) == 0, 2*r.IntN(2)
		}
		if r.IntN(4) == 0 {
			s.semantics.Numbering = model.Continue
		}
		rec, _ := generate(seed, s)
		ops, err := rec.Operations()
		require.NoError(t, err)
		v, _, err := History(t.Context(), ops, Options{Semantics: s.semantics})
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, v.Verdict, "seed %d: %s", seed, v.Reason)
	}
}

// In this history the partition loses a purge in a restart after data loss. The purge is then
// repeated and removes the records that a poll asks for, so the poll's reply "gone" is valid.
func TestGoneByRepeatedPurge(t *testing.T) {
	rec, _ := generate(113, shape{clients: 4, ops: 300, unknown: 0.05, keys: 2, begins: 3, loses: op.LosesMessages | op.LosesBookmarks})
	ops, err := rec.Operations()
	require.NoError(t, err)
	total, _, err := History(t.Context(), ops, Options{})
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, total.Verdict, total.Reason)
}
