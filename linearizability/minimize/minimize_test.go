package minimize

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/scenario"
	"purgelab/linearizability/selfcheck/teeth"
)

// failingRun is the settings of a run that fails, because its defect makes a purge lose the client
// sessions.
var failingRun = run.Settings{Seed: 4, Faults: "network", Defect: "sessions-lost-at-purge"}

// small minimizes the run with settings s, and fails the test on an error.
func small(t testing.TB, s run.Settings, o Options) *Result {
	r, err := Run(context.Background(), s, o)
	require.NoError(t, err)
	return r
}

func TestRunBecomesSmall(t *testing.T) {
	r := small(t, failingRun, Options{Jobs: 1})
	require.NoError(t, r.Ended)
	require.LessOrEqual(t, r.Ops, GoalOps)
	require.LessOrEqual(t, r.Faults, GoalFaults)
	require.Equal(t, 300, r.BeforeOps)

	// The written run violates the same property, and passes without the defect.
	dir := t.TempDir()
	require.NoError(t, r.Run.Write(dir))
	again := r.Run.Settings
	again.Plan, again.Script = nil, nil
	again.Faults, again.Workload = filepath.Join(dir, run.PlanFile), filepath.Join(dir, run.ScriptFile)
	violated, err := run.Run(context.Background(), again)
	require.NoError(t, err)
	require.Contains(t, violated.Violated(), r.Property)
	again.Defect = ""
	passing, err := run.Run(context.Background(), again)
	require.NoError(t, err)
	require.Empty(t, passing.Violated())

	// The result is minimal: removing any one operation makes it pass.
	m, err := newMinimizer(caseOf(violated), Options{Property: r.Property})
	require.NoError(t, err)
	for i := range m.Best.steps {
		if len(m.Best.steps) > 1 {
			fails, err := m.Fails(context.Background(), withoutSteps(m.Best, i, i+1))
			require.NoError(t, err)
			require.False(t, fails, "without operation %d", i)
		}
	}
}

// The minimizer's result, and the number of runs that it tries, do not depend on the number of
// jobs.
func TestJobsChangeNothing(t *testing.T) {
	suite.Integration(t)
	one, three := small(t, failingRun, Options{Jobs: 1}), small(t, failingRun, Options{Jobs: 3})
	require.Equal(t, one.Runs, three.Runs)
	require.Equal(t, caseOf(one.Run).Key(), caseOf(three.Run).Key())
	require.Equal(t, one.Reason, three.Reason)
}

// An interrupted minimization resumes and gives the same result.
func TestInterruptLosesNothing(t *testing.T) {
	suite.Integration(t)
	whole := small(t, failingRun, Options{Jobs: 1})
	o := Options{Jobs: 1, State: filepath.Join(t.TempDir(), "tried")}
	ctx, stop := context.WithCancel(context.Background())
	o.Progress = func(p Progress) {
		if p.Runs > whole.Runs/2 {
			stop()
		}
	}
	half, err := Run(ctx, failingRun, o)
	require.NoError(t, err)
	require.ErrorIs(t, half.Ended, context.Canceled)
	require.Less(t, half.Ops, half.BeforeOps)
	require.Contains(t, half.Run.Violated(), whole.Property)

	stopped, stop := context.WithCancel(context.Background())
	stop()
	_, err = Run(stopped, failingRun, o)
	require.ErrorIs(t, err, context.Canceled)

	o.Progress = nil
	rest := small(t, failingRun, o)
	require.Equal(t, whole.Runs, rest.Runs)
	require.Equal(t, caseOf(whole.Run).Key(), caseOf(rest.Run).Key())

	_, err = Run(context.Background(), run.Settings{Seed: 5, Faults: "network", Defect: "sessions-lost-at-purge"}, o)
	require.ErrorContains(t, err, "left by a different minimization")
}

func TestRunWithoutAViolationIsNotMinimized(t *testing.T) {
	var e *NotRedError
	_, err := Run(context.Background(), run.Settings{Seed: 1, Ops: 40}, Options{})
	require.ErrorAs(t, err, &e)
	_, err = Run(context.Background(), failingRun, Options{Property: "HistoryAgreement"})
	require.ErrorAs(t, err, &e)
	require.Equal(t, "HistoryAgreement", e.Property)

	// A violation that also occurs without the defect is not attributed to it.
	s := run.Settings{Seed: 1, Design: "reset-record", Ops: 200, Defect: "held-reordered"}
	_, err = Run(context.Background(), s, Options{Property: "BoundaryAgreement"})
	require.ErrorContains(t, err, "without the defect as well")
}

// Some minimized runs convert to scenarios that reproduce their defect.
func TestSmallRunIsAScenario(t *testing.T) {
	names := []string{"end-from-records", "sessions-lost-at-purge", "start-not-stored", "poll-below-start-accepted"}
	if !suite.Exhaustive() {
		names = names[:1]
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			sel, err := teeth.Select(teeth.Table, []string{name})
			require.NoError(t, err)
			shown, property, err := sel[0].Shown(context.Background(), 200)
			require.NoError(t, err)
			r := small(t, shown.Settings, Options{Property: property})
			text, err := Scenario(context.Background(), "small", property, r.Run)
			require.NoError(t, err)
			s, err := scenario.Parse("small.txt", text)
			require.NoError(t, err)
			for _, defective := range []bool{false, true} {
				require.Empty(t, scenario.Play(context.Background(), s, s.Ways()[0], defective).Trouble(), text)
			}
		})
	}
}
