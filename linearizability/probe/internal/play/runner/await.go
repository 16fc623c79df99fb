package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/traffic"
)

const (
	// minFailedAttempts is how often the probe's own requests fail, at least, before it gives up on a
	// broker that answers some of them.
	minFailedAttempts = 5
	// pollInterval is the shortest time between two looks at the clients and the nodes.
	pollInterval = 20 * time.Millisecond
)

const silence = "no request succeeded for "

// ErrSilent marks the error for nodes that are running, but answer nothing.
var ErrSilent = errors.New("the broker stopped answering")

// Limit bounds a wait. Origin names the flag or the rule that sets it, for error messages.
type Limit struct {
	time.Duration
	Origin string
}

func (l Limit) String() string {
	return fmt.Sprintf("%s (%s)", l.Round(100*time.Millisecond), l.Origin)
}

// Patience bounds the waits for a broker.
type Patience struct {
	// Start applies until the broker serves a topic. Recovery is called then, and returns the limit from there on.
	Start    Limit
	Recovery func() Limit
	// Refusals applies while the broker itself refuses a request.
	Refusals Limit
	// Straggler, if not zero, is a shorter limit for a topic that keeps failing while the broker serves others of its
	// batch. All scripts of the batch wait for that topic.
	Straggler Limit
}

// watchdog decides when to give up on a broker. Time alone is no reason, because reading everything back
// from a slow broker takes long.
type watchdog struct {
	// patience bounds the time without an answer, and the time for which attempts may keep failing.
	// refusals replaces it while the broker itself refuses a request with no fault active.
	patience, refusals Limit
	// inBatch applies the shorter limit refusals during a recovery too, because other scripts are waiting. A script
	// that exceeds it is played again, and finally on a broker of its own.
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
		if h.Unrecorded {
			return fmt.Sprintf("a connection or a query that the history does not record kept failing for %s", limit)
		}
		return fmt.Sprintf("requests kept failing for %s", limit)
	}
	return ""
}

// limit returns the time for which attempts may keep failing with the last error.
func (w *watchdog) limit(faultFree bool) Limit {
	if (faultFree || w.inBatch) && adapter.IsReply(w.seen.LastError) {
		return w.refusals
	}
	return w.patience
}

// Await runs f, which retries until its context is done, and returns its error. It cancels f when the
// watchdog expires or a node of the broker exits.
func (s *Session) Await(ctx context.Context, f func(context.Context) error) error {
	if s.member != nil {
		return s.member.await(ctx, func(ctx context.Context) error { return s.watch(ctx, f) })
	}
	return s.watch(ctx, f)
}

func (s *Session) watch(parent context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	t, begin, done := s.target, time.Now(), make(chan error, 1)
	w := watchdog{patience: s.patience, refusals: t.Refusals, inBatch: s.member != nil, seen: s.Clients.Health(), answered: begin}
	go func() { done <- adapter.Guard(func() error { return f(ctx) }) }()
	for {
		select {
		case err := <-done:
			if fatal := s.Clients.Err(); err != nil && fatal != nil {
				return fatal
			}
			return err
		case <-time.After(max(pollInterval, traffic.RetryPause(time.Since(begin)))):
		}
		if err := s.exited(); err != nil {
			cancel()
			<-done
			s.Recorder.Fault(fault.Exit, err.Error())
			return err
		}
		straggles := w.failures >= minFailedAttempts && s.isStraggler(w.firstFailure)
		if straggles {
			w.patience = t.Straggler
		}
		faults, faultFree := s.Recorder.Faults()
		faultFree = faultFree || faults == 0 // the first read of a new topic
		if reason := w.expired(time.Now(), s.Clients.Health(), faultFree); reason != "" {
			cancel()
			switch err := <-done; {
			case err == nil:
				return nil
			case t.Nemesis.Cluster != nil && !straggles && strings.HasPrefix(reason, silence) && !errors.Is(err, adapter.ErrReply):
				return fmt.Errorf("%w: %s; the last error: %w", ErrSilent, reason, err)
			case faults > 0 && (!faultFree || w.answered.Equal(begin)) && s.refusesOnlyThisTopic(parent):
				return topicNotServed(reason, err)
			case s.member == nil:
				return unservedError{fmt.Errorf("%s; the last error: %w", reason, err)}
			default:
				return fmt.Errorf("%s; the last error: %w", reason, err)
			}
		}
		if t.Waiting != nil {
			t.Waiting(time.Since(begin), w.limit(faultFree), w.seen.LastError)
		}
	}
}

// unservedError makes an error match traffic.ErrUnserved, and leaves its text as it is.
type unservedError struct{ error }

func (e unservedError) Unwrap() []error { return []error{e.error, traffic.ErrUnserved} }

// isStraggler reports whether the broker has answered for another topic of the batch since this topic's requests
// began to fail. Patience.Straggler then applies.
func (s *Session) isStraggler(since time.Time) bool {
	if s.member == nil || s.target.Straggler.Duration == 0 {
		return false
	}
	answered := s.member.batch.answered.Load()
	return answered != nil && answered.After(since)
}
