package probe

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"al.essio.dev/pkg/shellescape"
	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/verdict"
)

// staleReads holds, for each kind of store, the call after which a deletion has read its topic.
var staleReads = map[string]string{"disk": "close *", "postgres": "sql select/topics when=after", "s3": "http GET/bucket/* when=after"}

func raceOptions(t *testing.T, kind, quirk string) Options {
	o, place := config.WithTarget(Defaults(""), raceTarget), "{data}"
	if kind != "disk" {
		o.Store, place = startBlobStore(t, kind), "{store}"
	} else if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	program, err := os.Executable()
	require.NoError(t, err)
	o.Out, o.NodeCommand = t.TempDir(), fmt.Sprintf("%s=1 %s {addr} %s %s %s", raceServerVariable, shellescape.Quote(program), kind, place, shellescape.Quote(quirk))
	return o
}

func withSteps(t *testing.T, o Options, steps string) Options {
	o.Replay = filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\n"+steps), 0o644))
	return o
}

func TestHeldCallShowsItsRace(t *testing.T) {
	t.Parallel()
	for kind, call := range staleReads {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			steps := "append m1 m2\nhold-call all " + call + "\ndelete-records at=m2\nappend m3\n"
			r := mustRun(t, withSteps(t, raceOptions(t, kind, deletesUnlocked), steps))
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Equal(t, fault.Overtook, r.Faults[0].Overlap)
			require.Regexp(t, `The request "delete.*" stopped \w+ its call ".*", while "append.*m3.*" ran`, string(readFile(t, r.BugReport)))

			r = mustRun(t, withSteps(t, raceOptions(t, kind, locksEachRequest), steps))
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
			require.Equal(t, fault.Waited, r.Faults[0].Overlap)
		})
	}
}

func TestSearchFindsARace(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for kind := range staleReads {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			search := func(quirk string) *Exhaustive {
				o := raceOptions(t, kind, quirk)
				o.Faults = []string{fault.HoldCall.Name}
				return &Exhaustive{Options: o, Steps: 2}
			}
			requireFailureOfRequiredScripts(t, search(deletesUnlocked))
			r := explore(t, search(locksEachRequest))
			require.Equal(t, verdict.Pass, r.Verdict, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
			calls := r.Scopes[0].Calls
			require.Positive(t, calls.Races.Waited)
			require.Zero(t, calls.Races.Overtook)
		})
	}
}

func TestSearchFailsAndKillsAtTheCallsToAStore(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	o := raceOptions(t, "s3", ignoresFailedPut)
	o.Faults = []string{fault.ErrorCall.Name}
	requireFailureOfRequiredScripts(t, &Exhaustive{Options: o, Steps: 2, CallWindow: 10 * time.Millisecond})

	o = raceOptions(t, "postgres", locksEachRequest)
	o.Faults = []string{fault.ErrorCall.Name, fault.KillCall.Name}
	r := searchUntil(t, &Exhaustive{Options: o, Steps: 2, CallWindow: 10 * time.Millisecond}, func(r *SweepResult) bool {
		return r.Scopes[0].Calls.Trials[fault.ErrorCall.Name] >= 4 && r.Scopes[0].Calls.Trials[fault.KillCall.Name] >= 4
	})
	require.Empty(t, r.Groups)
	require.GreaterOrEqual(t, r.Passed, 8)
}

func TestBrokerThatBypassesTheProxyDoesNotPass(t *testing.T) {
	t.Parallel()
	o := raceOptions(t, "s3", locksEachRequest)
	o.NodeCommand = strings.Replace(o.NodeCommand, "{store}", strings.TrimPrefix(o.Store, "http://"), 1) + " {store}"
	r := mustRun(t, withSteps(t, o, "append m1 m2\ndelete-records at=m2\n"))
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "never used the proxy")
}

func TestCallMustSuitTheStore(t *testing.T) {
	for step, want := range map[string]string{
		"hold-call all sql commit":  "needs --store postgres://",
		"kill-call all write *":     "names a file system call",
		"power-call all http PUT/*": "cannot cut a store's power",
	} {
		_, err := Run(t.Context(), withSteps(t, raceOptions(t, "s3", locksEachRequest), step+"\nappend m1\n"))
		require.ErrorContains(t, err, want)
	}
}

// BenchmarkRaces measures the trials of hold-call that one NATS node gets through. NATS fails some of them.
func BenchmarkRaces(b *testing.B) {
	if !powerfs.Available() {
		suite.Unsupported(b, powerfs.ErrUnavailable)
	}
	trials := 0
	for b.Loop() {
		o := Defaults("nats")
		o.Out, o.Faults = b.TempDir(), []string{fault.HoldCall.Name}
		r, err := (&Exhaustive{Options: o, TimeLimit: time.Minute}).Run(b.Context())
		require.NoError(b, err)
		trials += r.Scopes[0].Calls.Trials[fault.HoldCall.Name]
	}
	b.ReportMetric(float64(trials)/b.Elapsed().Seconds(), "trials/s")
}
