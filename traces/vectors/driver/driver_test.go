package driver_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/known"
)

// storedCases has a few generated cases, so that the quick tests need no TLC.
const storedCases = "testdata/cases"

// moreCases has the generated cases that only some tests need.
const moreCases = "testdata/more"

// altered returns the replica's adapter, with a function that changes its replies.
func altered(t *testing.T, alter func(adapter.Request, *adapter.Reply)) client.Func {
	answer := ownReplica(t, replica.Variants{}, "")
	return func(q adapter.Request) adapter.Reply {
		reply := answer(q)
		alter(q, &reply)
		return reply
	}
}

// without returns an adapter that does not declare some features, and fails the test if it is asked for them.
func without(t *testing.T, a client.Func, features ...adapter.Feature) client.Func {
	lacks := func(f adapter.Feature) bool { return slices.Contains(features, f) }
	return func(q adapter.Request) adapter.Reply {
		require.False(t, lacks(adapter.Snapshots) && (q.Do == adapter.Install || q.Replica != 0))
		require.False(t, lacks(adapter.Bookmarks) && q.Op != nil && q.Op.Kind == vectors.StoreBookmark)
		require.False(t, lacks(adapter.PowerLoss) && q.Power != nil && *q.Power)
		require.False(t, lacks(adapter.CrashPoints) && q.Fault != nil && q.Fault.Kind == adapter.CrashAtCall)
		require.False(t, lacks(adapter.IOErrors) && q.Fault != nil && q.Fault.Kind == adapter.ErrorAtCall)
		reply := a(q)
		reply.Features = slices.DeleteFunc(reply.Features, lacks)
		return reply
	}
}

func withoutFaults(t *testing.T, a client.Func) client.Func {
	return without(t, a, adapter.CrashPoints, adapter.IOErrors)
}

func status(r *explain.Report, g vectors.Guarantee) play.Status {
	return r.Guarantees[slices.IndexFunc(r.Guarantees, func(row play.Row) bool { return row.Guarantee == g })].Status
}

func TestReportDoesNotDependOnTheNumberOfAdapters(t *testing.T) {
	suite.Integration(t)
	cases := only(vectors.PurgeSuite, load(t, storedCases))
	buggy := func() client.Adapter {
		return without(t, ownReplica(t, replica.Variants{}, "marker-no-dirsync"), adapter.IOErrors)
	}
	one := run(t, cases, play.Options{}, buggy())
	require.Equal(t, play.VerdictFail, one.Verdict)
	require.Equal(t, one.String(), run(t, cases, play.Options{}, buggy(), buggy(), buggy()).String())
}

func TestUndeclaredFeaturesAreNotTested(t *testing.T) {
	a := without(t, withoutFaults(t, ownReplica(t, replica.Variants{}, "")), adapter.Bookmarks, adapter.Snapshots, adapter.PowerLoss)
	report := run(t, only(vectors.PurgeSuite, load(t, storedCases)), play.Options{}, a)
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	require.Equal(t, play.Held, status(report, vectors.Messages))
	for _, g := range []vectors.Guarantee{vectors.Bookmarks, vectors.Replies, vectors.SameInstant, vectors.DurableAppends} {
		require.Equal(t, play.NotTested, status(report, g), g)
	}
	require.Equal(t, 1, report.LeftOut)
	require.Contains(t, report.String(), "does not declare bookmarks, snapshots, recreate,")
}

func TestEmptyDeclarationsDoNotPass(t *testing.T) {
	cases := only(vectors.PurgeSuite, load(t, storedCases))
	report := run(t, cases, play.Options{}, altered(t, func(_ adapter.Request, r *adapter.Reply) { r.Reached = false }))
	require.Equal(t, play.VerdictUndecided, report.Verdict)
	require.Contains(t, report.String(), "no run has reached the fault crash")

	answer := withoutFaults(t, ownReplica(t, replica.Variants{}, ""))
	report = run(t, cases, play.Options{}, client.Func(func(q adapter.Request) adapter.Reply {
		if q.Do == adapter.Install {
			return adapter.Reply{Result: adapter.Refused}
		}
		return answer(q)
	}))
	require.Empty(t, report.Kinds, "the driver applies the ops of a refused snapshot")
	require.Equal(t, []string{"the adapter declares snapshots, but refused every one"}, report.Undecided)
}

