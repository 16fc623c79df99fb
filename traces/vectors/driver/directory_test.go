package driver_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

func needFUSE(t *testing.T) {
	if !powerfs.Available() {
		suite.Unsupported(t, powerfs.ErrUnavailable)
	}
}

// stored returns the stored cases with the given names. Each belongs to the quick run.
func stored(t *testing.T, names ...string) []play.Case {
	var files []string
	for _, name := range names {
		found, err := filepath.Glob("testdata/[cm]*/" + name + ".*")
		require.NoError(t, err)
		files = append(files, found...)
	}
	cases := quick(load(t, files...))
	require.Len(t, cases, len(names))
	return cases
}

// underBothProtocols runs a test on a log with the driver's disk, and with faults that seem to be the adapter's own.
func underBothProtocols(t *testing.T, traits []trait, test func(*testing.T, client.Adapter)) {
	needFUSE(t)
	t.Run("directory", func(t *testing.T) { test(t, fileAdapter(traits...)) })
	t.Run("own faults", func(t *testing.T) { test(t, driver.WithOwnFaults(t, fileAdapter(traits...))) })
}

func violated(r *explain.Report) (list []vectors.Guarantee) {
	for _, row := range r.Guarantees {
		if row.Status == play.Violated {
			list = append(list, row.Guarantee)
		}
	}
	return list
}

// Each log passes its case without the bug, and fails it with the bug whatever is waived.
func TestBrokenLogsFail(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		bug      trait
		design   []trait
		name     string
		violates vectors.Guarantee
	}{
		{neverSyncs, nil, "purge-009", vectors.Messages},
		{bookmarkInPlace, nil, "purge-057", vectors.Bookmarks},
		{failedRollDropsLater, nil, "delete-records-030", vectors.DurableAppends},
		{positionFirst, []trait{replays}, "purge-054", vectors.Messages},
		{intentOutlivesPurge, nil, "purge-075", vectors.DurableAppends},
		{appliesStaleOps, nil, "purge-425", vectors.Messages},
		{appliesStaleOps, nil, "delete-records-492", vectors.Messages},
		{checksRangeLate, nil, "delete-records-049", vectors.Messages},
	} {
		t.Run(string(c.bug)+" in "+c.name, func(t *testing.T) {
			needFUSE(t)
			cases := stored(t, c.name)
			report := run(t, cases, play.Options{}, fileAdapter(c.design...))
			require.Equal(t, play.VerdictPass, report.Verdict, report.String())
			underBothProtocols(t, append(c.design, c.bug), func(t *testing.T, a client.Adapter) {
				report := run(t, cases, play.Options{Waive: play.Waivable, FailFast: true}, a)
				require.Contains(t, violated(report), c.violates, report.String())
			})
		})
	}
}

// An adapter with faults of its own decides itself whether it tears records, and its creation gets no fault.
func TestBugsThatOnlyTheDriversDiskShows(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	for _, c := range []struct {
		traits []trait
		report string
	}{
		{[]trait{keepsTornRecord, appendsState}, "whose last message is longer than a page"},
		{[]trait{noFileSync}, "of state.tmp, and before the rename of state.tmp to state"},
		{[]trait{createsStateInPlace}, "requests  create [stops at write state]; crash; recover"},
		{[]trait{neverSyncsFormat}, "missing   an fsync of format after the write"},
	} {
		t.Run(string(c.traits[0]), func(t *testing.T) {
			options := play.Options{Waive: play.Waivable, FailFast: true}
			report := run(t, stored(t, "delete-records-030"), options, fileAdapter(c.traits...))
			require.Equal(t, []vectors.Guarantee{vectors.Opens}, violated(report), report.String())
			require.Contains(t, report.String(), c.report)
		})
	}
}

func TestLogThatLivesOffTheJournalDoesNotPass(t *testing.T) {
	needFUSE(t)
	cases := stored(t, "purge-009")
	report := run(t, cases, play.Options{}, fileAdapter(keepsNothing, replays))
	require.Equal(t, play.VerdictFail, report.Verdict)

	log := fileAdapter(keepsNothing, replays)
	report = run(t, cases, play.Options{}, client.Func(func(q adapter.Request) adapter.Reply {
		switch q.Do {
		case adapter.Hello:
			return adapter.Reply{Result: adapter.OK, Suites: client.Suites, Features: []adapter.Feature{adapter.Replays}}
		case adapter.Create, adapter.Recover:
			q.Do = adapter.Open
		}
		return log(q)
	}))
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
	require.Contains(t, report.Undecided[0], "its disk may keep nothing")
}

