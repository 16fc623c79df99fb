package kafkacase

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyPromptRepliesEndAStall(t *testing.T) {
	// lasts returns for how long replies with a latency are repeated, up to an hour.
	lasts := func(latency time.Duration) time.Duration {
		stall, begin := FetchStall(4*time.Second), time.Now()
		for again := true; again && time.Since(begin) < time.Hour; {
			sent := time.Now()
			time.Sleep(latency)
			again = stall.Again(sent)
		}
		return time.Since(begin).Truncate(time.Second)
	}
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, time.Second, lasts(0))
		require.Equal(t, 5*time.Second, lasts(500*time.Millisecond))
		require.Equal(t, time.Hour, lasts(time.Second))
	})
}
