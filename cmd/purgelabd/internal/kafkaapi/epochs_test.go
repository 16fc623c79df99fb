package kafkaapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// epochEnd returns the error and the offset with which a client that knows the epoch current learns
// where the epoch old of the topic t ends.
func (w *wire) epochEnd(current, old int32) []any {
	req := &kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: current, LeaderEpoch: old}},
	}}}
	p := w.do(req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
	return []any{errorName(p.ErrorCode), int(p.EndOffset)}
}

func TestEpochsEndWhereOffsetsMayBeReused(t *testing.T) {
	node := servertest.Start(t, servertest.Options{}).Nodes[0]
	w := dial(t, node.Kafka)
	w.create("t", 1)
	w.do(produceRequest("t", batchOfSizes(1, 1, 1, 1)))
	require.Equal(t, []any{"ok", 4}, w.epochEnd(0, 0))

	w.recreate("t")
	w.do(produceRequest("t", batchOfSizes(1, 1, 1, 1, 1)))
	require.EqualValues(t, 1, w.metadata("t", false).Partitions[0].LeaderEpoch)
	require.EqualValues(t, 1, w.listOffset("t", 0, -1).LeaderEpoch)
	require.Equal(t, []any{"ok", 0}, w.epochEnd(1, 0))
	fetch := fetchRequest("t", 1<<20, 4)
	for epoch, want := range map[int32]string{-1: "ok", 0: "FENCED_LEADER_EPOCH", 1: "ok", 2: "UNKNOWN_LEADER_EPOCH"} {
		fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
		p := fetched(w.do(fetch))[0]
		require.Equal(t, want, errorName(p.ErrorCode))
		require.Equal(t, want, w.epochEnd(epoch, 0)[0])
		if want == "ok" {
			require.EqualValues(t, 1, recordsOf(t, p, 4)[0].LeaderEpoch)
		}
	}

	fetch.Topics[0].Partitions[0].CurrentLeaderEpoch, fetch.Topics[0].Partitions[0].LastFetchedEpoch = 1, 0
	diverged := fetched(w.do(fetch))[0]
	require.Empty(t, diverged.RecordBatches)
	require.Equal(t, []int64{0, 0}, []int64{int64(diverged.DivergingEpoch.Epoch), diverged.DivergingEpoch.EndOffset})

	require.Zero(t, w.deleteRecords("t", 3).ErrorCode)
	node.Stop() // the replica then knows that all its ops are committed
	node.Start()
	w = dial(t, node.Kafka)
	w.awaitTopic("t", 1)
	require.NoError(t, node.Broker.SealPartition(t.Context(), "t", 0, 2))
	eventually(t, "the next incarnation", func() bool { return w.listOffset("t", 0, -1).LeaderEpoch == 2 })
	w.do(produceRequest("t", batchOfSizes(1, 1)))
	for epoch, end := range map[int32]int{-1: -1, 0: 0, 1: 5, 2: 7, 3: -1} {
		require.Equal(t, []any{"ok", end}, w.epochEnd(2, epoch), "epoch %d", epoch)
	}
	for offset, end := range map[int64]int64{5: -1, 6: 5} {
		fetch = fetchRequest("t", 1<<20, offset)
		fetch.Topics[0].Partitions[0].LastFetchedEpoch = 1
		require.Equal(t, end, fetched(w.do(fetch))[0].DivergingEpoch.EndOffset, "offset %d", offset)
	}
}

func TestConsumerWithoutAGroupReadsAllOfTheSuccessor(t *testing.T) {
	addrs := servertest.Start(t, servertest.Options{}).KafkaAddrs()
	w := dial(t, addrs[0])
	w.create("t", 1)
	w.do(produceRequest("t", batchOfSizes(1, 1, 1)))
	ctx, client := newClient(t, addrs, kgo.ConsumeTopics("t"), kgo.FetchMaxWait(pace))
	consume(ctx, t, client, 3)
	client.PauseFetchTopics("t")

	w.recreate("t")
	w.do(produceRequest("t", batchOfSizes(2, 2, 2, 2, 2)))
	client.ResumeFetchTopics("t")
	var records []*kgo.Record
	for len(records) == 0 {
		records = client.PollFetches(ctx).Records()
		require.NoError(t, ctx.Err())
	}
	require.Zero(t, records[0].Offset)
}
