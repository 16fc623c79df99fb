package probe

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// twoBuilds returns an exhaustive probe that compares two mocks. Each function returns the quirks of a new topic.
func twoBuilds(t *testing.T, steps int, newQuirks, oldQuirks func() string) *Exhaustive {
	x := exhaustiveMock(t, indexedProfile(), "", steps)
	x.ServerBin, x.Baseline = t.TempDir(), t.TempDir()
	changeTarget(&x.Options, func(mock *adapter.Target) {
		open := mock.Open
		mock.Search = adapter.Search{Idle: mockIdle, Topics: 60}
		mock.Open = func(c adapter.Config) (adapter.Broker, error) {
			b, err := open(c)
			topic, quirks := b.(*clusteredTopic), newQuirks
			if c.ServerBin == x.Baseline {
				quirks = oldQuirks
			}
			topic.mock.quirks = strings.Fields(quirks())
			topic.state = newMockState(topic.mock)
			return b, err
		}
	})
	return x
}

func always(quirks string) func() string { return func() string { return quirks } }

// oneIn returns the quirks for each nth topic, after skipping some.
func oneIn(n, skipped int64, quirks string) func() string {
	var topics atomic.Int64
	return func() string {
		if (topics.Add(1)-1)%n == skipped {
			return quirks
		}
		return ""
	}
}

func TestOldFailuresAreOnlyCounted(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for _, old := range []string{"stale-last ignores-erasures", "stale-last ignores-erasures times-need-the-newest"} { // a fix is no regression
		x := twoBuilds(t, 2, always("stale-last ignores-erasures"), always(old))
		r := explore(t, x)
		require.Equal(t, verdict.Pass, r.Verdict, "%v %v", titles(r.Groups), r.Undecided)
		require.Positive(t, r.Old)
		require.Equal(t, []any{r.Probes, 2, "mock"}, []any{r.Passed + r.Old, r.Scopes[0].Steps, r.Baseline})
		require.Contains(t, string(readFile(t, x.Out, ReportFile)), "failed in this way on both builds")
		left, err := os.ReadDir(x.Out)
		require.NoError(t, err)
		require.Len(t, left, 2)
	}
}

// Each script that shows one bug shows the other too, with the same harm, so the checker reports only one.
func TestOldFailureHidesNoOtherRead(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for old, read := range map[string]string{"stale-last": "a new consumer's poll", "stale-new-consumers": "poll of the last message"} {
		r := exploreUntilFailure(t, twoBuilds(t, 2, always("stale-last stale-new-consumers"), always(old)))
		require.Contains(t, r.Groups[0].Read, read)
		best := r.Groups[0].Scripts[0]
		require.Contains(t, best.Command, " --baseline ")
		require.Regexp(t, "\n\\| \\*\\*\\d\\*\\* \\| `poll .*` \\| `1=m1.*` \\| .+ \\| `(nothing|not-found|2=m2)` \\|\n", string(readFile(t, best.Report)))
	}
}

// The checker reports only the harm of the old bug. The comparison finds that of the new one, and so must each replay.
func TestRegressionBehindAnOldFailureIsReproduced(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	o := twoBuilds(t, 0, always("ignores-keep deletes-twice"), always("ignores-keep")).Options
	o.Replay = workload(t, "append m1 m2 m3\npurge keep=2\ndelete-message at=m3")
	o.ShrinkTimeout, o.SettleTimeout = time.Minute, 50*time.Millisecond
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Positive(t, r.Reproduction.Reproduced)
}

