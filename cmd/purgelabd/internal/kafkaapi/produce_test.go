package kafkaapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/impl/replica"
)

func newClient(t *testing.T, addrs []string, options ...kgo.Opt) (context.Context, *kgo.Client) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), servertest.Patience)
	t.Cleanup(cancel)
	return ctx, client
}

func consume(ctx context.Context, t *testing.T, client *kgo.Client, count int) (records []*kgo.Record) {
	for len(records) < count {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func TestRecordsSurvive(t *testing.T) {
	c := servertest.Start(t, servertest.Options{})
	for i, options := range [][]kgo.Opt{
		{kgo.ProducerBatchCompression(kgo.NoCompression())},
		{kgo.ProducerBatchCompression(kgo.GzipCompression())},
		{kgo.ProducerBatchCompression(kgo.SnappyCompression())},
		{kgo.ProducerBatchCompression(kgo.Lz4Compression())},
		{kgo.ProducerBatchCompression(kgo.ZstdCompression())},
		{kgo.MaxVersions(kversion.V0_11_0())},
		{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck())},
	} {
		topic := "t" + strconv.Itoa(i)
		ctx, client := newClient(t, c.KafkaAddrs(), append(options, kgo.DefaultProduceTopic(topic))...)
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, topic)
		require.NoError(t, err)
		sent := []*kgo.Record{
			{Key: []byte("k"), Value: []byte(strings.Repeat("compressible", 50_000)), Timestamp: time.UnixMilli(5000)},
			{Key: []byte{}, Value: nil, Timestamp: time.UnixMilli(1)},
			{Value: []byte{}, Timestamp: time.UnixMilli(1 << 40), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}, {Key: "h"}, {Value: []byte{}}}},
		}
		require.NoError(t, client.ProduceSync(ctx, sent...).FirstErr())
		client.AddConsumeTopics(topic)
		for j, got := range consume(ctx, t, client, len(sent)) {
			want := sent[j]
			require.Equal(t, []any{int64(j), want.Key, want.Value, want.Timestamp.UnixMilli()}, []any{got.Offset, got.Key, got.Value, got.Timestamp.UnixMilli()}, topic)
			require.Equal(t, want.Headers, append([]kgo.RecordHeader(nil), got.Headers...), topic)
		}
	}
}

func TestHTTPSharesTheLog(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	post := func(operation, body string) string {
		resp, err := http.Post("http://"+n.HTTP+"/v1/topics/t/partitions/0/"+operation, "application/json", strings.NewReader(body))
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode, "%s", text)
		return string(text)
	}
	w := dial(t, n.Kafka)
	w.create("t", 1)
	w.do(produceRequest("t", newBatch(kmsg.Record{Key: []byte("k"), Value: []byte("from kafka"), TimestampDelta64: 5})))
	post("append", `{"payloads": ["from http"]}`)

	require.Contains(t, post("poll", `{"strategy": "first", "max": 1}`), `{"offset":0,"position":"i1:g0:0","timestamp":5,"payload":"from kafka","key":"k"}`)
	r := recordsOf(t, fetched(w.do(fetchRequest("t", 1<<20, 1)))[0], 1)[0]
	require.Equal(t, "from http", string(r.Value))
	require.Nil(t, r.Key)
	require.WithinDuration(t, time.Now(), r.Timestamp, time.Hour)
	require.EqualValues(t, 1, w.listOffset("t", 0, 6).Offset)
}

func TestOtherDesignsAreNotServed(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: "t", Design: new(replica.Ordered)})
	require.NoError(t, err)
	w := dial(t, n.Kafka)
	require.Empty(t, w.do(&kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Topics)
	require.Equal(t, kerr.InvalidTopicException.Code, produced(w.do(produceRequest("t", batchOfSizes(1))))[0].ErrorCode)
	deleted := w.do(&kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}}).(*kmsg.DeleteTopicsResponse)
	require.Equal(t, kerr.InvalidTopicException.Code, deleted.Topics[0].ErrorCode)
}

func sequenced(sequence int32, size int) *kmsg.ProduceRequest {
	b := batchOfSizes(size)
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = 9, 0, sequence
	return produceRequest("t", b)
}

// A producer's retry is still recognized after a restart, whether its state comes from a
// checkpoint or from the journal.
func TestRetryAfterRestart(t *testing.T) {
	for _, compactOps := range []string{"2", "1000"} {
		c := servertest.Start(t, servertest.Options{Args: func(int) []string { return []string{"--compact-ops", compactOps} }})
		n := c.Nodes[0]
		dial(t, n.Kafka).create("t", 1)
		for range 2 {
			w := dial(t, n.Kafka)
			w.awaitTopic("t", 1)
			for i := range int32(5) {
				w.send(sequenced(i, 1))
			}
			for i := range int32(5) {
				req := sequenced(i, 1)
				encode(req)
				p := produced(w.receive(req))[0]
				require.Equal(t, "ok", errorName(p.ErrorCode))
				require.EqualValues(t, i, p.BaseOffset)
			}
			require.EqualValues(t, 5, w.listOffset("t", 0, -1).Offset)
			n.Stop()
			n.Start()
		}
	}
}

