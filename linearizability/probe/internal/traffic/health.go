package traffic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
)

const (
	// maxCrashes is the number of crashes of the adapter program, with no fault to explain them, that ends a probe.
	maxCrashes = 3
	// maxStartup bounds the time that a request gets for the start of its adapter program.
	maxStartup = 30 * time.Second
	// patience multiplies the timeout of a script's request if other scripts share the broker, or its call is held.
	patience = 6
)

// Health counts the clients' replies and errors so far. It shows whether a broker makes progress.
type Health struct {
	Answers int
	// FailedAttempts counts the attempts that a retry loop has given up and begun again. LastError is the
	// error of the latest, or nil if an attempt has succeeded since.
	FailedAttempts int
	LastError      error
	// Unrecorded is set if the history does not show that attempt's error, because a connection or a query of the probe failed.
	Unrecorded bool
	// LastFaultFree is the latest error of a request in a fault-free period.
	LastFaultFree error
	// Refusal is the first such error with which the broker itself answered, and that it does not document as temporary.
	Refusal error
	// Crashes counts the exits of the adapter program that no fault explains, and LastCrash describes the latest.
	Crashes   int
	LastCrash error
}

// Health may be called at any time.
func (t *Traffic) Health() Health {
	t.healthMu.Lock()
	defer t.healthMu.Unlock()
	return t.health
}

func (t *Traffic) noteAttempt(err error) {
	t.healthMu.Lock()
	defer t.healthMu.Unlock()
	if t.health.LastError = err; err != nil {
		t.health.FailedAttempts++
	}
	t.health.Unrecorded, t.requestFailed = err != nil && !t.requestFailed, false
}

// noteResult updates the Health after a request. An adapter program may exit when it loses its broker,
// and a connection can notice a fault long after its end. After the first fault, an exit therefore
// counts only if the same process has had an answer in the current fault-free period.
func (c *client) noteResult(err error) {
	faults, faultFree := c.recorder.Faults()
	c.healthMu.Lock()
	defer c.healthMu.Unlock()
	c.requestFailed = c.requestFailed || err != nil
	if err != nil && faultFree {
		if c.health.LastFaultFree = err; c.health.Refusal == nil && adapter.IsReply(err) {
			c.health.Refusal = err
		}
	}
	switch h := &c.health; {
	case errors.Is(err, adapter.ErrLimit) && faults == 0:
		c.Stop(fmt.Errorf("a request met %w, which is no violation: %w", adapter.ErrLimit, err))
	case err == nil:
		h.Answers++
		if faultFree {
			c.healthyAfter = faults
		}
	case errors.Is(err, adapter.ErrCrashed) && c.healthyAfter == faults:
		if h.Crashes, h.LastCrash = h.Crashes+1, err; h.Crashes == maxCrashes {
			c.Stop(fmt.Errorf("the adapter keeps crashing with no fault active: %w", err))
		}
	}
}

// noteLatency reports the duration of a request to the batch's limit on its load, and to Options.Replied.
func (t *Traffic) noteLatency(latency time.Duration, err error) {
	replied := err == nil || adapter.IsReply(err)
	if t.options.Neighbours != nil && replied {
		t.options.Neighbours.Replied(latency)
	}
	if t.options.Replied != nil && (replied || IsTimeout(err)) {
		if _, faultFree := t.recorder.Faults(); faultFree {
			t.options.Replied(latency)
		}
	}
}

// IsTimeout reports whether a request got no reply in time.
func IsTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// Stop makes err the result of Err, unless there is one already.
func (t *Traffic) Stop(err error) { t.fatal.CompareAndSwap(nil, &err) }

// Guard calls f, and stops the traffic if f panics.
func (t *Traffic) Guard(f func()) {
	if err := adapter.Guard(func() error { f(); return nil }); err != nil {
		t.Stop(err)
	}
}

// limit returns the context of one request. It ends after Options.Timeout, which does not include the
// start of an adapter program. The programs of all clients may be starting, and competing for the CPU.
func (c *client) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := c.options.Timeout
	if c.patient {
		timeout *= patience
	}
	if s, ok := c.conn.(adapter.Starting); ok {
		timeout += min(s.Startup()*time.Duration(1+len(c.clients)), maxStartup)
	}
	return adapter.WithTimeout(ctx, timeout)
}

// describe adds the kind of request to its error, and the limit to a timeout.
func (c *client) describe(f string, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: no answer within %s (--timeout): %w", f, c.options.Timeout, err)
	}
	return fmt.Errorf("%s: %w", f, err)
}