func TestWrongRepliesAreViolations(t *testing.T) {
	cases := only(vectors.DeleteRecordsSuite, load(t, storedCases))
	for symptom, alter := range map[string]func(adapter.Request, *adapter.Reply){
		"a deletion gets the wrong result": func(_ adapter.Request, r *adapter.Reply) {
			if r.Result == adapter.Invalid {
				r.Result = adapter.OK
			}
		},
		"an error comes with a watermark": func(_ adapter.Request, r *adapter.Reply) {
			if r.Result == adapter.Invalid {
				r.Start = new(0)
			}
		},
		"a deletion gets the wrong watermark": func(_ adapter.Request, r *adapter.Reply) {
			if r.Start != nil {
				*r.Start++
			}
		},
		"a read disagrees with the view": func(q adapter.Request, r *adapter.Reply) {
			if q.Do == adapter.Read && r.Result == adapter.Refused {
				r.Result, r.Messages = adapter.OK, []string{"deleted"}
			}
		},
		"a message is lost": func(_ adapter.Request, r *adapter.Reply) {
			if r.View != nil && len(r.View.Messages) > 0 {
				r.View.Messages = r.View.Messages[1:]
			}
		},
		"the log does not open, and a second attempt fails too": func(q adapter.Request, r *adapter.Reply) {
			if q.Do == adapter.Recover {
				r.Result = adapter.Error
			}
		},
	} {
		report := run(t, cases, play.Options{Waive: play.Waivable}, withoutFaults(t, altered(t, alter)))
		require.Equal(t, play.VerdictFail, report.Verdict, symptom)
		require.Len(t, report.Kinds, 1, report.String())
		require.Equal(t, symptom, report.Kinds[0].Shortest.Symptom)
	}
}

func TestMissingFieldsAreErrors(t *testing.T) {
	cases := only(vectors.DeleteRecordsSuite, load(t, storedCases))
	for want, alter := range map[string]func(*adapter.Reply){
		`"view.bookmark" is missing`: func(r *adapter.Reply) {
			if r.View != nil {
				r.View.Bookmark = nil
			}
		},
		`"view" is missing`:       func(r *adapter.Reply) { r.View = nil },
		`"messages" is missing`:   func(r *adapter.Reply) { r.Messages = nil },
		`needs the field "start"`: func(r *adapter.Reply) { r.Start = nil },
	} {
		a := withoutFaults(t, altered(t, func(_ adapter.Request, r *adapter.Reply) { alter(r) }))
		declared, err := client.Hello(t.Context(), a)
		require.NoError(t, err)
		_, err = driver.Run(t.Context(), []client.Adapter{a}, declared, cases, play.Options{}, nil)
		require.ErrorContains(t, err, want)
	}
}

// A replica whose every snapshot install fails must still get the faults of the steps that follow one.
func TestEarlyFailureDoesNotHideLaterFaults(t *testing.T) {
	cases := slices.DeleteFunc(load(t, storedCases), func(c play.Case) bool {
		return c.Suite != vectors.PurgeSuite || c.Steps[1].Action != vectors.Install
	})
	require.NotEmpty(t, cases)
	report := run(t, cases, play.Options{}, altered(t, func(q adapter.Request, r *adapter.Reply) {
		if q.Do == adapter.Install {
			r.Result = adapter.Error
		}
	}))
	require.Equal(t, play.Violated, status(report, vectors.Opens))
	require.Positive(t, report.Blocked)
	require.Positive(t, report.Faults[0].Runs)
}

// knownFailures writes the failures of a report as an editor on Windows would, and reads them again.
func knownFailures(t *testing.T, report *explain.Report) known.List {
	var found known.List
	report.AddFailuresTo(&found)
	var list bytes.Buffer
	require.NoError(t, found.Write(&list))
	file := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff"+strings.ReplaceAll(list.String(), "\n", "\r\n")), 0o666))
	read, err := known.Read(file)
	require.NoError(t, err)
	return read
}

