package kafkaapi_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
)

func TestFetchLimits(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
	w.create("t", 3)
	w.do(produceRequest("t", batchOfSizes(1000, 1000, 1000), batchOfSizes(1000, 1000), batchOfSizes(700<<10, 700<<10, 700<<10)))
	for _, c := range []struct {
		name             string
		total, partition int32
		offsets          []int64
		want             []int
	}{
		{"no limit is reached", 1 << 30, 1 << 30, []int64{0, 0, 0}, []int{3, 2, 3}},
		{"limit of a partition", 1 << 30, 2500, []int64{0, 1, 0}, []int{2, 1, 0}},
		{"limit of the response", 4500, 1 << 30, []int64{0, 0, 0}, []int{3, 1, 0}},
		{"the first record exceeds the limits", 0, 0, []int64{0, 0, 0}, []int{1, 0, 0}},
		{"the first record is in a later partition", 10, 10, []int64{3, 2, 1}, []int{0, 0, 1}},
	} {
		req := fetchRequest("t", c.partition, c.offsets...)
		req.MaxBytes = c.total
		var got []int
		for i, p := range fetched(w.do(req)) {
			got = append(got, len(recordsOf(t, p, c.offsets[i])))
		}
		require.Equal(t, c.want, got, c.name)
	}
}

func TestLongPoll(t *testing.T) {
	addr := servertest.Start(t, servertest.Options{}).Nodes[0].Kafka
	consumer, producer := dial(t, addr), dial(t, addr)
	producer.create("t", 2)

	req := fetchRequest("t", 1<<20, 0, 0)
	req.MinBytes, req.MaxWaitMillis = 1, 50
	began := time.Now()
	require.Empty(t, fetched(consumer.do(req))[0].RecordBatches)
	require.GreaterOrEqual(t, time.Since(began), 50*time.Millisecond)

	// Only both batches together reach MinBytes.
	req.MinBytes, req.MaxWaitMillis = 1500, 30_000
	consumer.send(req)
	for range 2 {
		produce := produceRequest("t", batchOfSizes(1000))
		produce.Topics[0].Partitions[0].Partition = 1
		producer.do(produce)
	}
	require.Len(t, recordsOf(t, fetched(consumer.receive(req))[1], 0), 2)

	// Records that are deleted during the wait are not returned.
	req.MinBytes, req.MaxWaitMillis = 2500, 30_000
	consumer.send(req)
	producer.do(&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 1, Offset: 1}},
	}}})
	producer.do(produceRequest("t", batchOfSizes(1000)))
	p := fetched(consumer.receive(req))[1]
	require.Equal(t, "OFFSET_OUT_OF_RANGE", errorName(p.ErrorCode))
	require.Empty(t, p.RecordBatches)
}
