package probe

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
)

func TestRequestThatHangsAfterARaceFails(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	o := withSteps(t, raceOptions(t, "s3", deadlocks), "append m1 m2 m3\nhold-call all http PUT/bucket/*\ndelete-records at=m2\ndelete-records at=m3\nheal\nrestart all\n")
	o.Timeout, o.SettleTimeout = 2*time.Second, time.Second
	r := mustRun(t, o)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "with no fault active, 3 attempts of delete-records timed out")
}

func TestRequestThatHangsAfterAFailedCallFails(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	replay := func(quirk string) *Result {
		o := withSteps(t, fileOptions(t, quirk), bookmarked+"error-call all fsync bookmarks\npurge\nappend m2\n")
		o.Timeout, o.SettleTimeout, o.ShrinkTimeout = time.Second, time.Second, 0
		return mustRun(t, o)
	}
	r := replay(withholdsAppends)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "node failed: the broker neither serves nor refuses a request after a failed call")
	r = replay("")
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}

func TestRequiredTrialsIncludeAnAppendAndARead(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for quirk, want := range map[string]verdict.Verdict{repeatsAppend: verdict.Fail, ignoresFailedGet: verdict.Fail, locksEachRequest: verdict.Pass} {
		o := raceOptions(t, "s3", quirk)
		o.Faults = []string{fault.ErrorCall.Name}
		x := &Exhaustive{Options: o, CallWindow: 10 * time.Millisecond}
		search.OnlyRequired(x)
		r := searchUntil(t, x, func(r *SweepResult) bool { return len(r.Groups) > 0 })
		require.Equal(t, want, r.Verdict, "%s: %s", quirk, r.Reason)
	}
}

func TestFailedReadIsReportedInTheTermsOfItsStore(t *testing.T) {
	t.Parallel()
	for kind, call := range map[string]string{"disk": "open *", "postgres": "sql select/topics error=abort", "s3": "http GET/bucket/* error=503"} {
		t.Run(kind, func(t *testing.T) {
			steps := "append m1\nerror-call all " + call + "\npoll strategy=offset at=m1 max=1\n"
			r := mustRun(t, withSteps(t, raceOptions(t, kind, locksEachRequest), steps))
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
			r = mustRun(t, withSteps(t, raceOptions(t, kind, ignoresFailedGet), steps))
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Equal(t, kind == "disk", regexp.MustCompile(`(?i)ext4|file system|fsync`).Match(readFile(t, r.BugReport)))
		})
	}
}

func TestHeartbeatIsNoCallOfARequest(t *testing.T) {
	suite.Integration(t)
	for kind := range staleReads {
		t.Run(kind, func(t *testing.T) {
			const steps = "append m1 m2\nhold-call all\ndelete-records at=m2\n"
			plain, beating := mustRun(t, withSteps(t, raceOptions(t, kind, locksEachRequest), steps)), mustRun(t, withSteps(t, raceOptions(t, kind, hasHeartbeat), steps))
			require.Len(t, beating.Faults[0].Calls, len(plain.Faults[0].Calls))
			require.NotEmpty(t, beating.Faults[0].Background)
			require.Empty(t, plain.Faults[0].Background)
		})
	}
}

func TestExitCodeOneAtShutdownGetsAWarning(t *testing.T) {
	t.Parallel()
	r := mustRun(t, withSteps(t, raceOptions(t, "s3", exitsWithOne), "append m1 m2\ndelete-records at=m2\nrestart all\n"))
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.Contains(t, fmt.Sprint(r.Warnings), "exited with the code 1 at SIGTERM")
}

func TestInterruptedDeletionOfATopicIsRepeated(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	o := withSteps(t, Defaults("nats"), "set topic=recreated\nappend m1\nkill-call all mkdir jetstream/$G/streams/*\nrecreate-topic\nappend m2\n")
	o.Out = t.TempDir()
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	require.True(t, r.Faults[0].Effect)
}
