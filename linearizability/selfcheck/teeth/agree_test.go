package teeth

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// The fast search and porcupine agree on the histories of runs with defects. Such runs have replies
// that a correct replica never gives, also in histories that are linearizable.
func TestCheckersAgreeOnDefects(t *testing.T) {
	count := map[verdict.Verdict]int{}
	for n, tooth := range Table {
		if !tooth.ByRuns() || n%seeds.OrFewer(1, 2) != 0 {
			continue
		}
		for seed := range max(seeds.Count()/16, 1) {
			s := tooth.settings(seed + 1)
			if s.Ops = 120; s.Design != "advance" {
				s.PurgeAck = "mixed"
			}
			r, err := run.Run(t.Context(), s)
			require.NoError(t, err)
			for _, c := range r.Checked {
				require.NotContains(t, c.Reason, "internal error", r.Settings.Replay())
				if c.Checker == "porcupine and fast" {
					count[c.Verdict]++
				}
			}
		}
	}
	t.Log("decided by both checkers:", count)
	require.Positive(t, min(count[verdict.Pass], count[verdict.Fail]))
}
