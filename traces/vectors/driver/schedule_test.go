package driver_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

func similarCases(t *testing.T) []play.Case {
	suite.Integration(t)
	needFUSE(t)
	return stored(t, "delete-records-001", "delete-records-002", "delete-records-010", "delete-records-030")
}

func TestSmokeRunRepeatsExactlyAndShowsWhatTheWholeRunDoes(t *testing.T) {
	cases := similarCases(t)
	buggy := func() client.Adapter { return fileAdapter(failedRollDropsLater, trustsCache) }
	whole := run(t, cases, play.Options{}, buggy())
	require.True(t, whole.Complete)
	require.Equal(t, whole.Calls, whole.CallsCovered)

	smoke := run(t, cases, play.Options{Smoke: true}, buggy())
	require.False(t, smoke.Complete)
	require.Less(t, smoke.CallsCovered, whole.Calls)
	require.Less(t, smoke.Runs, whole.Runs)
	require.ElementsMatch(t, causes(whole), causes(smoke))
	require.Equal(t, violated(whole), violated(smoke))
	require.Equal(t, play.Held, status(whole, vectors.Replies))
	require.Equal(t, play.Undecided, status(smoke, vectors.Replies), "the bug may show at a call that was left out")
	require.Equal(t, play.Held, status(run(t, cases[2:], play.Options{Smoke: true}, fileAdapter()), vectors.Replies))
	require.Equal(t, smoke.String(), run(t, cases, play.Options{Smoke: true}, buggy(), buggy(), buggy()).String())
}

// Each selection of cases gives the faults another order, and several of them leave the same disk.
func TestListOfTheWholeRunMatchesEveryPartOfIt(t *testing.T) {
	cases := similarCases(t)[:3]
	buggy := fileAdapter(trustsCache, noFileSync)
	known := knownFailures(t, run(t, cases, play.Options{}, buggy))
	for name, part := range map[string]*explain.Report{
		"smoke":     run(t, cases, play.Options{Known: known, Smoke: true}, buggy),
		"last case": run(t, cases[2:], play.Options{Known: known}, buggy),
	} {
		require.Equal(t, play.VerdictPass, part.Verdict, "%s\n%s", name, part)
		require.NotEmpty(t, violated(part), name)
		require.Zero(t, part.Fixed, name)
	}
}

func TestInterruptedRunReportsItsFailuresAndHoldsNothing(t *testing.T) {
	cases, log := similarCases(t), fileAdapter(failedRollDropsLater)
	declared, err := client.Hello(t.Context(), log)
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var found []string
	report, err := driver.Run(ctx, []client.Adapter{log}, declared, cases, play.Options{}, func(k explain.Kind) {
		found = append(found, k.Cause)
		interrupt()
	})
	require.NoError(t, err)
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.True(t, report.Interrupted)
	require.NotEmpty(t, found[0])
	require.Equal(t, found[0], report.Kinds[0].Cause)
	require.Equal(t, play.Undecided, status(report, vectors.Replies))
	saved(t, report)
}

// The controls of different steps can be the same run, and the later step may need it first.
func TestFailureOfAControlIsNotAttributedToAFault(t *testing.T) {
	report := run(t, stored(t, "purge-032"), play.Options{}, ownReplica(t, replica.Variants{}, "local-boundary"))
	require.Len(t, report.Kinds, 1, report.String())
	require.Equal(t, []string{"crash-between-steps"}, report.Kinds[0].Faults)
}
