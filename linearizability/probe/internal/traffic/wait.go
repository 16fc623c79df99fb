package traffic

import (
	"context"
	"time"
)

const (
	// The pause between two checks of a lagging broker quadruples within these bounds. From yieldPause on, the
	// client lets another script use the broker in its place.
	minLookPause, yieldPause, maxLookPause = time.Millisecond, 64 * time.Millisecond, 500 * time.Millisecond
	// failedShare is the share of Options.SettleTimeout that a wait gets once the history has a violation.
	failedShare = 10
)

// Neighbours are the scripts that use other topics of the same broker.
type Neighbours interface {
	// Yield declares that the caller only waits for the broker, until it calls resume.
	Yield() (resume func())
	// Quiet reports whether all scripts are waiting.
	Quiet() bool
	// Replied takes the latency of each reply, which decides how many scripts may send requests.
	Replied(time.Duration)
}

// wait limits the total time that the probe waits for a lagging broker to catch up. Several
// conditions are awaited in turn, all against the same deadline.
//
// A broker that serves other scripts may only be slow, so it gets the whole limit once they are quiet.
type wait struct {
	limit     time.Duration
	deadline  time.Time
	expired   bool // the deadline passed before a condition held
	shortened bool // it has expired before its deadline

	neighbours Neighbours // nil if the script has the broker to itself
	wasQuiet   bool
}

// newWait returns a wait of Options.SettleTimeout. A broker that has failed to catch up in the same history
// would probably use up every further wait too, so it gets less.
func (t *Traffic) newWait(ctx context.Context) *wait {
	if t.overdue > 0 && !t.violated {
		t.violated = len(t.violationsSoFar(ctx)) > 0
	}
	if t.violated {
		return &wait{deadline: time.Now().Add(max(t.options.SettleTimeout/failedShare, t.options.MaxPurgeDelay))}
	}
	return t.waitOf(t.options.SettleTimeout)
}

func (t *Traffic) waitOf(limit time.Duration) *wait {
	return &wait{limit: limit, deadline: time.Now().Add(limit), neighbours: t.options.Neighbours}
}

// until evaluates a condition until it holds or the deadline has passed.
func (w *wait) until(ctx context.Context, condition func() (bool, error)) error {
	for pause := minLookPause; ; pause = min(4*pause, maxLookPause) {
		overdue := w.isOverdue()
		if ok, err := condition(); ok || err != nil {
			return err
		}
		if overdue {
			w.expired = true
			return nil
		}
		if pause == yieldPause && w.neighbours != nil {
			defer w.neighbours.Yield()()
		}
		if !w.sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (w *wait) isOverdue() bool {
	now := time.Now()
	if w.neighbours != nil && !w.wasQuiet {
		if w.wasQuiet = w.neighbours.Quiet(); now.Add(w.limit).After(w.deadline) {
			w.deadline = now.Add(w.limit)
		}
	}
	return !now.Before(w.deadline)
}

// quietFor returns the time for which the other scripts have been quiet, or 0 if there are none.
func (w *wait) quietFor() time.Duration {
	if !w.wasQuiet {
		return 0
	}
	return w.limit - time.Until(w.deadline)
}

// sleep waits for d, or until the deadline. It returns false if ctx is done.
func (w *wait) sleep(ctx context.Context, d time.Duration) bool {
	return Sleep(ctx, min(d, time.Until(w.deadline)))
}