func TestPowerLossThatLosesNothingDoesNotPass(t *testing.T) {
	needFUSE(t)
	log := driver.WithOwnFaults(t, fileAdapter(neverSyncs))
	report := run(t, stored(t, "purge-009"), play.Options{}, client.Func(func(q adapter.Request) adapter.Reply {
		if q.Do == adapter.Crash {
			q.Power = new(false)
		}
		return log(q)
	}))
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
	require.Contains(t, report.Undecided[0], "no power loss has lost more than a process crash")
}

// Each design violates one guarantee, and passes with its waiver.
func TestWaiversCoverRealDesigns(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	for _, c := range []struct {
		design []trait
		names  []string
		needs  vectors.Guarantee
	}{
		{[]trait{wholeSegments}, []string{"delete-records-070", "delete-records-062"}, vectors.ExactDeletion},
		{[]trait{trustsCache}, []string{"delete-records-030"}, vectors.DurableReads},
		// It syncs what it recovers, which does not help after a failed fsync.
		{[]trait{appendsState}, []string{"delete-records-030"}, vectors.FailedFsync},
	} {
		t.Run(string(c.design[0]), func(t *testing.T) {
			cases := stored(t, c.names...)
			report := run(t, cases, play.Options{}, fileAdapter(c.design...))
			require.Equal(t, []vectors.Guarantee{c.needs}, violated(report), report.String())
			report = run(t, cases, play.Options{Waive: []vectors.Guarantee{c.needs}}, fileAdapter(c.design...))
			require.Equal(t, play.VerdictPass, report.Verdict, report.String())
			require.Equal(t, play.Waived, status(report, c.needs))
		})
	}
}

func TestWaiverOfExactDeletionExcusesNoMore(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	cases, options := stored(t, "delete-records-070"), play.Options{Waive: []vectors.Guarantee{vectors.ExactDeletion}}
	report := run(t, cases, options, fileAdapter(neverDeletes))
	require.Equal(t, []string{"no deletion has removed a message; configure smaller segments"}, report.Undecided)

	// This log returns to the start 0 at each restart.
	log, removed := fileAdapter(wholeSegments), []string(nil)
	restarted := false
	report = run(t, cases, options, client.Func(func(q adapter.Request) adapter.Reply {
		reply := log(q)
		restarted = q.Do == adapter.Open || restarted && q.Do != adapter.Apply
		if v := reply.View; v != nil && *v.Start == 0 && len(v.Messages) >= segmentMessages {
			removed = v.Messages
		} else if v != nil && restarted && *v.Start > 0 && *v.Start <= len(removed) {
			v.Messages, v.Start = slices.Concat(removed[:*v.Start], v.Messages), new(0)
		}
		return reply
	}))
	require.Contains(t, violated(report), vectors.DurableRemoval, report.String())
}

func TestErrorThatIsReportedLateStopsTheLog(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	report := run(t, stored(t, "delete-records-030"), play.Options{}, fileAdapter(reportsErrorsLate))
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
}

// This log cannot go on after any error, and passes unless it claims that it can.
func TestFailedRequestCountsAsStopped(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	log := fileAdapter(failedRollDropsLater)
	report := run(t, stored(t, "delete-records-030"), play.Options{}, client.Func(func(q adapter.Request) adapter.Reply {
		reply := log(q)
		reply.Features = slices.DeleteFunc(reply.Features, func(f adapter.Feature) bool { return f == adapter.SurvivesErrors })
		return reply
	}))
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
}

func TestFailureThatOnlyPOSIXAllowsIsMarked(t *testing.T) {
	needFUSE(t)
	cases := stored(t, "delete-records-013")
	report := run(t, cases, play.Options{}, fileAdapter(appendsState))
	require.Equal(t, play.VerdictPass, report.Verdict, "on ext4, the fsync of a new file saves its name too\n%s", report)

	report = run(t, cases, play.Options{POSIX: true}, fileAdapter(appendsState))
	require.Equal(t, play.VerdictFail, report.Verdict)
	for _, k := range report.Kinds {
		require.True(t, k.Shortest.OnlyPOSIX)
	}
	require.Contains(t, report.String(), "  missing   an fsync of the data directory after the creation of state")
	require.Contains(t, report.String(), "POSIX allows this power loss, but ext4 does not")
}

