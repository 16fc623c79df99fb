package teeth

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/suite"
)

func TestExamplesShowTheirDefects(t *testing.T) {
	suite.Integration(t)
	for _, tooth := range Table {
		if !tooth.ByRuns() {
			require.Regexp(t, `^purgelab scenario \S+ --defect`, tooth.Example())
			continue
		}
		r := mustRun(t, tooth.exampleRun())
		require.Equal(t, r.Settings.Replay(), tooth.Example())
		shows := func(property string) bool {
			return tooth.lists(property) || property == check.Property && tooth.must(History)
		}
		if !slices.ContainsFunc(r.Violated(), shows) {
			shown, _, err := tooth.Shown(t.Context(), 1000)
			require.NoError(t, err)
			require.NotNil(t, shown, tooth.Name)
			t.Errorf("exampleSeeds must have %q: %d", tooth.Name, shown.Settings.Seed)
		}
	}
}

// A replica that contradicts its own past must not blame a peer.
func TestSingleReplicaBlamesNoOther(t *testing.T) {
	suite.Integration(t)
	violations := 0
	for _, tooth := range Table {
		s := tooth.exampleRun()
		s.Replicas, s.Tune = 1, "audit=1"
		for _, v := range mustRun(t, s).Violations {
			require.NotRegexp(t, `on another|another replica|replica [02-9]`, v.String(), tooth.Name)
			violations++
		}
	}
	require.Greater(t, violations, 100)
}
