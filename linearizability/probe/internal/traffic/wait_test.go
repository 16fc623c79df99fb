package traffic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// busyUntil stands for other scripts that keep the broker busy until a time.
type busyUntil time.Time

func (busyUntil) Yield() func()         { return func() {} }
func (busyUntil) Replied(time.Duration) {}
func (b busyUntil) Quiet() bool         { return time.Now().After(time.Time(b)) }

func TestBrokerGetsTheWholeWaitOnceTheOtherScriptsAreQuiet(t *testing.T) {
	for catchesUp, expires := range map[time.Duration]bool{65 * time.Second: false, 75 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			traffic := &Traffic{options: Options{SettleTimeout: 10 * time.Second, Neighbours: busyUntil(begin.Add(time.Minute))}}
			w := traffic.newWait(t.Context())
			require.NoError(t, w.until(t.Context(), func() (bool, error) { return time.Since(begin) > catchesUp, nil }))
			require.Equal(t, expires, w.expired)
		})
	}
}
