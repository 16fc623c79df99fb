package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/excerpt"
)

const (
	// minFailedAttempts is how often the probe's own requests fail, at least, before it gives up on a
	// broker that answers some of them.
	minFailedAttempts = 5
	// reminderInterval is the time between two lines about a broker for which the probe waits.
	reminderInterval = 10 * time.Second
)

const silence = "no request succeeded for "

// errSilent marks the error for a broker that answers nothing after a fault.
var errSilent = errors.New("the broker stayed down")

// timeLimit is a limit on a wait. Its origin tells the user where it comes from.
type timeLimit struct {
	time.Duration
	origin string
}

func (l timeLimit) String() string {
	return fmt.Sprintf("%s (%s)", l.Round(100*time.Millisecond), l.origin)
}

var startLimit = timeLimit{StartTimeout, "the limit for a broker to start"}

// watchdog decides when to give up on a broker. Time alone is no reason, because reading everything back
// from a slow broker takes long.
type watchdog struct {
	// patience bounds the time without an answer, and the time for which attempts may keep failing.
	// refusals replaces it while the broker itself refuses a request with no fault active.
	patience, refusals timeLimit
	// inBatch makes refusals apply during a recovery too, because other scripts are waiting. A script that ends
	// that way is played again, at last alone.
	inBatch bool

	seen                   traffic.Health
	failures               int
	answered, firstFailure time.Time
}

// expired takes the clients' current health, and returns the reason to give up, or "".
func (w *watchdog) expired(now time.Time, h traffic.Health, faultFree bool) string {
	if h.Answers > w.seen.Answers {
		w.answered = now
	}
	failed := h.FailedAttempts - w.seen.FailedAttempts
	beginsRefusing := w.inBatch && !faultFree && adapter.IsReply(h.LastError) && !adapter.IsReply(w.seen.LastError)
	if w.seen, w.failures = h, w.failures+failed; w.failures == failed || beginsRefusing {
		w.firstFailure = now
	}
	switch limit := w.limit(faultFree); {
	case now.Sub(w.answered) > w.patience.Duration:
		return fmt.Sprint(silence, w.patience)
	case failed > 0 && w.failures >= minFailedAttempts && now.Sub(w.firstFailure) > limit.Duration:
		return fmt.Sprintf("requests kept failing for %s", limit)
	}
	return ""
}

// limit returns the time for which attempts may keep failing with the last error.
func (w *watchdog) limit(faultFree bool) timeLimit {
	if (faultFree || w.inBatch) && adapter.IsReply(w.seen.LastError) {
		return w.refusals
	}
	return w.patience
}

// await runs f, which retries until its context is done, and returns its error. It cancels f when the
// watchdog expires or a node of the broker exits.
func (d *driver) await(ctx context.Context, f func(context.Context) error) error {
	if d.member != nil {
		return d.member.Await(ctx, func(ctx context.Context) error { return d.watch(ctx, f) })
	}
	return d.watch(ctx, f)
}

func (d *driver) watch(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- adapter.Guard(func() error { return f(ctx) }) }()
	w := watchdog{
		patience: d.patience, refusals: timeLimit{d.SettleTimeout, "--settle-timeout"}, inBatch: d.member != nil,
		seen: d.clients.Health(), answered: time.Now(),
	}
	for remind := d.reminder(); ; {
		select {
		case err := <-done:
			if fatal := d.clients.Err(); err != nil && fatal != nil {
				return fatal
			}
			return err
		case <-time.After(progressInterval):
		}
		if err := d.exited(); err != nil {
			cancel()
			<-done
			d.recorder.Fault(fault.Exit, err.Error())
			return err
		}
		_, faultFree := d.recorder.Faults()
		if reason := w.expired(time.Now(), d.clients.Health(), faultFree); reason != "" {
			cancel()
			if err := <-done; err != nil {
				if d.nodes != nil && !faultFree && strings.HasPrefix(reason, silence) && !errors.Is(err, adapter.ErrReply) {
					return fmt.Errorf("%w: %s; the last error: %w", errSilent, reason, err)
				}
				return fmt.Errorf("%s; the last error: %w", reason, err)
			}
			return nil
		}
		remind(w.limit(faultFree), w.seen.LastError)
	}
}

// reminder returns a function to call with the last error, or nil, while waiting for the broker. That
// function prints it, and the time waited so far, once in each reminderInterval.
func (o *Output) reminder() func(limit timeLimit, lastError error) {
	begin := time.Now()
	last := begin
	return func(limit timeLimit, lastError error) {
		if time.Since(last) < reminderInterval {
			return
		}
		last = time.Now()
		if waited := last.Sub(begin).Round(time.Second); lastError == nil {
			o.Say("waiting for the broker: %s so far, without an error", waited)
		} else {
			o.Say("waiting for the broker: %s of at most %s; the last error: %s", waited, limit, excerpt.Message(o.Redact(lastError)))
		}
	}
}
