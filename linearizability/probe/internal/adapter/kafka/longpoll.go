package kafka

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A server that lacks a record may wait out the MaxWaitMillis of each Fetch, and so never gives the prompt replies that
// kafkacase.Stall counts. The record is missing after maxLongPolls such waits in a row, if the server has answered a
// ListOffsets after each within controlShare of the timeout.
const maxLongPolls, controlShare = 3, 20

var errNoRecords = adapter.Busy(fmt.Errorf("the fetch got no record below the high watermark: %w", context.DeadlineExceeded))

// longPolls counts those waits for one topic. It is safe for concurrent use.
type longPolls struct {
	mu       sync.Mutex
	byOffset map[int64]int
	most     int
}

func (l *longPolls) add(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byOffset == nil {
		l.byOffset = map[int64]int{}
	}
	l.byOffset[offset]++
	l.most = max(l.most, l.byOffset[offset])
}

func (l *longPolls) forget(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byOffset, offset)
}

// exhausted reports whether a record has been found missing. Later polls then do not wait for one.
func (l *longPolls) exhausted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.most >= maxLongPolls
}

// longestWait bounds MaxWaitMillis, so that a poll has time for the reply and for the ListOffsets.
func (b *broker) longestWait() time.Duration { return b.Timeout * 6 / 10 }

// noteEmptyFetch takes a response that lacks the record at an offset. It returns an error if the server has used
// up the poll's time, and may still be merely slow.
func (c *client) noteEmptyFetch(ctx context.Context, p *kmsg.FetchResponseTopicPartition, offset int64, took time.Duration) error {
	b, sent := c.broker, time.Now()
	if took < b.longestWait()*9/10 || kafkacase.IsUnread(p) {
		return nil
	}
	end, err := c.listOffsets(ctx, consumerID, &operation.Ask{Which: op.LatestOffset})
	if err == nil && end.Code == op.OK && time.Since(sent) < b.Timeout/controlShare {
		b.longPolls.add(offset)
	} else {
		b.longPolls.forget(offset)
	}
	if deadline, _ := ctx.Deadline(); b.longPolls.exhausted() || time.Until(deadline) > b.Timeout {
		return nil
	}
	return errNoRecords
}
