package crashstate

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/powerfs"
	"purgelab/linearizability/probe/internal/plan/exhaustive"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/model/operation"
)

func planOf(shapes int, faults ...*fault.Fault) *Plan {
	topic := exhaustive.Topic{Profile: adapter.Profile{
		Semantics: "continue", Features: []operation.Feature{operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureDeleteRecords},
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
	p.addFailedCalls(s, &recording{calls: script.Selectors(calls, "topic")})
	var order []string
	for batch := p.Next(); batch != nil; batch = p.Next() {
		if t := p.trials[batch[0]]; t.fault != nil {
			order = append(order, calls[t.place].Path)
		}
	}
	require.Equal(t, []string{"1.log", "2.log", "index", "3.log", "4.log"}, order)
	require.Zero(t, p.Scopes()[0].Steps)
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
