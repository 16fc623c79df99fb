package report

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

func TestTrackerRestoresBookmarksAtBoot(t *testing.T) {
	tr := newTracker(2)
	after := func(e observe.Event) []string { return tr.observe(&e)[e.Replica-1].cells() }
	bookmarksAfter := func(e observe.Event) string { return after(e)[len(replicaRows)-1] }
	after(observe.Event{Replica: 1, Action: observe.Boot, Applied: 1})
	after(observe.Event{Replica: 1, Action: observe.Materialize, Op: 2, Applied: 2, Kind: "store", Key: "a", Offset: 3})
	require.Equal(t, "a=5", bookmarksAfter(observe.Event{Replica: 1, Action: observe.Materialize, Op: 3, Applied: 3, Kind: "store", Key: "a", Offset: 5}))
	require.Equal(t, "a=5", bookmarksAfter(observe.Event{Replica: 2, Action: observe.Boot, Applied: 3, Count: 1}), "from a snapshot")
	require.Equal(t, []string{"installing a snapshot"}, after(observe.Event{Replica: 1, Action: observe.CommitInstall}))
	require.Equal(t, []string{"down"}, after(observe.Event{Replica: 1, Action: observe.PowerLoss}))
	require.Equal(t, "a=3", bookmarksAfter(observe.Event{Replica: 1, Action: observe.Boot, Applied: 2, Count: 1}), "from its checkpoint")
	require.Equal(t, []string{"recovering", "1", "1", "op 4", "4", "0", "0", "none"},
		after(observe.Event{Replica: 1, Action: observe.PurgeComplete, Op: 4, Applied: 4, Generation: 1}))
	require.Equal(t, "(some unknown)", bookmarksAfter(observe.Event{Replica: 1, Action: observe.Boot, Op: 4, Applied: 4, Generation: 1, Count: 2}))
}

// In a correct run, the replica states that the report reconstructs agree with the replicas'
// replies, and the page's step-by-step view marks no conflict.
func TestTrackedStatesOfCorrectRuns(t *testing.T) {
	answers, unknown := 0, 0
	for seed := uint64(1); seed <= 24; seed++ {
		s := run.Settings{Seed: seed, Faults: "all", Ops: 120, Design: []string{"ordered", "advance"}[seed%2], CompactOps: int(seed % 3 * 6)}
		r, err := run.Run(t.Context(), s)
		require.NoError(t, err)
		require.Equal(t, verdict.Pass, r.Verdict)
		tr := newTracker(r.Settings.Replicas)
		for _, e := range r.Trace {
			require.Contains(t, actions, e.Action)
			states := tr.observe(&e)
			own := states[e.Replica-1]
			if e.Action == observe.Reply && !own.down {
				require.Positive(t, own.applied, "a reply must leave the replica's state as it was")
			}
			if e.Action == observe.Answer && e.Kind == "get-bookmark" {
				require.Equal(t, e.Generation, own.generation)
				if offset, ok := own.bookmarks.offsets[e.Key]; ok {
					answers++
					require.Equal(t, e.Offset, offset, "seed %d: %+v", seed, e)
				} else if own.bookmarks.partial {
					unknown++
				}
			}
			steady := func(s *replicaState) bool {
				return !s.down && !s.installing && s.serving && !s.purging && !s.bookmarks.partial
			}
			for _, other := range states {
				if !own.down && !other.down && own.incarnation == other.incarnation && own.generation == other.generation && min(own.boundary, other.boundary) > 0 {
					require.Equal(t, own.boundary, other.boundary, "seed %d: %+v", seed, e)
				}
				if steady(own) && steady(other) && own.incarnation == other.incarnation && own.applied == other.applied {
					require.True(t, slices.Equal(own.cells()[1:], other.cells()[1:]), "seed %d: %+v: %q, %q", seed, e, own.cells(), other.cells())
				}
			}
		}
	}
	require.Greater(t, answers, 10*unknown)
}
