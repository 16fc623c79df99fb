package traffic

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// lateCounter is a stream whose count includes a message only after a lag. CaughtUp takes as long.
type lateCounter struct {
	adapter.Broker
	lag      time.Duration
	appended []time.Time
}

func (b *lateCounter) Connect(context.Context, int) (adapter.Client, error) { return b, nil }
func (b *lateCounter) Close()                                               {}

func (b *lateCounter) CaughtUp(ctx context.Context) (bool, error) {
	return Sleep(ctx, b.lag), ctx.Err()
}

func (b *lateCounter) Do(_ context.Context, o *operation.Op) (operation.Answer, error) {
	if o.F == operation.Append {
		b.appended = append(b.appended, time.Now())
		return operation.Answer{Position: operation.At(int64(len(b.appended)))}, nil
	}
	var count uint32
	for _, at := range b.appended {
		if time.Since(at) >= b.lag {
			count++
		}
	}
	return operation.Answer{Count: &count}, nil
}

func lateTraffic(b adapter.Broker, o Options) *Traffic {
	profile := &adapter.Profile{Semantics: "nats", Features: []operation.Feature{operation.FeatureCount}}
	o.Clients, o.Timeout, o.SettleTimeout, o.Contract = 1, time.Second, 10*time.Second, new(profile.Contract())
	return New(b, profile, NewRecorder(io.Discard, strings.NewReplacer()), o)
}

// countLate appends and counts twice. The second count lags, and so is at first equal to the accepted one.
func countLate(t *testing.T, lag time.Duration, stuck *StuckCounters) (violations int, took time.Duration, err error) {
	b, begin := &lateCounter{}, time.Now()
	traffic := lateTraffic(b, Options{Stuck: stuck, Neighbours: busyUntil{}})
	s := &settling{client: traffic.clients[0]}
	require.NoError(t, s.connect(t.Context()))
	for _, b.lag = range []time.Duration{0, lag} {
		_, err = s.append(t.Context(), 1)
		require.NoError(t, err)
		b.appended[0] = time.Time{}
		s.recorder.settled()
		err = s.sendCounts(t.Context(), []operation.Op{{F: operation.Count}})
	}
	return len(traffic.violationsSoFar(t.Context())), time.Since(begin), err
}

func TestOnlyAStuckCounterIsRecordedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck, lagging := &StuckCounters{}, &StuckCounters{}
		for i, c := range []struct {
			lag        time.Duration
			stuck      *StuckCounters
			violations int
			early      bool
		}{
			{time.Hour, stuck, 1, false}, {time.Hour, stuck, 1, true}, {50 * time.Millisecond, stuck, 0, true}, {time.Hour, nil, 1, false},
			{3 * time.Second, lagging, 0, false}, {time.Hour, lagging, 1, false}, {3 * time.Second, lagging, 0, false},
		} {
			violations, took, err := countLate(t, c.lag, c.stuck)
			require.NoError(t, err, i)
			require.Equal(t, c.violations, violations, i)
			require.Equal(t, c.early, took < time.Second, "%d: %s", i, took)
		}
	})
}

func TestSettlingGetsMoreTimeAfterATimeout(t *testing.T) {
	for most, settles := range map[time.Duration]bool{0: false, 10 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			traffic := lateTraffic(&lateCounter{lag: 3 * time.Second}, Options{MaxTimeout: most})
			err := traffic.settle(ctx, func(s *settling, ctx context.Context) error { return s.awaitConsumers(ctx, s.newWait(ctx), "") })
			require.Equal(t, time.Second, traffic.options.Timeout)
			if settles {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "asking for the consumers' lag: no answer within 1s (--timeout)")
				require.True(t, traffic.Health().Unrecorded)
			}
		})
	}
}
