package traffic

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// edgeRequests returns the requests for a stream that always holds the messages 50 to 99.
func edgeRequests(without ...string) (requests []operation.Op) {
	profile := adapter.Profile{Semantics: "nats", Features: []operation.Feature{operation.FeaturePurge, operation.FeatureSubjects, operation.FeatureListOffsets}}
	profile.Select(without)
	g := newGenerator(&profile, rand.New(rand.NewPCG(1, 0)), variation{purgeShare: 4, oneSubjectShare: 4, edges: true, looks: true})
	g.start, g.end = 50, 100
	for range 10_000 {
		requests = append(requests, g.next())
	}
	return requests
}

func TestEdgePurgesReachEveryEdgeAndPair(t *testing.T) {
	kind := func(o *operation.Op) string {
		return fmt.Sprint(o.Ask.Subject != "", o.Ask.At != nil, o.Ask.Keep != nil)
	}
	requests, positions, pairs := edgeRequests(), map[int64]bool{}, map[string]bool{}
	for i := range len(requests) - 2 {
		o := &requests[i]
		if !o.Removes() {
			continue
		}
		require.Equal(t, operation.ListOffsets, requests[i+1].F)
		if o.Ask.At != nil {
			positions[o.Ask.At.Offset] = true
		}
		if next := &requests[i+2]; next.Removes() {
			pairs[kind(o)+kind(next)] = true
		}
	}
	for _, edge := range []int64{0, 49, 50, 51, 98, 99, 100, 101, 107} {
		require.True(t, positions[edge], "no purge below %d", edge)
	}
	require.Len(t, pairs, 6*6)
}

func TestEdgePurgesRespectWithout(t *testing.T) {
	for _, o := range edgeRequests("purge", "purge-subject") {
		if o.Removes() {
			require.Empty(t, o.Ask.Subject)
			require.True(t, o.Ask.At != nil && o.Ask.At.Offset > 0 || o.Ask.Keep != nil && *o.Ask.Keep > 0, "%+v purges everything", o.Ask)
		}
	}
}
