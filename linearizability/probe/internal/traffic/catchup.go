package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// minReadMargin and minPurgeMargin are the shortest waits for the reads and the purges
// whose progress the probe cannot observe.
const minReadMargin, minPurgeMargin = 20 * time.Millisecond, 200 * time.Millisecond

// catchUp appends new messages and waits until the broker has applied all writes. It then records
// an event in the history, after which the checker accepts no stale reads. It returns the last
// appended message.
//
// No wait is needed if the broker may neither serve stale reads nor delay purges. After
// Options.SettleTimeout, the event is recorded even if the broker is still behind.
func (s *settling) catchUp(ctx context.Context) (last message, err error) {
	w := s.newWait(ctx)
	if s.profile.Contract().AllowsLatePurges() {
		if err := s.awaitPurges(ctx, w, nil); err != nil {
			return last, err
		}
	}
	if err := s.restore(ctx, w); err != nil {
		return last, err
	}
	live, err := s.append(ctx, liveMessages)
	if err != nil {
		return last, err
	}
	last = live[len(live)-1]
	return last, s.beginPeriod(ctx, w, last)
}

// beginPeriod waits until readers and consumers can get the last message. It then marks the start
// of a settled period in the history: one in which the checker accepts no stale read or late purge.
func (s *settling) beginPeriod(ctx context.Context, w *wait, last message) error {
	if c, ok := s.conn.(adapter.Streaming); ok {
		c.Expect(s.pad(last.payload))
	}
	if s.profile.Contract().AllowsLateReads() {
		if err := s.awaitReads(ctx, w, last.payload); err != nil {
			return err
		}
	}
	s.markSettled(w)
	return ctx.Err()
}

// markSettled records the start of a settled period, which follows the wait w.
func (s *settling) markSettled(w *wait) {
	if w.expired && !w.shortened && !s.violated {
		s.overdue++
	}
	s.settled = true
	s.recorder.settled()
}

// awaitPurges waits until the broker has applied the purges that it acknowledged. It reads the log
// until the messages that they select are gone, and the given ones too.
//
// A purge of an empty log cannot be observed, so it also asks the adapter. If that cannot tell, it waits
// for a fixed time after the last acknowledgement: Options.MaxPurgeDelay if set, or else purgeDelays.margin.
// Each replica applies a purge in its own time, so it then waits until they agree.
//
// If the adapter has confirmed the purges, the history records that. A wait for a fixed time is no such evidence.
func (s *settling) awaitPurges(ctx context.Context, w *wait, removed []op.Payload) error {
	acknowledged := s.generator.lastPurge()
	if acknowledged.IsZero() {
		return nil
	}
	due := s.latePurges.pending()
	for _, m := range removed {
		due[m] = cmp.Or(due[m], acknowledged)
	}
	if err := s.watchPurges(ctx, w, due); err != nil {
		return err
	}
	err := s.awaitApplied(ctx, acknowledged)
	confirmed := err == nil
	if errors.Is(err, errors.ErrUnsupported) {
		margin := cmp.Or(s.options.MaxPurgeDelay, s.purgeDelays.margin(s.options.SettleTimeout))
		w.sleep(ctx, time.Until(acknowledged.Add(margin)))
	} else if err != nil {
		return fmt.Errorf("waiting for the purges to apply: %w", err)
	}
	if w.expired {
		return nil // the reads that follow show more than the replicas would
	}
	if err := s.compareReplicas(ctx); err != nil || !confirmed {
		return err
	}
	s.recordApplied(acknowledged)
	return nil
}

// recordApplied records that the purges which were acknowledged by a time have applied. The checker would otherwise take
// the loss of the next append for a late purge, and the reads that showed the purge for stale ones. Only a settled event
// bounds a purge. Its period ends at once, because the consumers and the counters may still lag.
func (s *settling) recordApplied(acknowledged time.Time) {
	if s.settled || !acknowledged.After(s.purgesRecorded) {
		return
	}
	s.purgesRecorded = acknowledged
	s.recorder.settled()
	s.recorder.Fault(unsettled, "the probe has waited only for the purges")
}

