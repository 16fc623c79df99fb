package driver_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

// damagedBy returns an adapter whose views have a wrong bookmark from the first request of a run that damages selects.
func damagedBy(a client.Func, damages func(adapter.Request, adapter.Reply) bool) client.Func {
	damaged := false
	return func(q adapter.Request) adapter.Reply {
		reply := a(q)
		damaged = damages(q, reply) || damaged && (q.Do != adapter.Create || q.Replica != 0)
		if damaged && reply.View != nil {
			reply.View.Bookmark = new(99)
		}
		return reply
	}
}

// firstFailure returns the failure at which a run on one case stops.
func firstFailure(t *testing.T, name string, a client.Adapter) play.Failure {
	report := run(t, stored(t, name), play.Options{Waive: play.Waivable, FailFast: true}, a)
	require.Equal(t, play.VerdictFail, report.Verdict, report.String())
	return report.Kinds[0].Shortest
}

func TestRecoveryFromAFaultGetsASecondFault(t *testing.T) {
	log, faults := lazyAdapter(), 0
	f := firstFailure(t, "purge-075", damagedBy(func(q adapter.Request) adapter.Reply {
		reply := log(q)
		if q.Do == adapter.Recover && q.Fault != nil { // its recovery makes one call
			reply.Reached = q.Fault.Call == 0
		}
		return reply
	}, func(q adapter.Request, reply adapter.Reply) bool {
		if q.Do == adapter.Create {
			faults = 0
		} else if reply.Reached {
			faults++
		}
		return faults == 2
	}))
	require.Equal(t, "crash+crash", f.Fault, "kills suffice")
}

func TestJournalsAreLost(t *testing.T) {
	f := firstFailure(t, "purge-009", damagedBy(lazyAdapter(), func(q adapter.Request, _ adapter.Reply) bool {
		return q.Do == adapter.Recover && *q.Lost
	}))
	require.Equal(t, "journal-loss", f.Fault)
}

// The log takes writes between a failed purge and its retry, and the retry removes them.
func TestWritesComeBetweenAFailedPurgeAndItsRetry(t *testing.T) {
	log, failed, wrote := lazyAdapter(), 0, false
	f := firstFailure(t, "purge-075", damagedBy(func(q adapter.Request) adapter.Reply {
		fault := q.Fault
		fails := fault != nil && fault.Kind == adapter.ErrorAtCall
		if fails {
			q.Fault = nil
		}
		reply := log(q)
		if q.Do == adapter.Hello {
			reply.Features = append(reply.Features, adapter.IOErrors)
		} else if fails && fault.Call == 0 && q.Op != nil && q.Op.Kind == vectors.Purge {
			return adapter.Reply{Result: adapter.Error, Reached: true}
		}
		return reply
	}, func(q adapter.Request, reply adapter.Reply) bool {
		switch {
		case q.Do == adapter.Create || q.Do == adapter.Crash:
			failed, wrote = 0, false
		case reply.Result == adapter.Error:
			failed = q.Op.Number
		case q.Op != nil && failed > 0:
			wrote = wrote || q.Op.Kind == vectors.StoreBookmark
			return wrote && q.Op.Number == failed
		}
		return false
	}))
	require.Equal(t, "io-error", f.Fault)
	require.Contains(t, f.Requests, "fails, result error]; append 3 messages; store offset 0 of generation 1; purge to generation 1")
}

// The bug needs only the append after the purge, so the crash between the two is left out.
func TestFailureIsShrunk(t *testing.T) {
	f := firstFailure(t, "purge-009", damagedBy(lazyAdapter(), func(q adapter.Request, _ adapter.Reply) bool {
		return q.Op != nil && q.Op.Kind == vectors.Append && q.Op.Number > 2
	}))
	require.Equal(t, "append 3 messages; checkpoint; purge to generation 1; append 1 message; view", f.Requests)
	require.Equal(t, "none", f.Fault)
}

func TestFailureWithoutAFaultComesFirst(t *testing.T) {
	log := withoutFaults(t, ownReplica(t, replica.Variants{}, ""))
	report := run(t, stored(t, "delete-records-010", "delete-records-013"), play.Options{}, client.Func(func(q adapter.Request) adapter.Reply {
		reply := log(q)
		if q.Do == adapter.Recover {
			reply.Result = adapter.Error
		} else if reply.Start != nil {
			*reply.Start++
		}
		return reply
	}))
	require.True(t, strings.HasPrefix(report.String(), "replies: "), report.String())
	require.Equal(t, vectors.Opens, report.Kinds[1].Shortest.Guarantee)
}

func TestFailFastStopsAtTheFirstNewFailure(t *testing.T) {
	cases := only(vectors.PurgeSuite, load(t, storedCases))
	report := run(t, cases, play.Options{FailFast: true}, ownReplica(t, replica.Variants{}, "duplicate-purge-wipes"))
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.Equal(t, 1, report.Cases)
	require.Zero(t, report.Faults[0].Runs)
	require.Empty(t, report.Undecided)
}

// A case of an earlier release has no faults in its appends.
func TestReleasedCaseRuns(t *testing.T) {
	cases := load(t, "testdata/released")
	report := run(t, cases, play.Options{}, ownReplica(t, replica.Variants{}, ""))
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	needFUSE(t)
	report = run(t, cases, play.Options{}, fileAdapter())
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
}
