package runner

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/operation"
)

// deadlocking is a broker of empty topics, which answers nothing once any of them has had a purge.
type deadlocking struct {
	adapter.Broker
	hangs atomic.Bool
}

func (d *deadlocking) Connect(context.Context, int) (adapter.Client, error) { return d, nil }
func (d *deadlocking) Close()                                               {}

func (d *deadlocking) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	if o.F == operation.Purge || d.hangs.Load() {
		d.hangs.Store(true)
		<-ctx.Done()
	}
	return operation.Answer{Position: operation.At(0)}, ctx.Err()
}

func TestHangEndsItsBatchAfterOneWait(t *testing.T) {
	for _, scripts := range []int{1, 200} {
		synctest.Test(t, func(t *testing.T) {
			var reminded atomic.Bool
			limit := Limit{time.Minute, "patience"}
			target := &Target{
				Nemesis:  fault.Nemesis{Cluster: &cluster.Cluster{}},
				Patience: Patience{Start: limit, Recovery: func() Limit { return limit }},
				Waiting:  func(time.Duration, Limit, error) { reminded.Store(true) },
			}
			profile := &adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeatureListOffsets, operation.FeaturePurge}}
			topic := Topic{Broker: &deadlocking{}, Profile: profile, Options: traffic.Options{Clients: 1, Timeout: time.Second, Contract: new(profile.Contract())}}
			job := Job{
				Script: &script.Script{Nodes: 1, Steps: []script.Step{{Verb: operation.Purge}}},
				Create: func(context.Context) (Topic, error) { return topic, nil },
			}
			var recordings []*Recording
			begin := time.Now()
			if scripts == 1 {
				recordings = append(recordings, target.Play(t.Context(), job))
			} else {
				recordings, _ = target.PlayBatch(t.Context(), &Batch{Jobs: slices.Repeat([]Job{job}, scripts), Order: script.During})
			}
			require.Len(t, recordings, scripts)
			for _, r := range recordings {
				require.ErrorIs(t, r.Incomplete, ErrSilent)
			}
			require.WithinRange(t, time.Now(), begin.Add(limit.Duration), begin.Add(2*limit.Duration))
			require.True(t, reminded.Load())
		})
	}
}
