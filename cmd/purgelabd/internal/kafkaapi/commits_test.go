package kafkaapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// commitIn commits an offset of the topic t that was read in a leader epoch, and returns the error's name.
func (w *wire) commitIn(group string, epoch int32, offset int64) string {
	req := commitRequest(group, "t", 0, offset, "")
	req.Topics[0].Partitions[0].LeaderEpoch = epoch
	var code int16
	eventually(w.t, "a decision", func() bool {
		code = w.commit(req)
		return code != kerr.CoordinatorLoadInProgress.Code
	})
	return errorName(code)
}

func TestCommitsEndWithTheirEpoch(t *testing.T) {
	const refused = "OFFSET_OUT_OF_RANGE"
	node := servertest.Start(t, servertest.Options{}).Nodes[0]
	w := dial(t, node.Kafka)
	w.create("t", 1)
	w.awaitCoordinator()
	w.do(produceRequest("t", batchOfSizes(1, 1, 1, 1)))
	require.Zero(t, w.deleteRecords("t", -1).ErrorCode)
	require.Equal(t, "ok", w.commitIn("g", 0, 3), "a purge reuses no offset")

	w.recreate("t")
	w.do(produceRequest("t", batchOfSizes(1, 1, 1, 1, 1)))
	require.Equal(t, refused, w.commitIn("g", 0, 4))
	require.EqualValues(t, -1, w.committed("g", "t"))
	require.Equal(t, "ok", w.commitIn("g", 0, 0), "a consumer that has noticed the end of the epoch")
	require.Equal(t, "ok", w.commitIn("g", -1, 4), "nothing shows where this offset is from")
	require.Equal(t, "ok", w.commitIn("ahead", 1, 9))

	// Epoch 1 ends at 5, as if the offsets up to 9 had been lost.
	node.Stop()
	node.Start()
	w = dial(t, node.Kafka)
	w.awaitTopic("t", 1)
	w.awaitCoordinator()
	require.NoError(t, node.Broker.SealPartition(t.Context(), "t", 0, 2))
	eventually(t, "the next incarnation", func() bool { return w.listOffset("t", 0, -1).LeaderEpoch == 2 })
	w.do(produceRequest("t", batchOfSizes(1, 1, 1, 1, 1)))
	require.Equal(t, refused, w.commitIn("g", 0, 1))
	require.Equal(t, refused, w.commitIn("g", 1, 6))
	require.Equal(t, "ok", w.commitIn("g", 1, 5))
	require.Equal(t, "ok", w.commitIn("g", 2, 6))
	require.EqualValues(t, 6, w.committed("g", "t"))
	require.EqualValues(t, 5, w.committed("ahead", "t"))
}
