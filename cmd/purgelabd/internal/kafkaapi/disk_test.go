package kafkaapi_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// Deletions work while the node considers its disk full. Mounting a small disk to fill would need
// privileges, so the test instead reserves more free space than any disk has.
func TestDeletionsWorkOnAFullDisk(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	w := dial(t, n.Kafka)
	w.create("t", 1)
	w.awaitCoordinator()
	w.do(produceRequest("t", batchOfSizes(1, 1, 1)))
	require.Zero(t, w.commit(commitRequest("g", "t", 0, 1, "")))
	n.Stop()
	n.Args = append(n.Args, "--reserve-mib", fmt.Sprint(1<<30))
	n.Start()
	w = dial(t, n.Kafka)
	w.awaitTopic("t", 1)
	w.awaitCoordinator()

	require.Equal(t, "KAFKA_STORAGE_ERROR", errorName(produced(w.do(produceRequest("t", batchOfSizes(1))))[0].ErrorCode))
	require.Equal(t, "COORDINATOR_NOT_AVAILABLE", errorName(w.commit(commitRequest("g", "t", 0, 2, ""))))
	require.EqualValues(t, 1, w.committed("g", "t"))
	require.EqualValues(t, 2, w.deleteRecords("t", 2).LowWatermark)
	require.Len(t, recordsOf(t, fetched(w.do(fetchRequest("t", 1<<20, 2)))[0], 2), 1)
	require.Equal(t, "ok", errorName(w.deleteTopic("t")))
}
