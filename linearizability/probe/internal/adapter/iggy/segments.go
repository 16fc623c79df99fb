package iggy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// segmentSize is the smallest that Iggy accepts, in bytes.
	segmentSize = 1 << 20
	// maxSegmentRead keeps the response to a poll below the HTTP client's limit.
	maxSegmentRead = 32
	// lookPause is the interval between checks of whether a deletion has been applied.
	lookPause = 5 * time.Millisecond
)

// segments holds the state for emulating delete-records with Iggy's DeleteSegments, on a server
// that has no purge or under the setting removal.
//
// DeleteSegments takes a number of segments, not an offset. Each message is therefore padded to
// fill one segment, so that the number is the cutoff offset minus the start offset. The server
// removes the segments one by one after its reply. The checker would count a partial deletion as a
// violation, so polls wait until the deletion has finished.
type segments struct {
	// Re-creating the topic write-locks both mutexes, and a deletion write-locks mu. An append
	// read-locks topic, and a poll or a store read-locks mu.
	topic, mu sync.RWMutex
	// start is the highest cutoff that was sent. pending is set until that deletion is observed.
	start   int64
	pending bool
	// newest is the offset of an acknowledged message. All segments before it are sealed.
	newest atomic.Int64
	// consumers is set if the probe stores consumer offsets.
	consumers bool
}

// segmentProfile limits the workload profile p for Iggy servers that have no purge request, where
// the probe calls DeleteSegments instead. Consumer offsets are left out, because the lowest one
// would block a deletion. Polls by offset are left out, because the result of a poll below the log
// start is unspecified.
func segmentProfile(p *adapter.Profile) {
	p.Features = []operation.Feature{operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeatureDeleteRecords, operation.FeatureRecreateTopic}
	p.MaxAppend, p.MaxRead, p.KeepsNewest = 1, maxSegmentRead, true
}

// consumerSegmentProfile is like segmentProfile, but keeps the consumer offsets.
func consumerSegmentProfile(p *adapter.Profile) {
	segmentProfile(p)
	p.Features = []operation.Feature{
		operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeatureDeleteRecords,
		operation.FeaturePollNext, operation.FeatureBookmarks, operation.FeatureDeleteBookmark,
		operation.FeaturePollTimestamp, operation.FeatureCount,
	}
	p.MaxPull = maxSegmentRead
}

// checkConsumers returns an error if a consumer has yet to read a message below the cutoff. Iggy would
// apply that deletion piece by piece as the consumer advances, which the contract does not model.
func (c *client) checkConsumers(ctx context.Context, cutoff int64) error {
	for i, key := range adapter.Keys {
		bookmark, err := c.getBookmark(ctx, i+1)
		if err != nil {
			return err
		}
		if at := bookmark.Position; at != nil && at.Offset < cutoff-1 {
			return fmt.Errorf("%w: the offset of %s would hold up DeleteSegments", adapter.ErrUnmodelled, key)
		}
	}
	return nil
}

func (s *segments) acknowledged(offset int64) {
	for old := s.newest.Load(); offset > old && !s.newest.CompareAndSwap(old, offset); {
		old = s.newest.Load()
	}
}

// restart forgets the topic, which is about to be deleted. Other requests wait until the caller calls unlock.
func (s *segments) restart() (unlock func()) {
	s.topic.Lock()
	s.mu.Lock()
	s.start, s.pending = 0, false
	s.newest.Store(0)
	return func() {
		s.mu.Unlock()
		s.topic.Unlock()
	}
}

// deleteSegments deletes the messages below a cutoff. It then waits for them to disappear, for at
// most half of ctx's remaining time, and reports success even if they have not.
func (c *client) deleteSegments(ctx context.Context, cutoff int64) error {
	s := c.segments
	s.mu.Lock()
	defer s.mu.Unlock()
	if cutoff < 0 || cutoff > s.newest.Load() {
		return adapter.NoEffect(errors.New("DeleteSegments cannot remove the newest message"))
	}
	if err := c.lookAtDeletion(ctx); err != nil {
		return adapter.NoEffect(err)
	}
	if s.pending {
		return adapter.NoEffect(fmt.Errorf("%w: an earlier DeleteSegments may still apply, so the number of segments is unknown", adapter.ErrUnmodelled))
	}
	if s.consumers && cutoff > s.start {
		if err := c.checkConsumers(ctx, cutoff); err != nil {
			return adapter.NoEffect(err)
		}
	}
	c.renewSession(ctx)
	count := max(cutoff-s.start, 0)
	err := c.call(ctx, http.MethodDelete, fmt.Sprintf("%s/partitions/0?segments_count=%d", c.topic, count), nil, nil)
	if !errors.Is(err, adapter.ErrNoEffect) {
		s.start, s.pending = s.start+count, count > 0
	}
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	for limit := time.Now().Add(time.Until(deadline) / 2); c.lookAtDeletion(ctx) == nil && s.pending && time.Now().Before(limit); {
		time.Sleep(lookPause)
	}
	return nil
}

// lookAtDeletion checks whether the last DeleteSegments has finished, and clears the pending flag
// once no message below its cutoff remains.
func (c *client) lookAtDeletion(ctx context.Context) error {
	s := c.segments
	if !s.pending {
		return nil
	}
	first, err := c.poll(ctx, 0, &operation.Ask{Strategy: op.First, Max: new(uint32(1))})
	if err == nil {
		s.pending = len(first.Records) > 0 && first.Records[0].At.Offset < s.start
	}
	return err
}
