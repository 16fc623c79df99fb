package guarantee

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

func requireCauses(t *testing.T, s run.Settings) *run.Result {
	t.Helper()
	r, err := run.Run(t.Context(), s)
	require.NoError(t, err)
	if property, reason := r.FirstFailure(); property != "" && !r.Expected() {
		t.Errorf("no documented cause explains %s\n%s", reason, r.Settings.Replay())
	}
	return r
}

// The stored plans show the designs' weaknesses, so a documented cause explains all that they violate.
func TestWeaknessesHaveCauses(t *testing.T) {
	suite.Integration(t)
	all, err := Weaknesses()
	require.NoError(t, err)
	for _, w := range all {
		r := requireCauses(t, w.Settings)
		require.True(t, r.Expected() || len(r.Waived) > 0, w.File)
	}
}

func TestMatrixRunsHaveCauses(t *testing.T) {
	suite.Nightly(t)
	for _, s := range Subjects {
		for _, class := range faults.Matrix {
			if Unasked(s, class) != "" || s.Design != "reset-record" && s.Positions != "bare" {
				continue
			}
			for seed := range uint64(8) {
				requireCauses(t, Settings(s, class, seed+1))
			}
		}
	}
}

func TestManualHasEveryCause(t *testing.T) {
	page := readPage(t, Document)
	for _, c := range invariant.Causes {
		require.Contains(t, page, "\n| `"+c.Name+"` |")
	}
}