func TestBatchDoesNotOvertakeARefusedOne(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{Args: func(int) []string { return []string{"--request-memory", "1"} }}).Nodes[0].Kafka)
	w.create("t", 1)
	answer := func(sequence int32, size int) string {
		p := produced(w.do(sequenced(sequence, size)))[0]
		return fmt.Sprintf("%s offset=%d start=%d", errorName(p.ErrorCode), p.BaseOffset, p.LogStartOffset)
	}
	require.Equal(t, "NOT_ENOUGH_REPLICAS offset=-1 start=-1", answer(0, 2<<20))
	require.Equal(t, "OUT_OF_ORDER_SEQUENCE_NUMBER offset=-1 start=-1", answer(1, 1))
	require.Equal(t, "OUT_OF_ORDER_SEQUENCE_NUMBER offset=-1 start=-1", answer(2, 1))
	require.Equal(t, "ok offset=0 start=0", answer(0, 1))
	require.Equal(t, "ok offset=1 start=0", answer(1, 1))

	w.create("u", 2)
	answers := produced(w.do(produceRequest("u", batchOfSizes(2<<20), batchOfSizes(1))))
	require.Equal(t, []int16{kerr.NotEnoughReplicas.Code, 0}, []int16{answers[0].ErrorCode, answers[1].ErrorCode})
}

func leaderOf(t *testing.T, c *servertest.Cluster, topic string) (leader *servertest.Node) {
	eventually(t, "a leader of "+topic, func() bool {
		for _, leader = range c.Nodes {
			if leader.Broker != nil {
				if found, ok := leader.Broker.Topic(topic); ok && found.Partitions[0].Leader == leader.ID {
					return true
				}
			}
		}
		return false
	})
	return leader
}

// Leaders stop while batches are in flight. Each record must be stored once and in order.
func TestExactlyOnceAcrossLeaderChanges(t *testing.T) {
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	ctx, client := newClient(t, c.KafkaAddrs(), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"),
		kgo.ProducerBatchMaxBytes(512), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.StopProducerOnDataLossDetected())
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 3, nil, "t")
	require.NoError(t, err)

	const rounds, each = 3, 1500
	acknowledged := make(chan error, rounds*each)
	for round := range rounds {
		for i := round * each; i < (round+1)*each; i++ {
			client.Produce(ctx, kgo.StringRecord(strconv.Itoa(i)), func(r *kgo.Record, err error) {
				if err == nil && r.Offset != int64(i) {
					err = fmt.Errorf("record %d was acknowledged at offset %d", i, r.Offset)
				}
				acknowledged <- err
			})
		}
		var stopped *servertest.Node
		for i := range each {
			require.NoError(t, <-acknowledged)
			if i == each/10 {
				stopped = leaderOf(t, c, "t")
				stopped.Stop()
			}
		}
		stopped.Start()
		c.AwaitReady()
	}
	for i, r := range consume(ctx, t, client, rounds*each) {
		require.Equal(t, strconv.Itoa(i), string(r.Value))
	}
}

func TestRetryOnTheNextLeader(t *testing.T) {
	c := servertest.Start(t, servertest.Options{Nodes: 3})
	require.Zero(t, dial(t, c.Nodes[0].Kafka).createTopic(kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: 3}, false))
	produce := func(sequence int32) (offset int64) {
		eventually(t, "an acknowledgement", func() bool {
			p := produced(dial(t, leaderOf(t, c, "t").Kafka).do(sequenced(sequence, 1)))[0]
			offset = p.BaseOffset
			return p.ErrorCode == 0
		})
		return offset
	}
	require.Equal(t, []int64{0, 1}, []int64{produce(0), produce(1)})
	leaderOf(t, c, "t").Stop()
	require.Equal(t, []int64{0, 1, 2}, []int64{produce(0), produce(1), produce(2)})
}

// An idempotent producer can continue, even with five batches in flight, after 1,024 other
// producers have evicted it from the partition's session table.
func TestEvictedProducerContinues(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
	w.create("t", 1)
	pipeline := func(requests ...*kmsg.ProduceRequest) (offsets []int64) {
		for _, req := range requests {
			w.send(req)
		}
		for _, req := range requests {
			p := produced(w.receive(req))[0]
			require.Equal(t, "ok", errorName(p.ErrorCode))
			offsets = append(offsets, p.BaseOffset)
		}
		return offsets
	}
	requests := []*kmsg.ProduceRequest{sequenced(0, 1)}
	for id := range int64(1024) {
		b := batchOfSizes(1)
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = 100+id, 0, 0
		requests = append(requests, produceRequest("t", b))
	}
	pipeline(requests...)
	require.Equal(t, []int64{0}, pipeline(sequenced(0, 1)), "a retry after the eviction")
	for range 2 { // the second time, they are retries
		require.Equal(t, []int64{1025, 1026, 1027, 1028, 1029}, pipeline(sequenced(1, 1), sequenced(2, 1), sequenced(3, 1), sequenced(4, 1), sequenced(5, 1)))
	}
}

// An idempotent producer keeps working after its topic is deleted and created again, although the
// new topic does not know it.
func TestProducerOutlivesItsTopic(t *testing.T) {
	ctx, client := newClient(t, servertest.Start(t, servertest.Options{}).KafkaAddrs(), kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(client)
	for range 2 {
		_, err := admin.CreateTopic(ctx, 1, 1, nil, "t")
		require.NoError(t, err)
		r, err := client.ProduceSync(ctx, kgo.StringRecord("a")).First()
		require.NoError(t, err)
		require.Zero(t, r.Offset)
		_, err = admin.DeleteTopic(ctx, "t")
		require.NoError(t, err)
	}
}
