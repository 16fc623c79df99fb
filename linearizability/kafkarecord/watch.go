package kafkarecord

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// watchPause separates two looks at the partitions whose writes wait. It is short, because a deletion may follow a write.
const watchPause = 5 * time.Millisecond

// watch starts the recorder's own work during the recording, and returns a function that ends it.
func (r *Recorder) watch(mayAsk bool) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		for pause(ctx, retryPause) == nil {
			r.flush()
		}
	})
	watching.Go(func() {
		for mayAsk && pause(ctx, watchPause) == nil {
			limited, cancel := context.WithTimeout(ctx, r.options.Patience)
			r.lookForWrites(limited)
			r.describeSettings(limited, r.takeUndescribed())
			cancel()
			select {
			case <-r.written:
			case <-time.After(retryPause):
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// flush keeps the file up to date, and reports a full disk early.
func (r *Recorder) flush() {
	r.mu.Lock()
	r.history.flush()
	err := r.history.err
	r.mu.Unlock()
	if err != nil {
		r.report(err)
	}
}

// wakeWatcher makes the next look follow soon.
func (r *Recorder) wakeWatcher() {
	select {
	case r.written <- struct{}{}:
	default:
	}
}

// takeUndescribed returns the topics whose settings have changed since the last look, or may have been old at it.
func (r *Recorder) takeUndescribed() (topics []*topic) {
	now := r.lock()
	defer r.mu.Unlock()
	for t, changed := range r.undescribed {
		if now >= changed+settingsDelay {
			delete(r.undescribed, t)
		} else if t.askedAt > changed {
			continue
		}
		topics, t.askedAt = append(topics, t), now
	}
	return topics
}

// lookForWrites sends the requests that can complete the writes with acks=1 and acks=0, since no client may.
func (r *Recorder) lookForWrites(ctx context.Context) {
	var unreplicated, unread []*partition
	now := r.lock()
	age := func(o *operation) time.Duration { return time.Duration(now-o.call) * time.Microsecond }
	for _, t := range r.topics {
		for _, p := range t.partitions {
			waited := time.Duration(math.MaxInt64) // by the youngest write
			if writes := p.unacknowledged.writes; len(writes) > 0 && p.hasLeader {
				waited = age(&writes[len(writes)-1].operation)
			}
			if waited < r.options.Patience {
				unread = append(unread, p)
			}
			if n := len(p.unreplicated); n > 0 {
				unreplicated, waited = append(unreplicated, p), min(waited, age(p.unreplicated[n-1].operation))
			}
			if waited < retryPause {
				r.wakeWatcher()
			}
		}
	}
	r.mu.Unlock()
	r.listOffsetsOf(ctx, unreplicated, latest)
	for _, p := range unread {
		r.readUnacknowledged(ctx, p)
	}
}

func (r *Recorder) readUnacknowledged(ctx context.Context, p *partition) {
	r.mu.Lock()
	from, leader := p.unacknowledged.next, r.own.Broker(int(p.leader))
	r.mu.Unlock()
	q := &query{partition: p, asked: from}
	r.askRecords(ctx, leader, []*query{q}, 0, 0)
	if !errors.Is(q.err, kerr.OffsetOutOfRange) {
		return
	}
	start, found := r.listOffsetsOf(ctx, []*partition{p}, earliest)[p]
	r.mu.Lock()
	defer r.mu.Unlock()
	if found && p.unacknowledged.next == from {
		p.unacknowledged.next = start
	}
}
