package kafkaapi_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
)

func TestRestoreFencesEpochsAndProducers(t *testing.T) {
	node := servertest.Start(t, servertest.Options{}).Nodes[0]
	w, backup := dial(t, node.Kafka), t.TempDir()
	restart := func(whileStopped func()) {
		node.Stop()
		whileStopped()
		node.Start()
		w = dial(t, node.Kafka)
		w.awaitTopic("t", 1)
	}
	produce := func(producer int64, sequence int32) kmsg.ProduceResponseTopicPartition {
		b := batchOfSizes(1)
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, sequence
		return produced(w.do(produceRequest("t", b)))[0]
	}
	w.create("t", 1)
	require.Zero(t, produce(7, 0).ErrorCode)
	restart(func() {}) // the replica then knows that all its ops are committed
	restart(func() { require.NoError(t, os.CopyFS(backup, os.DirFS(node.Dir))) })
	require.Zero(t, produce(7, 1).ErrorCode)
	w.recreate("t") // clients see the epoch 1, which the backup lacks
	restart(func() {
		require.NoError(t, os.RemoveAll(node.Dir))
		require.NoError(t, os.CopyFS(node.Dir, os.DirFS(backup)))
		require.NoError(t, server.MarkRestored(node.Dir, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
	})

	require.Equal(t, "OUT_OF_ORDER_SEQUENCE_NUMBER", errorName(produce(7, 2).ErrorCode), "its previous batch is lost")
	require.EqualValues(t, 1, produce(8, 0).BaseOffset)
	epoch := w.metadata("t", false).Partitions[0].LeaderEpoch
	for old, end := range map[int32]int{0: 1, 1: 0} {
		require.Equal(t, []any{"ok", end}, w.epochEnd(epoch, old))
		fetch := fetchRequest("t", 1<<20, 2)
		p := &fetch.Topics[0].Partitions[0]
		p.CurrentLeaderEpoch = old
		require.Equal(t, "FENCED_LEADER_EPOCH", errorName(fetched(w.do(fetch))[0].ErrorCode))
		p.CurrentLeaderEpoch, p.LastFetchedEpoch = epoch, old
		require.EqualValues(t, end, fetched(w.do(fetch))[0].DivergingEpoch.EndOffset)
	}
	w.awaitCoordinator()
	require.Zero(t, w.commit(commitRequest("g", "t", 0, 2, "")))
	require.EqualValues(t, 2, w.committed("g", "t"))
}