// After a purge, the broker answers every request with an error, as if it had lost the topic.
func TestLastingRefusalIsOldOnlyIfTheBaselineHasIt(t *testing.T) {
	t.Parallel()
	for old, same := range map[string]bool{"not-found": true, "offline": false} {
		x := twoBuilds(t, 1, always("not-found"), always(old))
		x.SettleTimeout = 50 * time.Millisecond
		changeMock(x, func(topic *clusteredTopic, connection int, o *operation.Op) (operation.Answer, error) {
			if slices.ContainsFunc(topic.journal, func(o operation.Op) bool { return o.Ask.Keep != nil }) {
				return operation.Answer{}, adapter.Reply(adapter.NoEffect(errors.New(topic.mock.quirks[0])))
			}
			return topic.serve(connection, o)
		})
		r := explore(t, x)
		require.Equal(t, []bool{same, !same}, []bool{r.Old > 0, len(r.Undecided) > 0}, r.Undecided)
		require.Equal(t, verdict.Undecided, r.Verdict, "a required script has run on neither build")
		require.Contains(t, strings.Join(r.Missing, "; "), "purge keep")
	}
}

func TestReplayIsComparedWithTheBaseline(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for name, c := range map[string]struct {
		newQuirks, oldQuirks func() string
		want                 verdict.Verdict
	}{
		"the same failure":          {always("ignores-keep"), always("ignores-keep"), verdict.Pass},
		"a new failure":             {always("ignores-keep"), always(""), verdict.Fail},
		"another wrong reply":       {always("ignores-keep"), always("never-purges"), verdict.Fail},
		"sometimes on the baseline": {always("ignores-keep"), oneIn(4, 2, "ignores-keep"), verdict.Fail},
		"sometimes on both":         {oneIn(3, 0, "ignores-keep"), oneIn(3, 2, "ignores-keep"), verdict.Pass},
		"seen once":                 {oneIn(1000, 0, "ignores-keep"), always(""), verdict.Undecided},
	} {
		t.Run(name, func(t *testing.T) {
			o := twoBuilds(t, 0, c.newQuirks, c.oldQuirks).Options
			o.Replay, o.ShrinkTimeout = workload(t, "append m1 m2\npurge keep=1"), 0
			r := mustRun(t, o)
			require.Equal(t, c.want, r.Verdict, r.Reason)
			require.Equal(t, c.want == verdict.Pass, len(r.Baseline.Shared) > 0)
		})
	}
}

func TestBaselineNeedsScriptsAndABuild(t *testing.T) {
	t.Parallel()
	o := twoBuilds(t, 0, always(""), always("")).Options
	_, err := Run(t.Context(), o)
	require.ErrorContains(t, err, "--baseline needs --exhaustive or --replay")
	_, err = (&Sweep{Options: o}).Run(t.Context())
	require.ErrorContains(t, err, "--baseline needs --exhaustive or --replay")
	o.Baseline = filepath.Join(o.Baseline, "missing")
	_, err = (&Exhaustive{Options: o}).Run(t.Context())
	require.ErrorIs(t, err, ErrUsage)
	require.ErrorContains(t, err, "--baseline: exec")
}

// A crash state gets other reads than a replay of its script, which is all that the baseline can run. The linked NATS
// server shows nats-killed-purge only at such reads.
func TestOldFailureOfACrashStateIsOnlyCounted(t *testing.T) {
	suite.Nightly(t)
	t.Parallel()
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	self, err := os.Executable()
	require.NoError(t, err)
	x := &Exhaustive{Options: Defaults("nats"), Steps: 3}
	x.Out, x.Faults, x.ServerBin = t.TempDir(), []string{"kill-call"}, filepath.Join(t.TempDir(), "nats-server")
	x.Baseline = x.ServerBin
	require.NoError(t, os.WriteFile(x.ServerBin, []byte("#!/bin/sh\nPURGELAB_NATS_SERVER_CONFIG=$2 exec '"+self+"'\n"), 0o755))
	var log strings.Builder
	x.Log = &log
	r := searchUntil(t, x, func(r *SweepResult) bool { return r.Probes > r.Passed })
	require.Positive(t, r.Old, "%v %v", titles(r.Groups), r.Undecided)
	require.NotContains(t, log.String(), "failed otherwise than on the baseline")
}
