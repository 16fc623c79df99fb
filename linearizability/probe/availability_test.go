package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play/live"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// probeChangedMock probes a correct log whose requests pass through change.
func probeChangedMock(
	t *testing.T, change func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error), options ...func(*Options),
) *Result {
	profile := logProfile("continue", "short-polls")
	profile.Version = "mock"
	log := &livingLog{mockLog: mockLog{mock: mock{Profile: profile}}}
	b := &mockBroker{profile: profile, do: func(connection int, o *operation.Op) (operation.Answer, error) {
		return change(o, func() (operation.Answer, error) { return log.do(connection, o) })
	}}
	o := Defaults("exec")
	o.Command, o.Out, o.Clients, o.ShrinkTimeout = []string{"true"}, t.TempDir(), 1, 0
	o.Duration, o.Rate, o.SettleInterval = 400*time.Millisecond, 400, 100*time.Millisecond
	for _, set := range options {
		set(&o)
	}
	c, err := config.New(o)
	require.NoError(t, err)
	c.Command, c.Adapter.Open = nil, func(adapter.Config) (adapter.Broker, error) { return b, nil }
	r, err := runAttempts(t.Context(), c)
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
		{adapter.Reply(errors.New("broken")), verdict.Fail, "valid request keeps failing"},
		{context.DeadlineExceeded, verdict.Undecided, "although the broker still served others"},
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

func TestBrokerThatStopsAppendingBeforeTheWorkloadFails(t *testing.T) {
	t.Parallel()
	appends := 0
	r := probeChangedMock(t, func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error) {
		if o.F == operation.Append {
			appends++
			if appends > 2 {
				return operation.Answer{}, adapter.Reply(errors.New("broken"))
			}
		}
		return answer()
	}, func(o *Options) { o.SettleTimeout = 100 * time.Millisecond })
	require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
	require.Contains(t, r.Warnings, "could not purge and read the new topic: requests kept failing for 100ms (--settle-timeout); the last error: append: broken")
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

// refusingAdapter is the SQLite adapter, which answers a kind of request with an error once a condition holds.
func refusingAdapter(t *testing.T, f, condition string) Options {
	return exampleAdapter(t, `    if f == "append":`, fmt.Sprintf(`    if f == %q and %s:
        raise sqlite3.OperationalError("broken")
    if f == "append":`, f, condition))
}

func TestAdapterOfBrokerThatStopsWorkingFails(t *testing.T) {
	for f, condition := range map[string]string{"append": "end > 20", "delete-records": "start > 10"} {
		t.Run(f, func(t *testing.T) {
			if f != "append" {
				suite.Integration(t)
			}
			o := refusingAdapter(t, f, condition)
			o.Clients, o.Duration, o.SettleTimeout = 1, 200*time.Millisecond, 200*time.Millisecond
			begin := time.Now()
			r := mustRun(t, o)
			require.Equal(t, verdict.Fail, r.Verdict, r.Reason)
			require.Contains(t, r.Reason, "valid request keeps failing")
			require.Less(t, time.Since(begin), live.StartTimeout, "the probe waited for a recovery, although there was no fault")
		})
	}
}

func TestReplayRepeatsRequestWithErrorReply(t *testing.T) {
	const steps = "append m1 m2\ndelete-records at=m2\nappend m3\ndelete-records at=m3\n"
	for _, c := range []struct {
		name, f, later string
		errors         int
		want           verdict.Verdict
	}{
		{"purge", operation.DeleteRecords, "", 100, verdict.Fail},
		{"purge before a fault", operation.DeleteRecords, "command\n", 100, verdict.Fail},
		{"append", operation.Append, "", 100, verdict.Fail},
		{"passing error", operation.DeleteRecords, "", 2, verdict.Undecided},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			file, sent := filepath.Join(t.TempDir(), "script.txt"), 0
			require.NoError(t, os.WriteFile(file, []byte("purgelab script 1\n"+steps+c.later), 0o644))
			r := probeChangedMock(t, func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error) {
				if o.F == c.f {
					sent++
					if sent > 1 && sent <= 1+c.errors {
						return operation.Answer{}, adapter.Reply(errors.New("broken"))
					}
				}
				return answer()
			}, func(o *Options) { o.Replay, o.FaultCommand, o.SettleTimeout = file, "true", 100*time.Millisecond })
			require.Equal(t, c.want, r.Verdict, r.Reason)
			require.Contains(t, r.Reason, "broken")
		})
	}
}

func TestIncompleteAttemptIsRepeated(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lost, attempts int // the first appends get no answer
		want           verdict.Verdict
	}{{3, 5, verdict.Pass}, {1000, 10, verdict.Undecided}} {
		file, sent := filepath.Join(t.TempDir(), "script.txt"), 0
		require.NoError(t, os.WriteFile(file, []byte("purgelab script 1\nattempts 2\nappend first\n"), 0o644))
		o := Defaults("exec")
		o.Command, o.Out, o.Replay = []string{"true"}, t.TempDir(), file
		probe, err := config.New(o)
		require.NoError(t, err)
		probe.Command, probe.Adapter.Open = nil, func(adapter.Config) (adapter.Broker, error) {
			profile := logProfile("continue")
			do := newMockState(mock{Profile: profile})
			return &mockBroker{profile: profile, do: func(connection int, o *operation.Op) (operation.Answer, error) {
				if slices.Contains(o.Ask.Payloads, "first") {
					sent++
					if sent <= c.lost {
						return operation.Answer{}, context.DeadlineExceeded
					}
				}
				return do(connection, o)
			}}, nil
		}
		r, err := runAttempts(t.Context(), probe)
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict, r.Reason)
		require.Equal(t, c.attempts, r.Attempts)
	}
}
