package minimize

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
)

// A regression test must pass once its bug is fixed. So whatever the converter may make of a run, whole or shortened, passes
// on the correct replica.
func TestTranslationsPassWithoutABug(t *testing.T) {
	suite.Integration(t)
	for seed := uint64(1); seed <= seeds.OrFewer(max(seeds.Count(), 300), 60); seed++ {
		r, err := run.Run(t.Context(), run.Settings{Seed: seed, Explore: true, Ops: 30})
		require.NoError(t, err)
		random, ways := rand.New(rand.NewPCG(seed, 1)), translations(r.Settings.Replicas)
		for range 6 {
			part, plan, script := *r, *r.Plan, *r.Workload
			plan.Faults, script.Steps = sample(random, plan.Faults, 1+random.IntN(4)), sample(random, script.Steps, 6)
			part.Plan, part.Workload = &plan, &script
			convert := converter{r: &part, property: "Everything", translation: ways[random.IntN(len(ways))]}
			convert.convert()
			if random.IntN(2) == 0 {
				convert.steps = sample(random, convert.steps, len(convert.steps)*2/3)
			}
			text := convert.header("correct") + convert.openSteps()
			if s, err := scenario.Parse("correct.txt", text); err == nil && convert.withinFaultModel() {
				require.Empty(t, scenario.Play(t.Context(), s, s.Ways()[0], false).Trouble(), "seed %d\n%s", seed, text)
			}
		}
	}
}

// sample returns about n elements of a list, in their order.
func sample[T any](random *rand.Rand, list []T, n int) []T {
	return slices.DeleteFunc(slices.Clone(list), func(T) bool { return random.IntN(len(list)) >= n })
}

// The converter refuses each of these scripts, because they fail on a correct replica.
func TestFaultsBeyondTheModelAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		settings run.Settings
		steps    string
	}{
		"the only disk is replaced": {run.Settings{Replicas: 1}, "append a, replace-disk r1"},
		"every disk is replaced":    {run.Settings{}, "append a, replace-disk r1, replace-disk r2, replace-disk r3"},
		"op numbers restart on two machines of three": {
			run.Settings{Design: "reset-record", Messages: "replicated", Bookmarks: "replicated"},
			"append a, power-loss r1, power-loss r2, restart r1, restart r2, append b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, c.settings.Complete())
			convert := converter{r: &run.Result{Settings: c.settings}}
			for step := range strings.SplitSeq(c.steps, ", ") {
				convert.steps = append(convert.steps, scenarioStep{text: step, hasReply: strings.HasPrefix(step, "append")})
			}
			s, err := scenario.Parse("beyond.txt", convert.header("beyond")+convert.openSteps())
			require.NoError(t, err)
			require.NotEmpty(t, scenario.Play(t.Context(), s, s.Ways()[0], false).Red)
			require.False(t, convert.withinFaultModel())
		})
	}
}

// A weakness of the design is saved as a test that fails, like any other violation.
func TestScenarioOfAWeaknessFails(t *testing.T) {
	suite.Integration(t)
	s := run.Settings{Seed: 1, Design: "reset-record", Ops: 200}
	r := small(t, s, Options{Property: "BoundaryAgreement", Jobs: 1})
	require.NotEmpty(t, r.Run.Causes[r.Property])
	text, err := Scenario(t.Context(), "weak", r.Property, r.Run)
	require.NoError(t, err)
	saved, err := scenario.Parse("weak.txt", text)
	require.NoError(t, err)
	require.Contains(t, scenario.Play(t.Context(), saved, saved.Ways()[0], false).Trouble(), "violated: BoundaryAgreement", text)
}

// No test is written unless it was seen to fail.
func TestScenarioThatPassesIsNotSaved(t *testing.T) {
	r, err := run.Run(context.Background(), run.Settings{Seed: 1, Replicas: 1, Clients: 1, Ops: 1})
	require.NoError(t, err)
	_, err = Scenario(t.Context(), "passes", "AckDurable", r)
	require.ErrorContains(t, err, "translations of the run violates AckDurable")
}