func TestEqualDisksAreRecoveredOnce(t *testing.T) {
	needFUSE(t)
	cases := stored(t, "purge-009")
	own := run(t, cases, play.Options{}, driver.WithOwnFaults(t, fileAdapter()))
	require.Equal(t, play.VerdictPass, own.Verdict, own.String())
	report := run(t, cases, play.Options{}, fileAdapter())
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	const replies = 4 // of the checkpoint, the append and both purges
	require.Equal(t, own.Faults[0].Runs+replies, report.Faults[0].Runs, "both crash at each call")
	reached := 0
	for _, f := range report.Faults {
		reached += f.Runs
	}
	require.Less(t, report.Runs, reached)
	require.Less(t, report.Runs, own.Runs)
}

// stuck is an adapter that keeps a file open, and then replies no more. It writes its process ID and its directory.
const stuck = `
read hello; echo '{"result":"ok","suites":["purge"],"features":["directory"]}'
read open || exit; dir=${open#*'"dir":"'}; dir=${dir%%'"'*}
exec 3>"$dir/file"
echo "$$ $dir" >"$0.tmp"; mv "$0.tmp" "$0"
exec sleep 600`

func TestNothingOutlivesATimeoutOrAnInterrupt(t *testing.T) {
	needFUSE(t)
	for _, interrupt := range []bool{false, true} {
		file := filepath.Join(t.TempDir(), "adapter")
		process := &client.Process{Command: []string{"sh", "-c", stuck, file}, Timeout: time.Minute}
		declared, err := client.Hello(t.Context(), process)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		if interrupt {
			go func() {
				for _, err := os.Stat(file); err != nil && ctx.Err() == nil; _, err = os.Stat(file) {
					time.Sleep(10 * time.Millisecond)
				}
				cancel()
			}()
		} else {
			process.Timeout = 3 * time.Second
		}
		report, err := driver.Run(ctx, []client.Adapter{process}, declared, stored(t, "purge-009"), play.Options{}, nil)
		cancel()
		require.NoError(t, err)
		require.Equal(t, play.VerdictUndecided, report.Verdict)
		require.Equal(t, interrupt, report.Interrupted)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		pid, dir, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
		require.NoDirExists(t, "/proc/"+pid)
		require.NoDirExists(t, filepath.Dir(dir))
	}
}

// exiting turns an adapter's errors into exits, after which it has forgotten both replicas.
type exiting struct {
	client.Func
	exits int
}

func (e *exiting) Ask(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	reply, err := e.Func.Ask(ctx, q)
	if reply.Result != adapter.Error && reply.Result != adapter.Stopped {
		return reply, err
	}
	e.Func, e.exits = fileAdapter(), e.exits+1
	return adapter.Reply{}, &client.ExitError{Status: "exit status 1"}
}

func TestLogMayExitAfterAnIOError(t *testing.T) {
	needFUSE(t)
	a := &exiting{Func: fileAdapter()}
	report := run(t, stored(t, "purge-054"), play.Options{}, a)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Positive(t, a.exits)
}

// The log rebuilds itself from a journal that begins with the first op.
func TestLogThatReplaysItsWholeJournalPasses(t *testing.T) {
	needFUSE(t)
	log := fileAdapter(replays)
	own := driver.WithOwnFaults(t, client.Func(func(q adapter.Request) adapter.Reply {
		if q.Do != adapter.Open || len(q.Journal) == 0 || q.Journal[0].Number > 1 {
			return log(q)
		}
		require.NoError(t, os.Remove(filepath.Join(q.Dir, "state")))
		log(q)
		return log(adapter.Request{Do: adapter.Replay, Journal: q.Journal})
	}))
	report := run(t, stored(t, "purge-009"), play.Options{}, without(t, withoutFaults(t, own), adapter.PowerLoss))
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
}

// The log reports the error of a cleanup in its next append, and removes its file. The case lists no
// outcomes for a crash in that append.
func TestViewIsComparedAfterALateStop(t *testing.T) {
	needFUSE(t)
	log, dir, failed := fileAdapter(), "", false
	a := client.Func(func(q adapter.Request) adapter.Reply {
		switch {
		case q.Do == adapter.Open:
			dir, failed = q.Dir, false
		case q.Do == adapter.Apply && failed:
			require.NoError(t, os.Remove(filepath.Join(dir, "state")))
			return adapter.Reply{Result: adapter.Stopped}
		}
		reply := log(q)
		if q.Do == adapter.Open && len(q.Journal) > 0 {
			failed = os.WriteFile(filepath.Join(dir, "cleanup"), nil, 0o666) != nil
		}
		return reply
	})
	report := run(t, stored(t, "delete-records-013"), play.Options{}, a)
	require.Equal(t, []vectors.Guarantee{vectors.DurableAppends}, violated(report), report.String())
}
