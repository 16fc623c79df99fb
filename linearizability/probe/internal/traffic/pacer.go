package traffic

import (
	"context"
	"sync"
	"time"
)

// burstsPerSecond is how often the clients get a new quota of requests.
const burstsPerSecond = 10

// pacer limits the rate of requests. It releases them in bursts, because evenly spaced
// requests would rarely overlap.
type pacer struct {
	quota  int // requests per burst; 0 means no limit
	period time.Duration

	mu    *sync.Mutex
	begin time.Time // of the current burst
	used  int
}

func newPacer(rate int) pacer {
	if rate == 0 {
		return pacer{}
	}
	quota := max(rate/burstsPerSecond, 1)
	return pacer{quota: quota, period: time.Second * time.Duration(quota) / time.Duration(rate), mu: new(sync.Mutex)}
}

// wait blocks until the next request may start. It returns false if ctx is done.
func (p *pacer) wait(ctx context.Context) bool {
	if p.quota == 0 {
		return ctx.Err() == nil
	}
	p.mu.Lock()
	now, next := time.Now(), p.begin.Add(p.period)
	if now.After(next) {
		p.begin, p.used = now, 0
	} else if p.used == p.quota {
		p.begin, p.used = next, 0
	}
	p.used++
	delay := p.begin.Sub(now)
	p.mu.Unlock()
	return Sleep(ctx, delay)
}

// Sleep waits for d, and returns false if ctx is done.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
