package nats

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

func TestPurgeThatOverlapsALoweredLimitKeepsItsCount(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, jetStream := coreServer(t)
	requests, err := jetStream.SubscribeSync("$JS.API.>")
	require.NoError(t, err)
	require.NoError(t, jetStream.Flush())
	b := &broker{Config: adapter.Config{
		Addrs: []string{s.Addr().String()}, Topic: "test", Settings: adapter.Settings{"keep": "limit"}, MayLowerLimit: true,
	}}
	next := func() *nats.Msg {
		request, err := requests.NextMsgWithContext(ctx)
		require.NoError(t, err)
		return request
	}
	// begin sends a purge, which the server answers only when finish is called.
	begin := func(keep *uint32) (finish func() *uint32) {
		c, err := b.Connect(ctx, 0)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		count := make(chan *uint32, 1)
		go func() {
			answer, err := c.Do(ctx, &operation.Op{F: operation.Purge, Ask: operation.Ask{Keep: keep}})
			assert.NoError(t, err)
			count <- answer.Count
		}()
		request := next()
		return func() *uint32 {
			require.NoError(t, request.Respond([]byte(`{"purged":1}`)))
			if keep != nil { // a second update lifts the limit
				require.NoError(t, next().Respond([]byte(`{}`)))
			}
			return <-count
		}
	}
	one := new(uint32(1))

	finishEarlierPurge, finishLimit := begin(nil), begin(one)
	require.Equal(t, one, begin(nil)())
	finishLimit()
	require.Equal(t, one, finishEarlierPurge())
	require.Equal(t, one, begin(nil)())
}
