package traffic

import (
	"context"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// lookShare is the share of Options.SettleTimeout that the probe waits after a consumer first returns
// a removed message, before it polls another one.
const lookShare = 10

// readUndisturbed reads the broker's state before any further append, which could hide a purge that
// applies only at the next append. It reads the log and the consumer offsets, and drains the given
// consumers. The argument removed lists messages that the acknowledged purges must have removed.
//
// If the contract lets reads lag, readUndisturbed waits for as long as they show such a message. If
// they still do after Options.SettleTimeout, it reads everything in a settled period, in which the
// checker rejects them.
func (s *settling) readUndisturbed(ctx context.Context, removed []op.Payload, keys ...string) error {
	c, w := s.profile.Contract(), s.newWait(ctx)
	var err error
	if c.AllowsLatePurges() {
		err = s.awaitPurges(ctx, w, removed)
	} else if c.AllowsStaleReads() {
		err = s.awaitRemoval(ctx, w, removed)
	}
	if err == nil {
		err = s.restore(ctx, w)
	}
	switch {
	case err != nil || !c.AllowsLaggingConsumers() || !s.profile.Has(operation.FeaturePollNext):
	case s.reportsLag():
		err = s.awaitConsumers(ctx, w, "")
	default:
		err = s.awaitConsumerRemoval(ctx, w, removed, keys)
	}
	if err != nil {
		return err
	}
	if w.expired {
		keys = adapter.Keys
	}
	if w.expired || s.settlesAtOnce() {
		s.markSettled(w)
	}
	if err := s.inspectAndCount(ctx); err != nil {
		return err
	}
	for _, key := range keys {
		if _, err := s.drain(ctx, key, 0); err != nil {
			return err
		}
	}
	return nil
}

// countBeforeAppend sends the counts that readUndisturbed had to leave out, because nothing shows when the consumers
// have caught up. The counts wait for that by themselves, but a consumer's poll would not. An append must therefore
// come next, which ends their settled period.
func (s *settling) countBeforeAppend(ctx context.Context) error {
	counts := s.profile.Has(operation.FeatureCount) || s.profile.Has(operation.FeatureCountPending)
	if s.settled || !counts || !s.lagsOnlyInConsumers() || !s.previewsHistory() {
		return nil
	}
	s.markSettled(s.newWait(ctx))
	return s.inspectAndCount(ctx)
}

func (s *settling) lagsOnlyInConsumers() bool {
	c := s.profile.Contract()
	return !c.AllowsStaleReads() && !c.AllowsShortPolls() && !c.AllowsLatePurges()
}

// reportsLag reports whether the broker can show that it has caught up without a new message. That
// is so if only its consumers may lag, and the adapter can ask them.
func (s *settling) reportsLag() bool {
	_, asks := s.conn.(adapter.Lagging)
	return asks && s.lagsOnlyInConsumers()
}

// settlesAtOnce reports whether a settled period can begin without a new message, and is of any use.
func (s *settling) settlesAtOnce() bool {
	c, has := s.profile.Contract(), s.profile.Has
	asks := has(operation.FeatureCount) || has(operation.FeatureCountPending) || has(operation.FeatureNewConsumers)
	return s.reportsLag() || asks && !c.AllowsLateReads() && !c.AllowsLatePurges()
}

// awaitRemoval reads the log until it has none of the given messages.
func (s *settling) awaitRemoval(ctx context.Context, w *wait, removed []op.Payload) error {
	if len(removed) == 0 {
		return nil
	}
	return w.until(ctx, func() (bool, error) {
		read, err := s.readLog(ctx, true)
		return !slices.ContainsFunc(read, func(m op.Payload) bool { return slices.Contains(removed, m) }), err
	})
}

// awaitConsumerRemoval waits until a consumer gets none of the given messages. A poll consumes the
// evidence, so each look takes another consumer, beginning with the preferred ones, and the last
// consumer is left for the caller.
func (s *settling) awaitConsumerRemoval(ctx context.Context, w *wait, removed []op.Payload, preferred []string) error {
	others := slices.DeleteFunc(slices.Clone(adapter.Keys), func(key string) bool { return slices.Contains(preferred, key) })
	keys := slices.Concat(preferred, others)
	for i, pause := range []time.Duration{s.options.SettleTimeout / lookShare, s.options.SettleTimeout} {
		got, err := s.drain(ctx, keys[i], 0)
		if err != nil || !slices.ContainsFunc(removed, func(m op.Payload) bool { return got[m] }) {
			return err
		}
		w.sleep(ctx, pause)
	}
	w.expired = true
	return ctx.Err()
}
