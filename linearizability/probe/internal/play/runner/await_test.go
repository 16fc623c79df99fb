package runner

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

func TestWatchdog(t *testing.T) {
	lost, refused := errors.New("connection lost"), adapter.Reply(errors.New("refused"))
	for _, c := range []struct {
		name string
		// health is the state after a number of seconds.
		health    func(n int) traffic.Health
		faultFree bool
		want      string
	}{
		{"slow", func(n int) traffic.Health { return traffic.Health{Answers: n / 30} }, true, ""},
		{"slow with a few errors", func(n int) traffic.Health {
			return traffic.Health{Answers: n, FailedAttempts: n / 250, LastError: lost}
		}, true, ""},
		{"silent", func(n int) traffic.Health { return traffic.Health{Answers: min(n, 100)} }, true, "2m21s: no request succeeded for 40s (patience)"},
		{"failing", func(n int) traffic.Health { return traffic.Health{Answers: n, FailedAttempts: n, LastError: lost} }, true, "42s: requests kept failing for 40s (patience)"},
		{"failing outside the history", func(n int) traffic.Health {
			return traffic.Health{Answers: n, FailedAttempts: n, LastError: lost, Unrecorded: true}
		}, true, "42s: a connection or a query that the history does not record kept failing for 40s (patience)"},
		{"refusing", func(n int) traffic.Health { return traffic.Health{Answers: n, FailedAttempts: n, LastError: refused} }, true, "12s: requests kept failing for 10s (refusals)"},
		{"recovering", func(n int) traffic.Health { return traffic.Health{Answers: n, FailedAttempts: n, LastError: refused} }, false, "42s: requests kept failing for 40s (patience)"},
	} {
		var begin time.Time
		w := watchdog{patience: Limit{40 * time.Second, "patience"}, refusals: Limit{10 * time.Second, "refusals"}, answered: begin}
		got := ""
		for n := 1; n < 1000 && got == ""; n++ {
			elapsed := time.Duration(n) * time.Second
			if reason := w.expired(begin.Add(elapsed), c.health(n), c.faultFree); reason != "" {
				got = elapsed.String() + ": " + reason
			}
		}
		require.Equal(t, c.want, got, c.name)
	}
}

func TestBatchGivesUpOnRefusalsButNotOnASlowStart(t *testing.T) {
	var begin time.Time
	w := watchdog{patience: Limit{90 * time.Second, "patience"}, refusals: Limit{10 * time.Second, "refusals"}, inBatch: true, answered: begin}
	for n := 1; n <= 41; n++ {
		h := traffic.Health{FailedAttempts: n, LastError: errors.New("connection refused")}
		if n >= 30 {
			h.LastError = adapter.Reply(errors.New("no such topic"))
		}
		require.Equal(t, n == 41, w.expired(begin.Add(time.Duration(n)*time.Second), h, false) != "", n)
	}
}