func TestKnownFailuresHideNoNewOne(t *testing.T) {
	cases := only(vectors.PurgeSuite, load(t, storedCases))
	old := without(t, withoutFaults(t, ownReplica(t, replica.Variants{}, "duplicate-purge-wipes")), adapter.PowerLoss)
	first := run(t, cases, play.Options{}, old)
	require.Equal(t, play.VerdictFail, first.Verdict)

	known := knownFailures(t, first)
	options := play.Options{Known: known}

	again := run(t, cases, options, old)
	require.Equal(t, play.VerdictPass, again.Verdict)
	require.Contains(t, again.String(), "violated (known)")

	fixed := run(t, cases, options, without(t, withoutFaults(t, ownReplica(t, replica.Variants{}, "")), adapter.PowerLoss))
	require.Equal(t, play.VerdictPass, fixed.Verdict)
	require.Equal(t, len(known.Lines), fixed.Fixed)

	other := run(t, cases, options, withoutFaults(t, ownReplica(t, replica.Variants{}, "marker-no-dirsync")))
	require.Equal(t, play.VerdictFail, other.Verdict)
}

// hangsInRecovery is an adapter whose every recovery times out.
type hangsInRecovery struct{ client.Func }

func (h hangsInRecovery) Ask(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	if q.Do == adapter.Recover {
		return adapter.Reply{}, &client.TimeoutError{Request: q.Do, After: time.Second}
	}
	return h.Func.Ask(ctx, q)
}

func TestTimeoutsLeaveTheRunUndecided(t *testing.T) {
	a := hangsInRecovery{ownReplica(t, replica.Variants{}, "")}
	report := run(t, only(vectors.PurgeSuite, load(t, storedCases)), play.Options{}, a)
	require.Equal(t, play.VerdictUndecided, report.Verdict)
	require.Contains(t, report.Undecided[0], `purge-009, step 5: no reply to "recover" within 1s; the requests were: append`)
	require.Contains(t, report.Undecided, "1 of the cases did not run after 3 undecided ones", "the fifth needs a re-creation")
}

// A known failure that blocks some faults must not excuse an adapter that injects none at all.
func TestKnownFailuresDoNotExcuseMissingFaults(t *testing.T) {
	cases := only(vectors.PurgeSuite, load(t, storedCases))
	a := altered(t, func(q adapter.Request, r *adapter.Reply) {
		r.Reached = false
		if q.Do == adapter.Install {
			r.Result = adapter.Error
		}
	})
	known := knownFailures(t, run(t, cases, play.Options{}, a))
	report := run(t, cases, play.Options{Known: known}, a)
	require.Positive(t, report.Blocked)
	require.Equal(t, play.VerdictUndecided, report.Verdict, report.String())
}

func TestExitNamesTheCauseBeforeAStackDump(t *testing.T) {
	const script = `exec 3>&1 >&2; echo starting; echo 'panic: disk on fire'; yes 'goroutine 7 [select]:' | head -n 2000; exit 2`
	file := filepath.Join(t.TempDir(), "adapter.sh") // the error would lack the words of an argument
	require.NoError(t, os.WriteFile(file, []byte(script), 0o600))
	process := &client.Process{Command: []string{"sh", file}, Timeout: time.Minute}
	_, err := client.Hello(t.Context(), process)
	require.ErrorContains(t, err, ": panic: disk on fire")
	require.NotContains(t, err.Error(), "goroutine")
}

func TestFailureThatDoesNotRecurGetsNoCause(t *testing.T) {
	interrupted, failed := false, false
	failsOnce := altered(t, func(q adapter.Request, r *adapter.Reply) {
		if q.Do == adapter.Recover && interrupted && !failed {
			r.Result, failed = adapter.Stopped, true
		}
		interrupted = interrupted || r.Reached && q.Fault.Call > 0
	})
	report := run(t, stored(t, "delete-records-010"), play.Options{FailFast: true}, failsOnce)
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.Equal(t, []string{""}, causes(report), report.String())
	require.Contains(t, report.String(), "a second run did not fail in this way")
}
