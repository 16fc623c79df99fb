package minimize

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
)

// The seed chooses 19 values of --tune. Each one that remains is needed.
func TestUnneededTuningIsDropped(t *testing.T) {
	suite.Integration(t)
	r := small(t, run.Settings{Seed: 19, Vary: true, Explore: true, Defect: "install-before-sync"}, Options{})
	c := caseOf(r.Run)
	require.LessOrEqual(t, len(c.tuned()), 3)
	m := &minimizer{property: r.Property}
	for i, pair := range c.tuned() {
		fails, err := m.violates(context.Background(), withoutTuned(c, i, i+1))
		require.NoError(t, err)
		require.False(t, fails, pair)
	}
}

// A failure that only a trial recovery shows becomes a scenario with trial recoveries.
func TestTrialBecomesAScenario(t *testing.T) {
	suite.Integration(t)
	r := small(t, run.Settings{Seed: 1, Replicas: 1, Ops: 40, Tune: "power-probes=1", Defect: "marker-no-dirsync"}, Options{})
	text, err := Scenario(context.Background(), "small", r.Property, r.Run)
	require.NoError(t, err)
	s, err := scenario.Parse("small.txt", text)
	require.NoError(t, err)
	require.Equal(t, r.Property, s.Red)
	for _, defective := range []bool{false, true} {
		require.Empty(t, scenario.Play(context.Background(), s, s.Ways()[0], defective).Trouble(), text)
	}

	r.Run.Settings.Defect = "stale-read" // no run of one replica shows it
	_, err = Scenario(context.Background(), "small", r.Property, r.Run)
	require.ErrorContains(t, err, "--tune power-probes=1")
}