// watchPurges reads the log until it has none of the messages in due, and measures how long that took.
func (s *settling) watchPurges(ctx context.Context, w *wait, due map[op.Payload]time.Time) error {
	if len(due) == 0 || !s.readsLog() {
		return nil
	}
	var seen []time.Time // when the purges were acknowledged whose messages a read has returned
	err := w.until(ctx, func() (bool, error) {
		read, err := s.readLog(ctx, true)
		before := len(seen)
		for _, m := range read {
			if acknowledged, ok := due[m]; ok {
				seen = append(seen, acknowledged)
			}
		}
		return len(seen) == before, err
	})
	if err != nil {
		return err
	}
	s.latePurges.forget(due)
	d := &s.purgeDelays
	bound := time.Since(slices.MinFunc(slices.Collect(maps.Values(due)), time.Time.Compare))
	d.bound = min(cmp.Or(d.bound, bound), bound)
	if seen != nil {
		d.longest = max(d.longest, time.Since(slices.MinFunc(seen, time.Time.Compare)))
	}
	return nil
}

// readsLog reports whether the broker's log can be read without consuming it.
func (t *Traffic) readsLog() bool {
	return t.profile.Has(operation.FeaturePollOffset) || t.profile.Has(operation.FeaturePollFirst)
}

// learn takes a request that has its answer. lines is the length of the history by then.
func (t *Traffic) learn(o *operation.Op, lines int) {
	t.generator.learn(o)
	if t.latePurges != nil {
		t.latePurges.add(o, lines, t.profile.Contract().HasOpaquePositions())
	}
}

func (s *settling) awaitApplied(ctx context.Context, acknowledged time.Time) error {
	b, ok := s.broker.(adapter.Applying)
	if !ok {
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.Timeout+s.options.SettleTimeout)
	defer cancel()
	return b.AwaitPurges(ctx, acknowledged)
}

// awaitReads waits until the last appended message is visible to readers and consumers.
//
// It consumes as little as it can. Stale reads are allowed during this wait, so the checker would
// miss a bug in the deliveries. It therefore asks the broker for the consumers' lag. If the broker
// cannot report that, it polls just one consumer to the end, a different one on each call.
//
// It then sleeps for as long as it has waited, so that the other consumers can catch up too.
func (s *settling) awaitReads(ctx context.Context, w *wait, last op.Payload) (err error) {
	begin, has, c := time.Now(), s.profile.Has, s.profile.Contract()
	logLags := c.AllowsStaleReads() || c.AllowsShortPolls()
	if logLags && s.readsLog() {
		err = w.until(ctx, func() (bool, error) {
			read, err := s.readLog(ctx, true)
			expired := s.profile.MaxAge > 0 && len(read) == 0
			return slices.Contains(read, last) || expired, err
		})
	}
	if err == nil && has(operation.FeaturePollNext) {
		err = s.awaitConsumers(ctx, w, last)
	}
	if err == nil && !s.reportsLag() {
		w.sleep(ctx, max(time.Since(begin), minReadMargin))
	}
	return err
}

// awaitConsumers waits until the broker reports that the consumers have caught up or, if it cannot
// report that, until one of s.canaries has got the last message.
func (s *settling) awaitConsumers(ctx context.Context, w *wait, last op.Payload) error {
	s.canary++
	if c, ok := s.conn.(adapter.Lagging); ok {
		return s.options.Stuck.awaitLag(ctx, w, s.stuckAfter(), func() (bool, error) { return s.ask(ctx, c) })
	}
	return w.until(ctx, func() (bool, error) {
		got, err := s.drain(ctx, s.canaries[s.canary%len(s.canaries)], 0)
		return got[last], err
	})
}

// ask asks the adapter whether the consumers have caught up. The query is not recorded in the
// history, but its reply counts in Health, because the wait for a lagging consumer may outlast the limit on silence.
func (s *settling) ask(ctx context.Context, c adapter.Lagging) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	ok, err := c.CaughtUp(ctx)
	if err != nil {
		s.disconnect()
		return false, s.describe("asking for the consumers' lag", err)
	}
	s.healthMu.Lock()
	defer s.healthMu.Unlock()
	s.health.Answers++
	return ok, nil
}
