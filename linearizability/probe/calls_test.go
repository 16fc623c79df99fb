package probe

import (
	"context"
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
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

const bookmarked = "append m1\nstore-bookmark key=consumer-1 at=m1\nwrite-back\n"

func fileOptions(t *testing.T, quirk string) Options {
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
	o := config.WithTarget(Defaults(""), fileTarget(quirk))
	o.Out = t.TempDir()
	return o
}

func replayOnFiles(t *testing.T, quirk, steps string) *Result {
	o := fileOptions(t, quirk)
	o.Replay = filepath.Join(t.TempDir(), "script.txt")
	require.NoError(t, os.WriteFile(o.Replay, []byte("purgelab script 1\n"+steps), 0o644))
	return mustRun(t, o)
}

func TestFaultAtACallShowsItsBug(t *testing.T) {
	t.Parallel()
	for quirk, c := range map[string]struct {
		steps  string
		class  broker.Class
		report string
	}{
		ignoresFsyncError: {
			bookmarked + "error-call all fsync bookmarks\npurge\nappend m2\npower all\n", broker.OldBookmark,
			`(?s)unlink +bookmarks/consumer-1\n +7  fsync +bookmarks   <== FAILED: EIO.*has the reply: ok\n.*dropped:\n +the removal of bookmarks/consumer-1`,
		},
		retriesFsync: {
			"error-call all fsync *.tmp\nappend m1\npower all\n", broker.LostAppend, `FAILED: EIO\n +4  fsync +log.tmp\n`,
		},
		writesNoMarker: {
			bookmarked + "power-call all fsync bookmarks\npurge\nheal\nappend m2\n", "", `STOPPED before this call\n +the request has failed`,
		},
		clearsMarkerAtBoot: {
			bookmarked + "kill-call all unlink bookmarks/*\npurge\nkill-call all unlink bookmarks/* during=recovery\nheal\nappend m2\n", "", `Calls of the recovery`,
		},
	} {
		t.Run(quirk, func(t *testing.T) {
			r := replayOnFiles(t, quirk, c.steps)
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Contains(t, r.Reason, string(c.class))
			require.Regexp(t, c.report, string(readFile(t, r.BugReport)))
			require.Contains(t, string(readFile(t, filepath.Join(r.Out, ReportFile))), "File system calls")
			r = replayOnFiles(t, "", c.steps)
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		})
	}
}

func TestFailedFsyncIsHealedByAReboot(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, retriesFsync, "error-call all fsync *.tmp\nappend m1\n")
	require.Contains(t, r.Reason, string(broker.LostAppend), "the cache no longer shows the message")
}

func TestCallThatNeverComesIsUndecided(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, "", "append m1\nkill-call all rename log.tmp nth=3\npurge\n")
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "line 3 could not run: the broker did not make that call")
}

func TestFsyncErrorNeedsAFailedFsync(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, "", "append m1\npurge\nfsync-error all\nheal\n")
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "had no effect: fsync-error")
	r = replayOnFiles(t, "", "append m1\npurge\nfsync-error all\nappend m2\n")
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}

func TestNodeMustStartAfterAPlainPowerLoss(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, needsUnsyncedLog, "append m1\npower all keep=none\n")
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, string(broker.NodeFailed))
	require.Regexp(t, `(?s)dropped:\n +the write of \d+ bytes at offset 0 of log.tmp\n.*an fsync of log after`, string(readFile(t, r.BugReport)))

	r = replayOnFiles(t, needsUnsyncedLog, "append m1\npower all tear=write:log.tmp\n")
	require.Equal(t, verdict.Undecided, r.Verdict, "a node may refuse a torn file")
	require.Contains(t, r.Reason, "exited by itself")
}

func TestAttemptsGoOnAfterARefusalButCannotPass(t *testing.T) {
	t.Parallel()
	// The seed of each attempt decides whether the temporary file survives the power loss. With the last one, it does not.
	r := replayOnFiles(t, refusesDamage, "attempts 8\nappend m1\npurge\nfsync-error all\nappend m2\n")
	require.Equal(t, verdict.Undecided, r.Verdict, r.Reason)
	require.Equal(t, 8, r.Attempts)
	require.Regexp(t, `^in attempt \d \(seed \d\), .*exited by itself.*the last attempt, which passed$`, r.Reason)
	require.Contains(t, string(readFile(t, filepath.Join(r.Out, ResultFile))), `"verdict": "undecided"`)
}

func TestStateThatTheDiskLacksIsUndecided(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, "", "append m1\npower all drop=write:log.tmp\n")
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, powerfs.ErrNoChange.Error())
}

func TestCallThatTheDiskLacksIsUndecided(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, needsPipe, "append m1\npurge\npower all\n")
	require.Equal(t, verdict.Undecided, r.Verdict, r.Reason)
	require.Contains(t, r.Reason, "node-1 called mknod")
}

func TestBystanderShowsHarmToOtherTopics(t *testing.T) {
	t.Parallel()
	r := replayOnFiles(t, isolatedTopics+hidesOtherTopics, "bystander\nappend m1\nkill-call all rename aside\npurge\n")
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Regexp(t, "lost append.*second topic", r.Reason)
	r = replayOnFiles(t, isolatedTopics+hidesOtherTopics, "bystander\nappend m1\npurge\nkill all\n")
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}

