package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/model/op"
	"purgelab/model/operation"
)

var errChanged = errors.New("the log changed between the fetches of one poll")

// fetch polls up to limit messages. A Fetch response may hold any number of the records, so fetch may send
// several requests, but it reads only up to the high watermark of the first response that makes progress. The poll
// thus counts as one read at the time of that response: later requests return the same records as it
// would have, unless a deletion or compaction intervenes, in which case fetch fails.
func (c *client) fetch(ctx context.Context, offset int64, limit int) (operation.Answer, error) {
	answer, first, err := c.fetchSome(ctx, offset)
	for last := first; err == nil && len(answer.Records) < limit && offset < last.next && last.next < first.end; {
		var more operation.Answer
		offset = last.next
		more, last, err = c.fetchSome(ctx, offset)
		if err == nil && (more.Code != op.OK || last.end != first.end && c.broker.Settings["cleanup"] != "") {
			err = errChanged
		}
		answer.Records = append(answer.Records, slices.DeleteFunc(more.Records, func(r operation.Record) bool { return r.At.Offset >= first.end })...)
	}
	answer.Records = answer.Records[:min(limit, len(answer.Records))]
	return answer, err
}

// progress holds the offset after the last batch of a Fetch response, and the high watermark.
type progress struct{ next, end int64 }

// fetchSome repeats a Fetch until the response has a batch, a refusal, or a high watermark that leaves nothing to
// read. If the server persists in giving none of these, the answer is empty, and the checker reports the missing records.
func (c *client) fetchSome(ctx context.Context, offset int64) (answer operation.Answer, _ progress, _ error) {
	stall := kafkacase.FetchStall(c.broker.Timeout)
	if c.broker.withholds.Load() {
		stall.Patience = 0
	}
	for {
		sent := time.Now()
		p, version, err := c.fetchOnce(ctx, offset, min(stall.MaxWaitMillis(), kafkacase.Millis(c.broker.longestWait())))
		if err == nil {
			answer, err = outcome(answer, p.ErrorCode)
		}
		if err != nil || answer.Code != op.OK {
			return answer, progress{}, err
		}
		// The response holds whole batches. Like any consumer, this drops records below the offset.
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: c.topic}, p, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return answer, progress{}, c.broker.noteUnparsable(&kafkacase.Unparsable{Key: kmsg.Fetch, Cause: fetched.Err})
		}
		if kafkacase.IsUnread(p) || next <= offset && offset < p.HighWatermark {
			if err := c.noteEmptyFetch(ctx, p, offset, time.Since(sent)); err != nil {
				return answer, progress{}, err
			} else if !c.broker.longPolls.exhausted() && stall.Again(sent) {
				continue
			}
			c.broker.withholds.Store(true)
		} else {
			c.broker.longPolls.forget(offset)
		}
		if c.checkReported(ctx, kmsg.Fetch, &c.end, p.HighWatermark); version >= kafkacase.LogStartVersion {
			c.checkReported(ctx, kmsg.Fetch, &c.start, p.LogStartOffset)
		}
		answer.Records = []operation.Record{}
		for _, r := range fetched.Records {
			c.broker.checkRecord(r)
			answer.Records = append(answer.Records, operation.Record{At: operation.At(r.Offset), Payload: op.Payload(r.Value)})
		}
		return answer, progress{next, p.HighWatermark}, nil
	}
}

func (c *client) fetchOnce(ctx context.Context, offset int64, maxWaitMillis int32) (_ *kmsg.FetchResponseTopicPartition, version int16, _ error) {
	const maxBytes = 50 << 20
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes, partition.CurrentLeaderEpoch = c.partition, offset, maxBytes, c.epoch
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = maxWaitMillis
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.topic, TopicID: c.topicID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	resp, err := req.RequestWith(ctx, c.leader)
	if err == nil {
		err = errorOf(resp.ErrorCode)
	}
	if err != nil {
		return nil, 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, 0, errMalformed
	}
	return &resp.Topics[0].Partitions[0], resp.Version, nil
}
