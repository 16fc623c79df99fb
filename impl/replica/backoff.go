package replica

import (
	"errors"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
)

const (
	// retryTicks is the delay before disk work that failed with an I/O error is retried.
	retryTicks = 10
	// storeDelay is the number of ticks before work that waits for the store is retried, unless a call finishes sooner.
	storeDelay = 1
)

// backoff delays one kind of disk work after it has failed.
type backoff struct {
	log   *logger
	ticks int
}

// after handles the result of a piece of that work. If the work has failed and can be retried, it begins
// the delay and returns nil. Otherwise it returns err.
func (b *backoff) after(err error) error {
	if errors.Is(err, engine.ErrPending) {
		b.ticks = storeDelay
		return nil
	}
	if err == nil || !datadir.Retryable(err) {
		return err
	}
	b.log.warnRetry("disk I/O failed, will retry", err)
	b.ticks = retryTicks
	return nil
}

func (b *backoff) waiting() bool { return b.ticks > 0 }

func (b *backoff) tick() { b.ticks = max(0, b.ticks-1) }

// wake ends a delay that is only for the store.
func (b *backoff) wake() {
	if b.ticks == storeDelay {
		b.ticks = 0
	}
}
