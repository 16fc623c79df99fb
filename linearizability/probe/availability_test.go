package probe

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/target"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// probeChangedMock probes a correct log whose requests pass through change.
func probeChangedMock(t *testing.T, change func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error)) *Result {
	profile := logProfile("continue", "short-polls")
	profile.Version = "mock"
	log := &livingLog{mockLog: mockLog{mock: mock{Profile: profile}}}
	b := &mockBroker{profile: profile, do: func(connection int, o *operation.Op) (operation.Answer, error) {
		return change(o, func() (operation.Answer, error) { return log.do(connection, o) })
	}}
	o := Defaults("exec")
	o.Command, o.Out, o.Clients, o.ShrinkTimeout = []string{"true"}, t.TempDir(), 1, 0
	o.Duration, o.Rate, o.SettleInterval = 400*time.Millisecond, 400, 100*time.Millisecond
	p, err := newProbe(o)
	require.NoError(t, err)
	p.Command, p.target.Open = nil, func(target.Config) (target.Broker, error) { return b, nil }
	r, err := p.run(t.Context())
	require.NoError(t, err)
	return r
}

func TestBrokerThatStopsPurgingDoesNotPass(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		failure error
		want    verdict.Verdict
		reason  string
	}{
		{target.Reply(errors.New("broken")), verdict.Fail, "valid request keeps failing"},
		{context.DeadlineExceeded, verdict.Undecided, "may have stopped working"},
	} {
		removals := 0
		r := probeChangedMock(t, func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error) {
			if !o.Removes() {
				return answer()
			}
			if removals >= 2 {
				return operation.Answer{}, c.failure
			}
			a, err := answer()
			if a.Position != nil {
				removals++
			}
			return a, err
		})
		require.Equal(t, c.want, r.Verdict, r.Reason)
		require.Contains(t, r.Reason, c.reason)
	}
}

func TestBrokerWithShortPollsPasses(t *testing.T) {
	t.Parallel()
	r := probeChangedMock(t, func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error) {
		if asked := o.Ask.Max; o.F == operation.Poll && o.Ask.Strategy != op.Last {
			o.Ask.Max = new(min(*asked, 2))
			defer func() { o.Ask.Max = asked }()
		}
		return answer()
	})
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}
