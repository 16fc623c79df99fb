package sqlstore

import (
	"context"
	"sync"
	"time"
)

const (
	// reclaimPause is the least time between two rounds of reclaiming space.
	reclaimPause = time.Second
	// reclaimRetry is the pause after a round that failed.
	reclaimRetry = 5 * time.Second
)

// housekeeper keeps removal possible in a full database, and makes the space that it frees usable.
type housekeeper interface {
	// admit returns store.ErrFull if batches of that size would take the space that removal needs.
	// borrows is true if they need it only until the next checkpoint. The caller has the turn to write.
	admit(ctx context.Context, bytes int64) (borrows bool, _ error)
	// isFull reports whether an error of the driver means that there is no space.
	isFull(err error) bool
	// makeRoom gives up some reserved space after a write that may use it has failed for lack of it. It
	// reports whether the write should be repeated. failures counts its failures so far. The caller has
	// the turn to write.
	makeRoom(ctx context.Context, failures int) bool
	// reclaim runs in the background: at startup, after a removal, and when a write has found no space.
	reclaim(ctx context.Context) error
}

// reclaimer is the goroutine that calls housekeeper.reclaim.
type reclaimer struct {
	wanted  chan struct{}
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (r *reclaimer) start(h housekeeper) {
	var ctx context.Context
	ctx, r.cancel = context.WithCancel(context.Background())
	r.wake()
	r.running.Go(func() {
		for pause := time.Duration(0); ; {
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return
			}
			select {
			case <-r.wanted:
			case <-ctx.Done():
				return
			}
			if pause = reclaimPause; h.reclaim(ctx) != nil {
				pause = reclaimRetry
				r.wake()
			}
		}
	})
}

func (r *reclaimer) wake() {
	select {
	case r.wanted <- struct{}{}:
	default:
	}
}

func (r *reclaimer) stop() {
	r.cancel()
	r.running.Wait()
}