func TestFaultAtACallNeedsAScript(t *testing.T) {
	t.Parallel()
	o := fileOptions(t, "")
	o.Faults = []string{"kill-call"}
	_, err := Run(t.Context(), o)
	require.ErrorContains(t, err, "needs --exhaustive")
	o.Faults = []string{"kill-call", "kill"}
	_, err = (&Exhaustive{Options: o}).Run(t.Context())
	require.ErrorContains(t, err, "separate runs")
}

func searchCalls(t *testing.T, quirk string, steps int, faults ...string) *Exhaustive {
	o := fileOptions(t, quirk)
	o.Faults, o.ShrinkTimeout = faults, time.Minute
	return &Exhaustive{Options: o, Steps: steps, CallWindow: 100 * time.Millisecond}
}

func TestSearchFindsTheFaultyCall(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for quirk, step := range map[string]string{
		ignoresFsyncError:                  `error-call all fsync bookmarks`,
		isolatedTopics + ignoresFsyncError: `error-call all fsync \*/bookmarks`,
		isolatedTopics + hidesOtherTopics:  `kill-call all rename aside`,
		// Both calls come after the removal of the messages, and before that of the bookmark.
		isolatedTopics + writesNoMarker: `kill-call all (fsync \*|unlink \*/bookmarks/consumer-\*)`,
	} {
		t.Run(quirk, func(t *testing.T) {
			searchForScript(t, searchCalls(t, quirk, 3, strings.Fields(step)[0]), "(?m)^"+step+"$")
		})
	}
}

// requireFailureOfRequiredScripts runs only what a pass requires, so that the result holds for every time limit.
func requireFailureOfRequiredScripts(t *testing.T, x *Exhaustive) {
	t.Helper()
	search.OnlyRequired(x)
	x.ShrinkTimeout = 0
	r := searchUntil(t, x, func(r *SweepResult) bool { return len(r.Groups) > 0 })
	require.Equal(t, verdict.Fail, r.Verdict, "%v %s", r.Undecided, r.Reason)
}

// The other bugs of a fileServer have tests of their own, which run only the required trials too.
func TestRequiredTrialsCatchEveryBugOfTheDisk(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for quirk, fault := range map[string]string{retriesFsync: "error-call", clearsMarkerAtBoot: "kill-call", needsUnsyncedLog: "power-call"} {
		t.Run(quirk, func(t *testing.T) { requireFailureOfRequiredScripts(t, searchCalls(t, isolatedTopics+quirk, 0, fault)) })
	}
}

