package runner

import (
	"context"
	"errors"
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

var patience = Limit{time.Minute, "patience"}

// hangingPurge returns a job whose purge makes its target hang.
func hangingPurge() (*Target, Job) {
	target := &Target{
		Nemesis:  fault.Nemesis{Cluster: &cluster.Cluster{}},
		Patience: Patience{Start: patience, Recovery: func() Limit { return patience }},
	}
	profile := &adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeatureListOffsets, operation.FeaturePurge}}
	topic := Topic{Broker: &deadlocking{}, Profile: profile, Options: traffic.Options{Clients: 1, Timeout: time.Second, Contract: new(profile.Contract())}}
	return target, Job{
		Script: &script.Script{Nodes: 1, Steps: []script.Step{{Verb: operation.Purge}}},
		Create: func(context.Context) (Topic, error) { return topic, nil },
	}
}

func TestInterruptedBatchDoesNotBlameTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, interrupt)
		target, job := hangingPurge()
		refused := Job{Script: job.Script, Create: func(context.Context) (Topic, error) { return Topic{}, errors.New("refused") }}
		recordings, isolated := target.PlayBatch(ctx, &Batch{Jobs: []Job{job, refused}, Order: script.During})
		require.False(t, isolated)
		require.EqualError(t, recordings[0].Incomplete, "interrupted")
		require.EqualError(t, recordings[1].Incomplete, "refused")
	})
}

func TestHangEndsItsBatchAfterOneWait(t *testing.T) {
	for _, scripts := range []int{1, 200} {
		synctest.Test(t, func(t *testing.T) {
			var reminded atomic.Bool
			target, job := hangingPurge()
			target.Waiting = func(time.Duration, Limit, error) { reminded.Store(true) }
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
			require.WithinRange(t, time.Now(), begin.Add(patience.Duration), begin.Add(2*patience.Duration))
			require.True(t, reminded.Load())
		})
	}
}
