package storage_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
)

const (
	topic = "events"
	// batchSize is the number of records in every produced batch.
	batchSize = 4
	// The special timestamps of ListOffsets.
	latest, earliest = -1, -2
)

// value and timestamp return the value and the timestamp of the test record at an offset.
func value(partition int32, offset int64) string { return fmt.Sprintf("<%d:%d>", partition, offset) }
func timestamp(offset int64) int64               { return 1_700_000_000_000 + offset }

// client sends raw Kafka requests, so that a test sees every error code.
type client struct {
	t        require.TestingT
	kafka    *kgo.Client
	producer int64
	target   int // the index of the node to ask
}

func newClient(t require.TestingT, nodes ...*servertest.Node) *client {
	cluster := servertest.Cluster{Nodes: nodes}
	kafka, err := kgo.NewClient(kgo.SeedBrokers(cluster.KafkaAddrs()...))
	require.NoError(t, err)
	return &client{t: t, kafka: kafka, producer: -1}
}

func send[R kmsg.Response](c *client, req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	resp, err := c.kafka.SeedBrokers()[c.target].Request(ctx, req)
	typed, _ := resp.(R)
	return typed, err
}

// settle calls attempt on each node in turn until it succeeds or fails with a definite answer about
// the data, and returns that result.
func (c *client) settle(attempt func() error) (answer error) {
	eventually(c.t, func() error {
		answer = attempt()
		code, _ := errors.AsType[*kerr.Error](answer)
		if answer == nil || code != nil && !code.Retriable {
			return nil
		}
		c.target = (c.target + 1) % len(c.kafka.SeedBrokers())
		return answer
	})
	return answer
}

func (c *client) createTopic(partitions int32) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: -1}}
	err := c.settle(func() error {
		resp, err := send[*kmsg.CreateTopicsResponse](c, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	})
	if err != kerr.TopicAlreadyExists {
		require.NoError(c.t, err)
	}
	require.NoError(c.t, c.settle(func() error {
		resp, err := send[*kmsg.InitProducerIDResponse](c, kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return err
		}
		c.producer = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	}))
}

// produce appends the records from one offset up to another, one batch at a time.
func (c *client) produce(partition int32, from, to int64) {
	for base := from; base < to; base += batchSize {
		require.NoError(c.t, c.settle(func() error { return c.tryProduce(partition, base) }))
		c.listOffset(partition, latest) // waits for the database, so that no two batches share an object
	}
}

// tryProduce sends the batch at an offset. The producer is idempotent, so it may be sent again.
func (c *client) tryProduce(partition int32, base int64) error {
	batch := kmsg.RecordBatch{
		Magic: 2, NumRecords: batchSize, LastOffsetDelta: batchSize - 1, ProducerID: c.producer, FirstSequence: int32(base),
		FirstTimestamp: timestamp(base), MaxTimestamp: timestamp(base + batchSize - 1),
	}
	for i := range int64(batchSize) {
		record := kmsg.Record{OffsetDelta: int32(i), TimestampDelta64: i, Value: []byte(value(partition, base+i))}
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		batch.Records = record.AppendTo(batch.Records)
	}
	const lengthAt, checksumAt = 8, 17
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthAt-4))
	binary.BigEndian.PutUint32(raw[checksumAt:], crc32.Checksum(raw[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))

	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 1000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: raw}}}}
	resp, err := send[*kmsg.ProduceResponse](c, req)
	if err != nil {
		return err
	}
	answer := resp.Topics[0].Partitions[0]
	if answer.ErrorCode == 0 {
		require.Equal(c.t, base, answer.BaseOffset, "the offset of a produced batch")
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// cut is one partition of a DeleteRecords request, and outcome its part of the response.
type (
	cut struct {
		topic     string
		partition int32
		offset    int64
	}
	outcome struct {
		lowWatermark int64
		err          error
	}
)

// tryDelete sends one DeleteRecords request and returns the outcomes in the order of the cuts.
func (c *client) tryDelete(cuts ...cut) ([]outcome, error) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	for _, x := range cuts {
		req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: x.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: x.partition, Offset: x.offset}}})
	}
	resp, err := send[*kmsg.DeleteRecordsResponse](c, req)
	if err != nil {
		return nil, err
	}
	var outcomes []outcome
	for _, x := range cuts {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if t.Topic == x.topic && p.Partition == x.partition {
					outcomes = append(outcomes, outcome{p.LowWatermark, kerr.ErrorForCode(p.ErrorCode)})
				}
			}
		}
	}
	if len(outcomes) != len(cuts) {
		return nil, fmt.Errorf("%d outcomes for %d partitions", len(outcomes), len(cuts))
	}
	return outcomes, nil
}

// deleteRecords deletes the records of partition 0 below a cutoff.
func (c *client) deleteRecords(cutoff int64) (result outcome) {
	_ = c.settle(func() error { // the result holds the error
		outcomes, err := c.tryDelete(cut{topic, 0, cutoff})
		if err != nil {
			return err
		}
		result = outcomes[0]
		return result.err
	})
	return result
}

func (c *client) listOffset(partition int32, at int64) (offset int64) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, Timestamp: at, CurrentLeaderEpoch: -1}}}}
	require.NoError(c.t, c.settle(func() error {
		resp, err := send[*kmsg.ListOffsetsResponse](c, req)
		if err != nil {
			return err
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}))
	return offset
}

// fetch returns every record of one response, even those below the requested offset.
func (c *client) fetch(partition int32, offset int64) (fetched kgo.FetchPartition, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	err = c.settle(func() error {
		resp, err := send[*kmsg.FetchResponse](c, req)
		if err != nil {
			return err
		}
		require.Zero(c.t, resp.ErrorCode)
		fetched, _ = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		return fetched.Err
	})
	return fetched, err
}

// expect checks that ListOffsets, Fetch and timestamp look-ups all show exactly
// the records from start up to end.
func (c *client) expect(partition int32, start, end int64) {
	require.Equal(c.t, start, c.listOffset(partition, earliest), "wrong Earliest")
	require.Equal(c.t, end, c.listOffset(partition, latest), "wrong Latest")
	if start > 0 {
		_, err := c.fetch(partition, start-1)
		require.Equal(c.t, kerr.OffsetOutOfRange, err, "fetch below the start")
	}
	for next, first := start, true; first || next < end; first = false {
		fetched, err := c.fetch(partition, next)
		require.NoError(c.t, err, "fetch at offset %d", next)
		require.Equal(c.t, [2]int64{start, end}, [2]int64{fetched.LogStartOffset, fetched.HighWatermark}, "the watermarks of a fetch")
		require.Equal(c.t, next < end, len(fetched.Records) > 0, "whether the fetch at offset %d has records", next)
		for _, record := range fetched.Records {
			require.Equal(c.t, next, record.Offset)
			require.Equal(c.t, value(partition, next), string(record.Value))
			next++
		}
	}
	for _, offset := range []int64{0, start - 1, start, end - 1, end} {
		want := max(offset, start)
		if want == end {
			want = -1
		}
		require.Equal(c.t, want, c.listOffset(partition, timestamp(offset)), "look-up of the timestamp of offset %d", offset)
	}
}
