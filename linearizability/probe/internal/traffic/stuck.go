package traffic

import (
	"errors"
	"sync"

	"purgelab/linearizability/judge"
)

// ErrDeferred ends a script that has left its batch. It must be played again without Options.Stuck.
var ErrDeferred = errors.New("the script left its batch, which it would have kept waiting for a wrong counter")

// deferShare is the share of Options.SettleTimeout for which a script may keep its batch waiting for a stuck counter.
const deferShare = 40

// StuckCounters holds what the batches of a search have learnt about wrong counters. A class of violation is stuck if it
// has outlasted a whole wait, and has never ended late. The first script that shows a class always gets the whole
// wait, because a replay may not show it again.
//
// It is safe for concurrent use. A nil pointer learns nothing.
type StuckCounters struct{ classes sync.Map }

func (s *StuckCounters) has(class judge.Class) bool {
	if s == nil {
		return false
	}
	stuck, _ := s.classes.Load(class)
	return stuck == true
}

func (s *StuckCounters) outlasted(class judge.Class) {
	if s != nil {
		s.classes.LoadOrStore(class, true)
	}
}

func (s *StuckCounters) endedLate(class judge.Class) {
	if s != nil {
		s.classes.Store(class, false)
	}
}
