package kafkaapi_test

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/servertest"
)

// stall sends a request, and reads only the size of its response.
func stall(t *testing.T, addr string, req kmsg.Request) {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.(*net.TCPConn).SetReadBuffer(4<<10))
	_, err = conn.Write(encode(req))
	require.NoError(t, err)
	_, err = io.ReadFull(conn, make([]byte, 4))
	require.NoError(t, err)
}

func TestSlowConsumersDoNotStarveOthers(t *testing.T) {
	addr := servertest.Start(t, servertest.Options{Args: func(int) []string { return []string{"--request-timeout", "1h"} }}).Nodes[0].Kafka
	w := dial(t, addr)
	w.create("t", 1)
	batch := batchOfSizes(slices.Repeat([]int{10_000}, 90)...)
	for range 19 {
		require.Zero(t, produced(w.do(produceRequest("t", batch)))[0].ErrorCode)
	}
	all := fetchRequest("t", 1<<30, 0)
	all.MaxBytes = 1 << 30
	for slow := 1; slow <= 8; slow++ {
		stall(t, addr, all)
		require.Zero(t, produced(w.do(produceRequest("t", batch)))[0].ErrorCode, "%d slow consumers", slow)
		require.Greater(t, len(recordsOf(t, fetched(w.do(fetchRequest("t", 1<<20, 0)))[0], 0)), 90, "%d slow consumers", slow)
	}
}

func TestStalledProducersDoNotStarveOthers(t *testing.T) {
	const size = 8 << 20
	for name, request := range map[string][]byte{
		"within a batch":  encode(produceRequest("t", batchOfSizes(2<<20))),
		"between batches": encode(produceRequest("t", batchOfSizes(1<<20-1000), batchOfSizes(1<<20))),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			budget := listen.NewBudget(size)
			addr, _ := serve(t, kafkaapi.Config{Budget: budget, TransferTimeout: time.Hour})
			var stalled []*wire
			for i := range int64(3) {
				stalled = append(stalled, dial(t, addr))
				_, err := stalled[i].Write(request[:1<<20+1000])
				require.NoError(t, err)
				eventually(t, "the bytes", func() bool { return budget.Used() >= (i+1)<<20 })
			}
			require.Less(t, budget.Used(), int64(3*(1<<20+100<<10)), "a client holds what it has sent")

			w := dial(t, addr)
			require.Zero(t, produced(w.do(produceRequest("t", batchOfSizes(1))))[0].ErrorCode)
			require.Zero(t, fetched(w.do(fetchRequest("t", 1<<20, 0)))[0].ErrorCode)
			require.Zero(t, w.deleteRecords("t", -1).ErrorCode)
			eventually(t, "a large batch", func() bool { return produced(w.do(produceRequest("t", batchOfSizes(3<<20))))[0].ErrorCode == 0 })
			stalled[0].requireClosed("the first to stall")
		})
	}
}
