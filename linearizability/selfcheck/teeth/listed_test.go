package teeth

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/guarantee"
	"purgelab/linearizability/verdict"
)

// listing makes OffsetUnique the only expected violation of reset-record.
func listing(t *testing.T) run.Settings {
	s := run.Settings{Design: "reset-record"}
	require.NoError(t, s.Complete())
	known := guarantee.Known
	t.Cleanup(func() { guarantee.Known = known })
	guarantee.Known = func() *guarantee.Matrix {
		return &guarantee.Matrix{Blocks: []*guarantee.Block{{
			Subject: guarantee.SubjectOf(&s), Class: faults.None,
			Simulated: &guarantee.Simulated{Runs: 1, Met: 1, Red: map[string]guarantee.Sighting{"OffsetUnique": {Seed: 1}}},
		}}}
	}
	return s
}

func TestListedWithoutADefect(t *testing.T) {
	s := listing(t)
	failed := func(properties ...string) *run.Result {
		r := &run.Result{Settings: s, Verdict: verdict.Fail, Causes: map[string]string{"OffsetUnique": "floors-differ"}}
		for _, p := range properties {
			r.Results = append(r.Results, verdict.Result{Verdict: verdict.Fail, Property: p, Reason: "of " + p})
		}
		return r
	}
	require.Empty(t, controlFailure(failed("OffsetUnique"), nil), "violated by nature")
	require.Equal(t, "of HeldCommits", controlFailure(failed("OffsetUnique", "HeldCommits"), nil))
	require.Equal(t, "violated without the defect as well: of OffsetUnique", controlFailure(failed("OffsetUnique"), []string{"OffsetUnique"}),
		"a defect must break what holds without it")
	uncaused := failed("OffsetUnique")
	clear(uncaused.Causes)
	require.Equal(t, "of OffsetUnique", controlFailure(uncaused, nil), "the matrix alone excuses nothing")

	tooth := &Tooth{Property: "HeldCommits"}
	property, _ := invariantViolation(failed("OffsetUnique", "HeldCommits"), tooth)
	require.Equal(t, "HeldCommits", property)
	property, _ = invariantViolation(failed("OffsetUnique"), tooth)
	require.Empty(t, property)
	property, _ = invariantViolation(failed("OffsetUnique"), &Tooth{Property: "OffsetUnique"})
	require.Equal(t, "OffsetUnique", property)
}
