package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/model/op"
)

func TestProducerDoesNotMoveTheClockOfAppends(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	c, k, future := client{t, n.HTTP}, kafkaClient(t, n.Kafka), time.Now().Add(50*time.Minute)
	c.want("PUT /topics/t", `{"design":"advance"}`, 201, `{}`)
	require.NoError(t, k.ProduceSync(t.Context(), &kgo.Record{Timestamp: future}).FirstErr())
	appendNow := func(position string) {
		before := time.Now().UnixMilli()
		stamp := c.want("POST "+partition+"append", `{"payloads":["a"]}`, 200, `{"position":"`+position+`"}`)["timestamp"].(float64)
		require.WithinRange(t, time.UnixMilli(int64(stamp)), time.UnixMilli(before), time.Now())
		records := c.try("POST "+partition+"poll", strings.NewReader(`{"at":"`+position+`"}`), nil).body["records"].([]any)
		require.Subset(t, records[0], map[string]any{"timestamp": stamp, "payload": "a"})
	}
	appendNow("i1:g0:1")
	found, err := kadm.NewClient(k).ListOffsetsAfterMilli(t.Context(), future.UnixMilli(), "t")
	require.NoError(t, err)
	require.Equal(t, []int64{0, future.UnixMilli()}, []int64{found["t"][0].Offset, found["t"][0].Timestamp})

	c.want("POST "+partition+"purge", `{}`, 200, `{}`)
	appendNow("i1:g0:2")
	appendNow("i1:g0:3")
}

// The timestamps of appends never decrease, even after a message from a leader with a fast clock.
func TestTimestampsOfAppendsDoNotFall(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	c, future := client{t, n.HTTP}, time.Now().Add(50*time.Minute).UnixMilli()
	c.want("PUT /topics/t", `{"design":"advance"}`, 201, `{}`)
	c.want("POST "+partition+"poll", ``, 200, `{}`)
	_, err := n.Broker.Do(t.Context(), "t", 0, &op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}, Batch: &op.Batch{Producer: -1, Timestamp: op.Timestamp(future)}})
	require.NoError(t, err)
	require.EqualValues(t, future, c.want("POST "+partition+"append", `{"payloads":["b"]}`, 200, `{}`)["timestamp"])
}
