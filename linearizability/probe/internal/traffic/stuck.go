package traffic

import (
	"context"
	"sync"
	"time"

	"purgelab/model/broker"
)

// stuckShare is the share of Options.SettleTimeout for which a script keeps its batch waiting for a stuck counter.
const stuckShare = 20

// stuckAfter returns that time. A counter may also become right when a message expires.
func (t *Traffic) stuckAfter() time.Duration {
	return t.options.SettleTimeout/stuckShare + 2*t.profile.MaxAge
}

// StuckCounters holds what the batches of a search have learnt about wrong counters. A class of violation is stuck if it
// has outlasted a whole wait, and has never ended late. The first script that shows a class always gets the whole
// wait, because a replay may not show it again.
//
// It is safe for concurrent use. A nil pointer learns nothing.
type StuckCounters struct{ classes sync.Map }

func (s *StuckCounters) has(class broker.Class) bool {
	if s == nil {
		return false
	}
	stuck, _ := s.classes.Load(class)
	return stuck == true
}

func (s *StuckCounters) outlasted(class broker.Class) {
	if s != nil {
		s.classes.LoadOrStore(class, true)
	}
}

func (s *StuckCounters) endedLate(class broker.Class) {
	if s != nil {
		s.classes.Store(class, false)
	}
}

// awaitLag waits until the broker reports that its consumers have caught up. That report is a counter too, so once it
// has been stuck, the wait ends when the other scripts have been quiet for the given time.
func (s *StuckCounters) awaitLag(ctx context.Context, w *wait, patience time.Duration, caughtUp func() (bool, error)) error {
	const lag broker.Class = "reported lag"
	holdsUp := false
	err := w.until(ctx, func() (bool, error) {
		ok, err := caughtUp()
		if ok && holdsUp {
			s.endedLate(lag)
		}
		holdsUp = w.quietFor() > patience
		if !ok && holdsUp && s.has(lag) {
			w.expired, w.shortened = true, true // the reads that follow must be those of a replay, which waits in full
			return true, err
		}
		return ok, err
	})
	if w.expired && holdsUp {
		s.outlasted(lag)
	}
	return err
}
