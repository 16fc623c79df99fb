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

// readCommitted is that isolation level in a request.
const readCommitted = 1

// span says where a read begins, and whether it takes only committed records.
type span struct {
	offset    int64
	committed bool
}

// fetched is the result of one or more Fetch requests.
type fetched struct {
	code    op.Code
	records []*kgo.Record
	// next is the offset after the last batch. The read cannot go beyond limit, which is the last stable offset or
	// the high watermark, end.
	next, limit, end int64
}

func (f fetched) answer() operation.Answer {
	if f.code != op.OK {
		return operation.Answer{Code: f.code}
	}
	records := []operation.Record{}
	for _, r := range f.records {
		records = append(records, operation.Record{At: operation.At(r.Offset), Payload: op.Payload(payloadOf(r))})
	}
	return operation.Answer{Records: records}
}

// fetch polls up to most messages, and counts as one read at one instant. Between two of its requests, the cleaner
// might remove a value that it has read, and then a tombstone that it has not. If tombstones expire that soon, fetch
// therefore reads until it gets the same records twice.
func (c *client) fetch(ctx context.Context, from span, most int) (fetched, error) {
	log, requests, err := c.fetchAll(ctx, from, most)
	for err == nil && requests > 1 && c.broker.Settings[deleteRetention] != "" {
		earlier := log
		log, requests, err = c.fetchAll(ctx, from, most)
		if slices.EqualFunc(earlier.records, log.records, func(a, b *kgo.Record) bool { return a.Offset == b.Offset }) {
			break
		}
	}
	return log, err
}

// fetchAll may send several requests, because a response may hold any number of the records. It reads only up to the
// limit of the first response that makes progress. Later requests return the same records as that one would have,
// unless a deletion or compaction intervenes, in which case fetchAll fails.
func (c *client) fetchAll(ctx context.Context, from span, most int) (log fetched, requests int, err error) {
	log, err = c.fetchSome(ctx, from)
	for requests = 1; err == nil && len(log.records) < most && from.offset < log.next && log.next < log.limit; requests++ {
		var more fetched
		from.offset = log.next
		more, err = c.fetchSome(ctx, from)
		if err == nil && (more.code != op.OK || more.end != log.end && c.broker.Settings["cleanup"] != "") {
			err = errChanged
		}
		log.next = more.next
		log.records = append(log.records, slices.DeleteFunc(more.records, func(r *kgo.Record) bool { return r.Offset >= log.limit })...)
	}
	log.records = log.records[:min(most, len(log.records))]
	return log, requests, err
}

// fetchSome repeats a Fetch until the response has a batch, a refusal, or a limit that leaves nothing to
// read. If the server persists in giving none of these, the result is empty, and the checker reports the missing records.
func (c *client) fetchSome(ctx context.Context, from span) (fetched, error) {
	stall, offset := kafkacase.FetchStall(c.broker.Timeout), from.offset
	if c.broker.withholds.Load() {
		stall.Patience = 0
	}
	for {
		var answer operation.Answer
		sent := time.Now()
		p, version, err := c.fetchOnce(ctx, from, min(stall.MaxWaitMillis(), kafkacase.Millis(c.broker.longestWait())))
		if err == nil {
			answer, err = outcome(answer, p.ErrorCode)
		}
		if err != nil || answer.Code != op.OK {
			return fetched{code: answer.Code}, err
		}
		// The response holds whole batches. Like any consumer, this drops records below the offset, and markers.
		opts, limit := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: c.topic}, p.HighWatermark
		if from.committed {
			opts.IsolationLevel, limit = kgo.ReadCommitted(), p.LastStableOffset
		}
		partition, next := kafkacase.DecodeFetched(opts, *p)
		if partition.Err != nil {
			return fetched{}, c.broker.noteUnparsable(&kafkacase.Unparsable{Key: kmsg.Fetch, Cause: partition.Err})
		}
		if kafkacase.IsUnread(p) || next <= offset && offset < limit {
			if err := c.noteEmptyFetch(ctx, p, offset, time.Since(sent)); err != nil {
				return fetched{}, err
			} else if !c.broker.longPolls.exhausted() && stall.Again(sent) {
				continue
			}
			c.broker.withholds.Store(true)
		} else {
			c.broker.longPolls.forget(offset)
		}
		c.checkReported(ctx, kmsg.Fetch, &c.end, p.HighWatermark)
		if version >= kafkacase.LogStartVersion {
			c.checkReported(ctx, kmsg.Fetch, &c.start, p.LogStartOffset)
		}
		for _, r := range partition.Records {
			c.broker.checkRecord(r)
		}
		return fetched{records: partition.Records, next: next, limit: limit, end: p.HighWatermark}, nil
	}
}

func (c *client) fetchOnce(ctx context.Context, from span, maxWaitMillis int32) (_ *kmsg.FetchResponseTopicPartition, version int16, _ error) {
	const maxBytes = 50 << 20
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes, partition.CurrentLeaderEpoch = c.partition, from.offset, maxBytes, c.epoch
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = maxWaitMillis
	if from.committed {
		req.IsolationLevel = readCommitted
	}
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