func TestTrialsShareOnlyABrokerThatIsolatesItsTopics(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for layout, shares := range map[string]bool{isolatedTopics: true, coupledTopics: false} {
		x := searchCalls(t, layout, 1, "error-call")
		var servers atomic.Int64
		changeTarget(&x.Options, func(mock *adapter.Target) {
			launch := mock.Launch
			mock.Launch = func(ctx context.Context, nodes *cluster.Cluster, c *adapter.Config) error {
				servers.Add(1)
				return launch(ctx, nodes, c)
			}
		})
		x.Jobs = 24 // some trials pause for seconds
		r := explore(t, x)
		require.Equal(t, r.Probes, r.Passed, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
		require.Equal(t, verdict.Undecided, r.Verdict, "the purge of an empty log shows nothing")
		require.Contains(t, r.Reason, "the removal of a message, which needs 2 steps")
		require.Equal(t, r.Scopes[0].Calls.Seen, r.Scopes[0].Calls.Hit)
		require.Equal(t, shares, servers.Load() < int64(r.Probes), layout)
	}
}

// searchUntil ends a search as soon as its result satisfies a condition. It returns the groups of that moment, because
// the batches that are still running may add others, which are not shrunk. A reproduced group comes first.
func searchUntil(t *testing.T, x *Exhaustive, done func(*SweepResult) bool) *SweepResult {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var groups []*Group
	x.Updated = func(r *SweepResult) {
		if ctx.Err() != nil {
			return
		}
		if groups = r.Groups; done(r) {
			cancel()
		}
	}
	r, err := x.Run(ctx)
	require.NoError(t, err)
	if i := slices.IndexFunc(groups, isReproduced); i > 0 {
		groups[0], groups[i] = groups[i], groups[0]
	}
	r.Groups = groups
	return r
}

// searchForScript requires that the first script which the required trials of a search report has steps that match a pattern. With one
// job, the order of the failures does not depend on the timing of the batches.
func searchForScript(t *testing.T, x *Exhaustive, pattern string) {
	x.Jobs = 1
	search.OnlyRequired(x)
	r := searchUntil(t, x, hasScript)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.True(t, r.Groups[0].Reproduced, "%v %v", titles(r.Groups), r.Warnings)
	require.Regexp(t, pattern, strings.Join(r.Groups[0].Scripts[0].StepLines(), "\n"), titles(r.Groups))
}

func isReproduced(g *Group) bool { return g.Reproduced }

func hasScript(r *SweepResult) bool { return slices.ContainsFunc(r.Groups, isReproduced) }

func TestSearchFindsAMissingBarrier(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	x := searchCalls(t, isolatedTopics+lacksBarrier, 3, "power-call")
	search.OnlyRequired(x)
	r := searchUntil(t, x, hasScript)
	require.NotEmpty(t, r.Groups, r.Reason)
	found := r.Groups[0].Scripts[0]
	require.Regexp(t, `power-call all \S+ \S+ .*(drop|keep)=`, strings.Join(found.StepLines(), "\n"), "neither keeping nor dropping everything shows it")
	require.Equal(t, found.Replays, found.Reproduced)
	require.Regexp(t, `(?s)kept:\n +the removal of test/bookmarks/consumer-1.*an fsync of test after the rename of test/log.tmp to test/log, and before the removal`, string(readFile(t, found.Report)))
	require.True(t, found.DiskReplay.Unlikely(), "ext4 keeps changes of names in order")
	require.Len(t, found.DiskReplay.Caveats(), 1)
}

// The reply is sent before the broker makes any call, and the recording must not miss that.
func TestSearchFindsAnEarlyReply(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	x := searchCalls(t, isolatedTopics+repliesFirst, 2, "kill-call")
	x.CallWindow = 0
	searchForScript(t, x, `kill-call all \S+ \S+\npurge`)
}

func TestSearchCutsThePowerRightAfterAFailedCall(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	searchForScript(t, searchCalls(t, isolatedTopics+ignoresLastFsync, 2, "error-call"), `(?m)^purge\npower`)
}

func TestRefusalsAreCountedApart(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	var undecided []Undecided // before the interrupt, which leaves the running scripts undecided
	enough := false
	r := searchUntil(t, searchCalls(t, refusesDamage, 2, "error-call"), func(r *SweepResult) bool {
		if !enough {
			undecided, enough = r.Undecided, len(r.Scopes[0].Calls.Refusals) > 0 && r.Scopes[0].Calls.Trials["error-call"] > 0
		}
		return enough
	})
	require.Empty(t, r.Groups)
	require.Empty(t, undecided)
	require.Contains(t, strings.Join(r.Scopes[0].Calls.Exceptions(), "\n"), "refused to run after error-call all ")
}

func TestFailedControlIsAFailure(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	r := searchUntil(t, searchCalls(t, isolatedTopics+neverSyncsNames, 2, "error-call"), hasScript)
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Positive(t, r.Scopes[0].Calls.Hidden)
	require.NotContains(t, r.Groups[0].Outline, "error-call")

	// The plainest fault that fails needs no call.
	searchForScript(t, searchCalls(t, isolatedTopics+neverSyncsNames, 2, "power-call"), `(?m)^power all`)
}

func TestSearchWithoutATrialOfEachFaultIsUndecided(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	x := searchCalls(t, isolatedTopics, 2, "power-call", "error-call")
	x.Jobs, x.TimeLimit = 1, time.Millisecond // only the first traces and their crash states run
	r := explore(t, x)
	require.Positive(t, r.Scopes[0].Calls.Trials["power-call"])
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Subset(t, r.Missing, []string{"purge with error-call", "append with error-call", "poll with error-call"})
	require.Regexp(t, `not tried: \d+ of the planned trials of error-call, in purge\nnot tried: any fault in \d+ `, strings.Join(r.Scopes[0].Calls.Exceptions(), "\n"))
}

func TestSearchWithoutCallsIsUndecided(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	r := explore(t, searchCalls(t, keepsFilesElsewhere, 2, "kill-call"))
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "a call in the data directory")
}

func TestSearchOfCallsPassesACorrectBroker(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	r := explore(t, searchCalls(t, isolatedTopics, 2, "error-call", "kill-call", "power-call"))
	require.Equal(t, verdict.Pass, r.Verdict, "%v %v %s", titles(r.Groups), r.Undecided, r.Reason)
	scope := r.Scopes[0]
	require.Equal(t, 2, scope.Steps)
	require.Equal(t, scope.Calls.Seen, scope.Calls.Hit)
	require.Len(t, scope.Calls.Trials, 3)
	exceptions := strings.Join(scope.Calls.Exceptions(), "\n")
	require.NotContains(t, exceptions, "not tried")
}

// BenchmarkCrashStates counts the crash states per second that a search decides on the linked NATS. Shrinking is
// off, because NATS fails some of them.
func BenchmarkCrashStates(b *testing.B) {
	if !powerfs.Available() {
		suite.Unsupported(b, powerfs.ErrUnavailable)
	}
	states := 0
	for b.Loop() {
		o := Defaults("nats")
		o.Out, o.Faults, o.ShrinkTimeout = b.TempDir(), []string{"power-call"}, 0
		r, err := (&Exhaustive{Options: o, TimeLimit: time.Minute}).Run(b.Context())
		require.NoError(b, err)
		states += r.Scopes[0].Calls.Trials["power-call"]
	}
	b.ReportMetric(float64(states)/b.Elapsed().Seconds(), "states/s")
}
