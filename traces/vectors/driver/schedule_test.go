package driver_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver"
)

func similarCases(t *testing.T) []driver.Case {
	suite.Integration(t)
	needFUSE(t)
	return stored(t, "delete-records-001", "delete-records-002", "delete-records-010", "delete-records-030")
}

func TestSmokeRunRepeatsExactlyAndShowsWhatTheWholeRunDoes(t *testing.T) {
	cases := similarCases(t)
	buggy := func() driver.Adapter { return fileAdapter(failedRollDropsLater, trustsCache) }
	whole := run(t, cases, driver.Options{}, buggy())
	require.True(t, whole.Complete)
	require.Equal(t, whole.Calls, whole.CallsCovered)

	smoke := run(t, cases, driver.Options{Smoke: true}, buggy())
	require.False(t, smoke.Complete)
	require.Less(t, smoke.CallsCovered, whole.Calls)
	require.Less(t, smoke.Runs, whole.Runs)
	require.ElementsMatch(t, causes(whole), causes(smoke))
	require.Equal(t, violated(whole), violated(smoke))
	require.Equal(t, driver.Held, status(whole, vectors.Replies))
	require.Equal(t, driver.Undecided, status(smoke, vectors.Replies), "the bug may show at a call that was left out")
	require.Equal(t, driver.Held, status(run(t, cases[2:], driver.Options{Smoke: true}, fileAdapter()), vectors.Replies))
	require.Equal(t, smoke.String(), run(t, cases, driver.Options{Smoke: true}, buggy(), buggy(), buggy()).String())
}

// Each selection of cases gives the faults another order, and several of them leave the same disk.
func TestListOfTheWholeRunMatchesEveryPartOfIt(t *testing.T) {
	cases := similarCases(t)[:3]
	buggy := fileAdapter(trustsCache, noFileSync)
	known := knownFailures(t, run(t, cases, listing, buggy))
	for name, part := range map[string]*driver.Report{
		"smoke":     run(t, cases, driver.Options{Known: known, Smoke: true}, buggy),
		"last case": run(t, cases[2:], driver.Options{Known: known}, buggy),
	} {
		require.Equal(t, driver.VerdictPass, part.Verdict, "%s\n%s", name, part)
		require.NotEmpty(t, violated(part), name)
		require.Zero(t, part.Fixed, name)
	}
}

func TestInterruptedRunReportsItsFailuresAndHoldsNothing(t *testing.T) {
	cases, log := similarCases(t), fileAdapter(failedRollDropsLater)
	declared, err := driver.Hello(t.Context(), log)
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var found []string
	report, err := driver.Run(ctx, []driver.Adapter{log}, declared, cases, driver.Options{Found: func(k driver.Kind) {
		found = append(found, k.Cause)
		interrupt()
	}})
	require.NoError(t, err)
	require.Equal(t, driver.VerdictFail, report.Verdict)
	require.True(t, report.Interrupted)
	require.NotEmpty(t, found[0])
	require.Equal(t, found[0], report.Kinds[0].Cause)
	require.Equal(t, driver.Undecided, status(report, vectors.Replies))
	saved(t, report)
}

// The controls of different steps can be the same run, and the later step may need it first.
func TestFailureOfAControlIsNotAttributedToAFault(t *testing.T) {
	report := run(t, stored(t, "purge-032"), driver.Options{}, ownReplica(t, replica.Variants{}, "local-boundary"))
	require.Len(t, report.Kinds, 1, report.String())
	require.Equal(t, []string{"crash-between-steps"}, report.Kinds[0].Faults)
}
