package traffic

import (
	"bytes"
	"context"
	"slices"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/decide"
	"purgelab/model/operation"
)

// previewTimeout bounds the check of a history that is still being recorded.
const previewTimeout = 2 * time.Second

// awaitCounts calls send, which asks for counters in a settled period. A broker may update those in the
// background, so awaitCounts repeats the call until the checker accepts the replies or Options.SettleTimeout
// has passed. The history gets only the last replies.
//
// If the history has grown too long to check it each time, awaitCounts waits twice as long as the counters have
// ever lagged.
func (t *Traffic) awaitCounts(ctx context.Context, send func() error) error {
	if t.options.Contract == nil || t.recorder.recorded() == nil {
		Sleep(ctx, 2*t.countDelay)
		return send()
	}
	begin, kept := time.Now(), false
	err := t.newWait(ctx).until(ctx, func() (_ bool, err error) {
		delay, first := time.Since(begin), t.recorder.lineCount()+1
		t.recorder.draft(func() bool {
			err = send()
			kept = err != nil || t.acceptsFrom(ctx, first)
			return kept
		})
		if kept && delay >= minLookPause {
			t.countDelay = max(t.countDelay, delay)
		}
		return kept || t.violated && delay > t.options.SettleTimeout/failedShare, err
	})
	if err != nil || kept {
		return err
	}
	if !t.violated {
		t.overdue++
	}
	return send()
}

// acceptsFrom reports whether the checker finds no violation in the replies from a line of the history on.
func (t *Traffic) acceptsFrom(ctx context.Context, line int) bool {
	accepted := true
	for _, v := range t.violationsSoFar(ctx) {
		if v.Shown[len(v.Shown)-1].Line >= line {
			accepted = false
		} else {
			t.violated = true
		}
	}
	return accepted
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
	report, err := t.options.Contract.Judge(ctx, h, contract.Options{Timeout: previewTimeout, Checker: decide.Fast})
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
	if !slices.ContainsFunc(counts, s.supports) {
		return nil
	}
	return s.awaitCounts(ctx, func() error { return s.sendAll(ctx, slices.Clone(counts)) })
}

func (s *settling) supports(o operation.Op) bool {
	return !slices.ContainsFunc(o.Needs(), func(f operation.Feature) bool { return !s.profile.Has(f) })
}
