package traffic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLagIsStuckOnlyIfItHasNeverEndedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 10 * time.Second
		waited := func(stuck *StuckCounters, lag time.Duration) time.Duration {
			begin := time.Now()
			w := &wait{limit: limit, deadline: begin.Add(limit), wasQuiet: true}
			require.NoError(t, stuck.awaitLag(t.Context(), w, time.Second, func() (bool, error) { return time.Since(begin) >= lag, nil }))
			require.Equal(t, lag > limit, w.expired)
			return time.Since(begin)
		}
		var stuck, slow StuckCounters
		require.Equal(t, limit, waited(&stuck, time.Hour))
		require.Less(t, waited(&stuck, time.Hour), 2*time.Second)

		waited(&slow, limit/2)
		for range 2 {
			require.Equal(t, limit, waited(&slow, time.Hour))
			require.Equal(t, limit, waited(nil, time.Hour))
		}
	})
}
