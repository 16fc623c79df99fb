package probe

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/search"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

func TestExhaustiveAsksEveryQuestion(t *testing.T) {
	suite.Integration(t)
	negative := withFeatures(logProfile("continue"), operation.FeatureNegativeCutoff, operation.FeatureCount)
	queue, backlogs := withFeatures(queueProfile(), operation.FeatureCount), withFeatures(pulsarProfile(), operation.FeatureCountPending)
	cases := []struct {
		profile adapter.Profile
		quirk   string
		class   broker.Class // empty for a pass
	}{
		{indexedProfile(), "", ""},
		{indexedProfile(), "times-need-the-newest", broker.WrongLookup},
		{indexedProfile(), "misses-the-time-of-a-hole", broker.WrongLookup},
		{indexedProfile(), "finds-the-newest-for-a-later-time", broker.WrongLookup},
		{indexedProfile(), "stale-bytes", broker.WrongSize},
		{indexedProfile(), "stale-oldest-time", broker.WrongBoundaryTime},
		{indexedProfile(), "stale-last", broker.PurgedReturned},
		{indexedProfile(), "stale-next", broker.PurgedReturned},
		{indexedProfile(), "stale-new-consumers", broker.PurgedReturned},
		{indexedProfile(), "stale-count", broker.WrongCounter},
		{indexedProfile(), "stale-subject-count", broker.WrongCounter},
		{indexedProfile(), "stale-pending", broker.WrongCounter},
		{indexedProfile(), "reports-consumers-at-the-end", broker.WrongCounter},
		{indexedProfile(), "deletes-older-messages-too", broker.LostAppend},
		{indexedProfile(), "deletes-twice", broker.WrongAcceptance},
		{indexedProfile(), "ignores-erasures", broker.PurgedReturned},
		{indexedProfile(), "rolls-up-all-subjects", broker.LostAppend},
		{indexedProfile(), "creation-empties-the-topic", broker.LostAppend},
		{negative, "", ""},
		{negative, "takes-any-negative-cutoff", broker.WrongAcceptance},
		{negative, "counts-deleted-messages", broker.WrongCounter},
		{queue, "", ""},
		{queue, "counts-purged-messages", broker.WrongCounter},
		{backlogs, "", ""},
		{backlogs, "counts-a-cleared-backlog", broker.WrongCounter},
	}
	var group sync.WaitGroup
	defer group.Wait()
	probes := make([]*Exhaustive, len(cases))
	for i, c := range cases {
		probes[i] = exhaustiveMock(t, c.profile, c.quirk, 3)
		probes[i].Jobs = 1 // the first group is then that of the first script that fails
		if c.quirk != "" { // no time limit may hide the bug from the default search
			probes[i].Steps = 0
			search.OnlyRequired(probes[i])
		}
		changeTarget(&probes[i].Options, func(mock *adapter.Target) { mock.Search = adapter.Search{Idle: mockIdle, Topics: 60} })
	}
	for i, c := range cases {
		group.Go(func() {
			t.Run(c.quirk, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				probes[i].Updated = func(r *SweepResult) {
					if len(r.Groups) > 0 {
						cancel()
					}
				}
				r, err := probes[i].Run(ctx)
				require.NoError(t, err)
				if c.class == "" {
					require.Equal(t, verdict.Pass, r.Verdict, "%v %v", titles(r.Groups), r.Undecided)
					return
				}
				require.Equal(t, verdict.Fail, r.Verdict)
				require.Equal(t, string(c.class), r.Groups[0].Class, titles(r.Groups))
			})
		})
	}
}

func TestCountsFollowAPurgeWithoutAReportOfLag(t *testing.T) {
	profile := withFeatures(subjectProfile(), operation.FeatureCount, operation.FeatureCountPending)
	replay := func(o *Options) { o.Replay = workload(t, "append m1 m2\npurge") }
	for quirks, want := range map[string]verdict.Verdict{
		"appends-update-count": verdict.Fail, "appends-update-pending": verdict.Fail, "delivers-late late-count late-pending": verdict.Pass,
	} {
		for _, how := range []func(*Options){settleOnly, replay} {
			r := probeMock(t, profile, quirks, how)
			require.Equal(t, want, r.Verdict, "%s: %s", quirks, r.Reason)
			require.Equal(t, want == verdict.Fail, strings.HasPrefix(r.Reason, string(broker.WrongCounter)), r.Reason)
		}
	}
}

func TestEveryThemeMeetsTheShapes(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	for quirk, profile := range map[string]adapter.Profile{
		"keeps-bookmarks":           logProfile("restart"),
		"recreation-keeps-messages": withFeatures(logProfile("restart"), operation.FeatureRecreateTopic),
		"repeats-purges":            streamProfile(),
	} {
		t.Run(quirk, func(t *testing.T) {
			x := exhaustiveMock(t, profile, "blocks:"+quirk, map[bool]int{false: 2, true: 3}[quirk == "keeps-bookmarks"])
			if quirk == "repeats-purges" {
				x.Faults = []string{"kill"}
			}
			r := explore(t, x)
			require.Equal(t, verdict.Fail, r.Verdict)
			require.Equal(t, []string{"blocks"}, r.Groups[0].Settings)
		})
	}
}

func TestNodeThatExitsHasFailed(t *testing.T) {
	t.Parallel()
	x := exhaustiveMock(t, streamProfile(), crashes, 2)
	x.ShareLogs = true
	r := explore(t, x)
	require.Equal(t, []string{"node failed after purge, on one node"}, titles(r.Groups), r.Undecided)
	require.Positive(t, r.Groups[0].Skipped)
	require.Zero(t, r.Scopes[0].Steps, "a script that was not run is outside the scope")
	require.Contains(t, string(readFile(t, r.Groups[0].Scripts[0].Report)), "`node-1.log` ends with:\n\n    out of range")
}

// The node's command works only on an empty data directory, so no request is to blame.
func TestNodeThatNeverRestartsIsUndecided(t *testing.T) {
	o := exampleAdapter(t, "tempfile.gettempdir()", "os.path.dirname(__file__)")
	o.NodeCommand, o.Replay = "sh -c 'mkdir $0/lock && exec sleep 1000' {data} {port}", workload(t, "append m1\nkill all\nheal\nwait 300ms")
	r := mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "exited by itself")
	require.Contains(t, r.Reason, "also fails without the script's requests")
}
