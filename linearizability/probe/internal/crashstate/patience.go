package crashstate

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// pollInterval is how often a wait looks at the clients and the node.
	pollInterval = 10 * time.Millisecond
	// refusalTime bounds the wait for a topic whose requests the running broker answers with a lasting error.
	refusalTime = time.Second
)

// Patience bounds the waits for a node that has been started on a crash state.
type Patience struct {
	// Recovery is the time for which requests may keep failing. Straggler replaces it once the node has
	// answered for another topic, because one topic that stays unavailable holds up all others. The caller plays
	// a state that is undecided again, alone and with its usual patience.
	Recovery, Straggler time.Duration
}

// Waits is the state that the waits of one boot share. It is safe for concurrent use.
type Waits struct {
	Patience
	answered atomic.Pointer[traffic.Traffic] // the clients of the latest wait that has succeeded
}

// Await runs f, which retries the requests of clients until its context is done. It gives up when they have kept
// failing for too long, or when exited, if that is not nil, returns an error.
func (w *Waits) Await(ctx context.Context, clients *traffic.Traffic, exited func() error, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done, ticker := make(chan error, 1), time.NewTicker(pollInterval)
	defer ticker.Stop()
	go func() { done <- adapter.Guard(func() error { return f(ctx) }) }()
	var firstFailure time.Time
	for failures := clients.Health().FailedAttempts; ; {
		select {
		case err := <-done:
			if err == nil {
				w.answered.Store(clients)
			}
			return err
		case <-ticker.C:
		}
		limit, h := w.Recovery, clients.Health()
		switch other := w.answered.Load(); {
		case other != nil && other != clients && adapter.IsReply(h.LastError):
			limit = refusalTime
		case other != nil && other != clients, adapter.IsReply(h.LastError):
			limit = w.Straggler
		}
		var cause error
		if h.FailedAttempts > failures {
			if failures = h.FailedAttempts; firstFailure.IsZero() {
				firstFailure = time.Now()
			} else if h.LastError != nil && time.Since(firstFailure) > limit {
				cause = fmt.Errorf("requests kept failing for %s; the last error: %w", limit, h.LastError)
			}
		}
		if cause == nil && exited != nil {
			cause = exited()
		}
		if cause != nil {
			cancel()
			<-done
			return cause
		}
	}
}
