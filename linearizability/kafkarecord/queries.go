package kafkarecord

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The recorder's own requests name many partitions at once, because a client may be waiting for them.

const (
	// partitionsPerQuery limits the partitions of one request, and fetchBytes the records of its reply.
	partitionsPerQuery = 256
	fetchBytes         = 4 << 20
)

// query is the part of a request that concerns one partition, with its result.
type query struct {
	*partition
	// asked is the timestamp of a ListOffsets, or the offset of a Fetch.
	asked int64
	// offset is the one in the reply. For a Fetch it follows the last whole batch, or is 0.
	offset int64
	err    error
}

// isDone reports whether a query needs no further attempt. If a client has taken the recorder's permission away, the
// read before that request must do, and the checker verifies that it does.
func (q *query) isDone() bool {
	return q.err == nil || errors.Is(q.err, kerr.TopicAuthorizationFailed) || errors.Is(q.err, kerr.GroupAuthorizationFailed)
}

var errMissing = errors.New("the reply lacks the partition")

// byAddress finds the queries that a reply answers.
type byAddress map[address]*query

func (b byAddress) answer(topic string, index int32, offset int64, err error) {
	if q := b[address{topic: topic, index: index}]; q != nil {
		q.offset, q.err = offset, err
	}
}

// ask sends a request, and gives each query the error of the whole request, or errMissing. The reply may be nil.
func (r *Recorder) ask(ctx context.Context, to kmsg.Requestor, req kmsg.Request, queries []*query) (kmsg.Response, byAddress) {
	resp, err := to.Request(ctx, req)
	index := byAddress{}
	for _, q := range queries {
		q.err, index[address{topic: q.topic.name, index: q.index}] = cmp.Or(err, errMissing), q
	}
	if err != nil {
		return nil, index
	}
	return resp, index
}

// byTopic yields the runs of queries that have one topic.
func byTopic(queries []*query) func(yield func(string, []*query) bool) {
	return func(yield func(string, []*query) bool) {
		for len(queries) > 0 {
			n := 1
			for n < len(queries) && queries[n].topic == queries[0].topic {
				n++
			}
			if !yield(queries[0].topic.name, queries[:n]) {
				return
			}
			queries = queries[n:]
		}
	}
}

func offsetsQuery(queries []*query) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	for name, some := range byTopic(queries) {
		t := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, q := range some {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = q.index, q.asked
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (r *Recorder) askOffsets(ctx context.Context, to kmsg.Requestor, queries []*query) {
	resp, index := r.ask(ctx, to, offsetsQuery(queries), queries)
	if reply, ok := resp.(*kmsg.ListOffsetsResponse); ok {
		for _, t := range reply.Topics {
			for _, p := range t.Partitions {
				index.answer(t.Topic, p.Partition, p.Offset, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
}

// askRecords lets the broker wait some milliseconds for the first record.
func (r *Recorder) askRecords(ctx context.Context, to kmsg.Requestor, queries []*query, isolation int8, waitMillis int32) {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel, req.MinBytes, req.MaxWaitMillis = fetchBytes, isolation, min(waitMillis, 1), waitMillis
	for name, some := range byTopic(queries) {
		t := kmsg.FetchRequestTopic{Topic: name}
		for _, q := range some {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = q.index, q.asked, fetchBytes
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, index := r.ask(ctx, to, req, queries)
	reply, ok := resp.(*kmsg.FetchResponse)
	if !ok {
		return
	}
	for _, q := range queries {
		q.err = cmp.Or(kerr.ErrorForCode(reply.ErrorCode), q.err)
	}
	for _, t := range reply.Topics {
		for _, p := range t.Partitions {
			index.answer(t.Topic, p.Partition, offsetAfter(p.RecordBatches), kerr.ErrorForCode(p.ErrorCode))
		}
	}
}

func (r *Recorder) askCommits(ctx context.Context, group string, stable bool, queries []*query) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, stable
	for name, some := range byTopic(queries) {
		t := kmsg.OffsetFetchRequestTopic{Topic: name}
		for _, q := range some {
			t.Partitions = append(t.Partitions, q.index)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, index := r.ask(ctx, r.own, req, queries)
	reply, ok := resp.(*kmsg.OffsetFetchResponse)
	if !ok {
		return
	}
	for _, q := range queries {
		q.offset, q.err = none, cmp.Or(kerr.ErrorForCode(reply.ErrorCode), q.err)
	}
	for i := 0; i < len(reply.Topics) && reply.ErrorCode == 0; i++ {
		for _, p := range reply.Topics[i].Partitions {
			index.answer(reply.Topics[i].Topic, p.Partition, p.Offset, kerr.ErrorForCode(p.ErrorCode))
		}
	}
}
