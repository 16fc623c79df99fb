package teeth

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/verdict"
)

// TestDefaultSweepScore measures the default sweep for docs/benchmarks.md, on its own seeds and on others.
func TestDefaultSweepScore(t *testing.T) {
	suite.Nightly(t)
	for _, from := range []uint64{1, 10_001} {
		t.Run(fmt.Sprintf("from seed %d", from), func(t *testing.T) {
			var caught, visible, rejected, alsoRejected int
			for _, tooth := range Table {
				failed, byPorcupine := firstCatches(t, &tooth, from)
				t.Logf("%s: first failure at seed %d, first rejected history at seed %d", tooth.Name, failed, byPorcupine)
				if failed != 0 {
					caught++
				}
				if tooth.must(History) {
					visible++
				}
				if byPorcupine != 0 && tooth.must(History) {
					rejected++
				} else if byPorcupine != 0 {
					alsoRejected++
				}
			}
			t.Logf("caught %d of %d; porcupine rejected a history for %d of the %d of the history layer, and for %d others",
				caught, len(Table), rejected, visible, alsoRejected)
			require.GreaterOrEqual(t, caught, len(Table)-3)
			require.GreaterOrEqual(t, 10*rejected, 9*visible)
		})
	}
}

// firstCatches returns the first seed at which the defect causes an unexpected violation, and the first at which
// porcupine finds one in the history, or 0. It keeps looking for the second only if the history layer catches the defect.
func firstCatches(t *testing.T, tooth *Tooth, from uint64) (failed, byPorcupine uint64) {
	for seed := from; seed < from+run.DefaultSeeds && (failed == 0 || byPorcupine == 0 && tooth.must(History)); seed++ {
		control := run.Settings{Seed: seed, Explore: true, NoTrace: true}
		require.NoError(t, control.Draw())
		if (control.Design == "reset-record") != (tooth.Design == "reset-record") {
			continue // this saves time, and can only lower the score
		}
		s := control
		s.Defect, s.Checker = tooth.Name, "fast"
		r := mustRun(t, s)
		if r.Verdict != verdict.Fail || r.Expected() {
			continue
		}
		if failed == 0 {
			failed = seed
		}
		if _, violated := r.Violates(check.Property); violated && r.Causes[check.Property] == "" {
			s.Checker = "porcupine"
			if slices.ContainsFunc(mustRun(t, s).Checked, func(x check.Result) bool { return x.Verdict == verdict.Fail && x.Checker == s.Checker }) {
				byPorcupine = seed
			}
		}
		if seed == failed || seed == byPorcupine {
			r := mustRun(t, control)
			require.True(t, r.Verdict == verdict.Pass || r.Expected(), control.Replay())
		}
	}
	return failed, byPorcupine
}

func mustRun(t *testing.T, s run.Settings) *run.Result {
	t.Helper()
	r, err := run.Run(t.Context(), s)
	require.NoError(t, err)
	return r
}
