package crashstate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

func planOf(shapes int, faults ...*fault.Fault) *Plan {
	topic := exhaustive.Topic{Profile: adapter.Profile{
		Semantics: "continue", Features: []operation.Feature{operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureDeleteRecords, operation.FeatureBookmarks},
	}}
	o := exhaustive.Options{Nodes: 1, Topics: 1, Steps: 3, Faults: faults, Default: topic}
	for i := range shapes {
		topic.Settings = map[string]string{"shape": fmt.Sprint(i)}
		o.Shapes = append(o.Shapes, topic)
	}
	return NewPlan(exhaustive.New(o))
}

func TestShapesTakeTurns(t *testing.T) {
	const shapes = 5
	p, seen := planOf(shapes, fault.PowerCall), map[string]bool{}
	for len(seen) < shapes {
		if shape, ok := p.Next()[0].Settings["shape"]; ok {
			require.False(t, seen[shape], "a shape has its second script before another has its first")
			seen[shape] = true
		}
	}
}

func TestCallsThatDifferInANumberComeLast(t *testing.T) {
	p := planOf(0, fault.ErrorCall)
	s := p.trials[p.Next()[0]].site
	var calls []powerfs.Call
	for _, path := range []string{"1.log", "2.log", "3.log", "4.log", "index"} {
		calls = append(calls, powerfs.Call{Kind: powerfs.Unlink, Path: path})
	}
	p.addFailedCalls(s, recordingOf(calls))
	var order []string
	for batch := p.Next(); batch != nil; batch = p.Next() {
		if t := p.trials[batch[0]]; t.fault != nil {
			order = append(order, calls[t.place].Path)
		}
	}
	require.Equal(t, []string{"1.log", "2.log", "index", "3.log", "4.log"}, order)
	require.Zero(t, p.Scopes()[0].Steps)
}

func recordingOf(calls []powerfs.Call) *recording {
	r := &recording{Event: &fault.Event{}, calls: script.Selectors(calls, "topic")}
	for _, c := range calls {
		r.Calls = append(r.Calls, fault.Call{Call: c})
	}
	return r
}

func TestRequiredTracesComeFirst(t *testing.T) {
	p := planOf(2, fault.KillCall, fault.ErrorCall)
	want := []string{"delete-records with error-call", "delete-records with kill-call"}
	require.Equal(t, want, p.Missing())
	require.True(t, p.RequiredLeft())
	for p.RequiredLeft() {
		require.True(t, p.trials[p.Next()[0]].required)
	}
	for batch := p.Next(); batch != nil; batch = p.Next() {
		require.False(t, p.trials[batch[0]].required)
	}
	require.Equal(t, want, p.Missing(), "a case that has only been handed out is still missing")
}

func TestEachFailureOfEachCallOfOneRemovalIsRequired(t *testing.T) {
	p := planOf(0, fault.ErrorCall)
	trace := p.Next()[0]
	require.NotNil(t, trace.Find(operation.StoreBookmark))
	calls := []powerfs.Call{{Kind: powerfs.Write, Path: "start"}, {Kind: powerfs.Unlink, Path: "1.log"}, {Kind: powerfs.Unlink, Path: "2.log"}}
	p.addFailedCalls(p.trials[trace].site, recordingOf(calls))
	p.Decided(trace)
	const endings = 4
	failed := map[string]int{}
	for p.RequiredLeft() {
		require.Equal(t, []string{"delete-records with error-call"}, p.Missing())
		c := p.Next()[0]
		if step := c.Find(fault.ErrorCall.Verb); step != nil {
			failed[step.String()]++
		}
		require.False(t, p.Observe(&Run{Case: c, Recording: &runner.Recording{}}, false))
		p.Decided(c)
	}
	require.Equal(t, map[string]int{
		"error-call all write start": endings, "error-call all write start error=ENOSPC": endings, "error-call all write start error=short": endings,
		"error-call all unlink *.log": endings, "error-call all unlink *.log nth=2": endings,
	}, failed)
}

func TestRequiredRemovalsTakeAPartOfAnAppendAWholeOneAndAll(t *testing.T) {
	var scripts []string
	for p := planOf(0, fault.PowerCall); p.RequiredLeft(); {
		s := p.trials[p.Next()[0]]
		scripts = append(scripts, strings.Join((&script.Script{Steps: append(slices.Clip(s.Before), s.Purge)}).Lines(), "; "))
	}
	require.Equal(t, []string{
		"append m1; store-bookmark at=m1 key=consumer-1; delete-records at=-1",
		"append m0; append m1 m2; store-bookmark at=m2 key=consumer-1; delete-records at=m2",
		"append m1; delete-records at=-1",
		"append m1 m2; delete-records at=m2",
	}, scripts)
}

func TestRequiredCrashStateThatWasNotBootedStaysMissing(t *testing.T) {
	p := planOf(0, fault.KillCall)
	var s *site
	for p.RequiredLeft() {
		trace := p.Next()[0]
		s = p.trials[trace].site
		p.Decided(trace)
	}
	s.pending, s.requiredStates = map[string]novelty{"state": novel}, map[string]bool{"state": true}
	p.traceAgain(s)
	require.True(t, p.RequiredLeft())
	require.Equal(t, []string{"delete-records with kill-call"}, p.Missing())
}

func TestCrashIsFollowedByADifferentRemoval(t *testing.T) {
	p := planOf(0, fault.KillCall)
	first := p.trials[p.Next()[0]].site
	for first.Empties {
		first = p.trials[p.Next()[0]].site
	}
	p.addSequels(first, &recording{}, first.rank+delayVariation)
	next := p.trials[p.Next()[0]]
	for next.sequel != thenOther {
		next = p.trials[p.Next()[0]]
	}
	require.True(t, next.required)
	require.Equal(t, "delete-records at=m2", next.request.String())
	require.Equal(t, []string{"heal", "append m3", "append m4", "delete-records at=m4", "kill all"}, (&script.Script{Steps: next.afterCrash()}).Lines())
}
