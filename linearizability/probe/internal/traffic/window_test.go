package traffic

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const testTimeout = 5 * time.Second

// load plays 200 scripts of ten requests through a window. The broker serves a number of requests at a time.
func load(workers int, service func(script int) time.Duration) (peak int, slowest, took time.Duration) {
	w := NewWindow(Bounds{Least: 2, First: 4, Most: 48, Slow: testTimeout / 10, Slowest: testTimeout / 2, Pace: testTimeout / 200, Stall: testTimeout})
	serving, begin := make(chan struct{}, workers), time.Now()
	var scripts sync.WaitGroup
	for i := range 200 {
		scripts.Go(func() {
			w.Acquire()
			defer w.Release()
			for range 10 {
				sent := time.Now()
				serving <- struct{}{}
				time.Sleep(service(i))
				<-serving
				w.Replied(time.Since(sent))
				w.update(func(time.Time) {
					if peak, slowest = max(peak, w.held), max(slowest, time.Since(sent)); i == 199 {
						took = time.Since(begin)
					}
				})
			}
		})
		synctest.Wait()
	}
	scripts.Wait()
	return peak, slowest, took
}

func TestWindowOpensForABrokerThatKeepsUp(t *testing.T) {
	for _, latency := range []time.Duration{time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			peak, _, _ := load(100, func(int) time.Duration { return latency })
			require.GreaterOrEqual(t, peak, 40, latency)
		})
	}
}

func TestWindowKeepsASlowBrokerWithinTheTimeout(t *testing.T) {
	for _, service := range []time.Duration{150 * time.Millisecond, 400 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			_, slowest, _ := load(1, func(int) time.Duration { return service })
			require.LessOrEqual(t, slowest, testTimeout, service)
		})
	}
}

func TestStuckHoldersDoNotKeepOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, took := load(100, func(script int) time.Duration {
			if script < 4 {
				return time.Hour
			}
			return time.Millisecond
		})
		require.Less(t, took, 2*testTimeout)
	})
}
