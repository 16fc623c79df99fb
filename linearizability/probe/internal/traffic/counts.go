package traffic

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/linearize"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// previewTimeout bounds the check of a history that is still being recorded.
const previewTimeout = 2 * time.Second

// counted is the checker's verdict on some counts.
type counted struct {
	countedState
	line int // of the first count
	// wrong holds the classes of their violations.
	wrong []broker.Class
}

// countedState holds counts with what decides whether they are right.
type countedState struct {
	replies        []operation.Op
	writes, stored int
	bounds         [2]int64
}

// awaitCounts sends counts in a settled period, and fills in their replies. A broker may update its counters in the
// background, so awaitCounts repeats them until the checker accepts the replies or Options.SettleTimeout
// has passed. The history gets only the last replies. stuck, if not nil, may shorten the wait.
//
// If the history has grown too long to check it each time, awaitCounts waits twice as long as the counters have
// ever lagged.
func (c *client) awaitCounts(ctx context.Context, counts []operation.Op, stuck *StuckCounters) error {
	requests := slices.Clone(counts)
	send := func() (err error) {
		copy(counts, requests)
		for i := 0; i < len(counts) && err == nil; i++ {
			err = c.do(ctx, &counts[i])
		}
		return err
	}
	if !c.previewsHistory() {
		Sleep(ctx, 2*c.countDelay)
		return send()
	}
	var wrong []broker.Class
	begin, w, kept, holdsUp := time.Now(), c.newWait(ctx), false, false
	err := w.until(ctx, func() (_ bool, err error) {
		delay, before := time.Since(begin), wrong
		c.recorder.draft(func() bool {
			if err = send(); err == nil {
				wrong = c.checkCounts(ctx, counts)
			}
			kept = err != nil || wrong == nil
			return kept
		})
		if kept && delay >= minLookPause {
			c.countDelay = max(c.countDelay, delay)
		}
		for _, class := range before {
			if holdsUp && !slices.Contains(wrong, class) {
				stuck.endedLate(class)
			}
		}
		holdsUp = w.quietFor() > c.stuckAfter()
		if holdsUp && !kept && !c.violated && !slices.ContainsFunc(wrong, func(class broker.Class) bool { return !stuck.has(class) }) {
			c.violated = true
			return true, nil
		}
		return kept || c.violated && delay > c.options.SettleTimeout/failedShare, err
	})
	if err != nil || kept {
		return err
	}
	if !c.violated {
		c.overdue++
		for _, class := range wrong {
			stuck.outlasted(class)
		}
	}
	return send()
}

// previewsHistory reports whether the history can be checked while it is being recorded.
func (t *Traffic) previewsHistory() bool {
	return t.options.Contract != nil && t.recorder.recorded() != nil
}

// checkCounts returns the classes of the violations in the counts with which the history ends. The same replies in the
// same state have the same verdict, unless time alone or a write of unknown outcome can change the right ones.
func (c *client) checkCounts(ctx context.Context, counts []operation.Op) (wrong []broker.Class) {
	state := countedState{writes: c.recorder.writeCount(), stored: len(c.stored), bounds: c.generator.bounds()}
	for _, o := range counts {
		state.replies = append(state.replies, operation.Op{Ask: o.Ask, Answer: o.Answer})
	}
	constant := !c.profile.Expires() && c.profile.AckWait == 0 && c.recorder.Counts().Unknown == 0
	// A rejection holds only within one wait, because the history has that violation afterwards.
	if last := &c.counted; constant && reflect.DeepEqual(state, last.countedState) && (last.wrong == nil || last.line == counts[0].Line) {
		return last.wrong
	}
	for _, v := range c.violationsSoFar(ctx) {
		if v.Shown[len(v.Shown)-1].Line >= counts[0].Line {
			wrong = append(wrong, v.Class)
		} else {
			c.violated = true
		}
	}
	c.counted = counted{state, counts[0].Line, wrong}
	return wrong
}

// violationsSoFar checks the history up to now. It returns nil if it cannot tell quickly, and before the first
// append, when nothing can lag.
func (t *Traffic) violationsSoFar(ctx context.Context) (violations []check.Violation) {
	text := t.recorder.recorded()
	if t.options.Contract == nil || text == nil {
		return nil
	}
	h, err := contract.LoadStream("history", bytes.NewReader(text))
	if err != nil || !slices.ContainsFunc(h.Foreign, func(o operation.Op) bool { return o.F == operation.Append }) {
		return nil // the final check reports it
	}
	report, err := t.options.Contract.Judge(ctx, h, contract.Options{Timeout: previewTimeout, Checker: linearize.Fast})
	if err != nil {
		return nil
	}
	for _, partition := range report.Partitions {
		violations = append(violations, partition.Violations...)
	}
	return violations
}

// sendCounts sends those of the counts that the broker supports, and waits for their replies to become right.
func (s *settling) sendCounts(ctx context.Context, counts []operation.Op) error {
	if counts = slices.DeleteFunc(counts, func(o operation.Op) bool { return !s.supports(o) }); len(counts) == 0 {
		return nil
	}
	return s.awaitCounts(ctx, counts, s.options.Stuck)
}

func (s *settling) supports(o operation.Op) bool {
	return !slices.ContainsFunc(o.Needs(), func(f operation.Feature) bool { return !s.profile.Has(f) })
}
