package nats

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

func TestCreationWaitsForTheMetadataLeader(t *testing.T) {
	s, jetStream := coreServer(t)
	b := &broker{Config: adapter.Config{Addrs: []string{s.Addr().String()}, Topic: "test"}}
	replies := make(chan string, 3)
	_, err := jetStream.Subscribe("$JS.API.CONSUMER.NAMES.test", func(request *nats.Msg) { _ = request.Respond([]byte(<-replies)) })
	require.NoError(t, err)
	require.NoError(t, jetStream.Flush())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	await := func(c *client) error { return c.awaitAssignments(ctx) }

	replies <- fmt.Sprintf(`{"error":{"err_code":%d}}`, streamNotFound)
	replies <- fmt.Sprintf(`{"total":%d}`, len(b.consumers())-1)
	replies <- fmt.Sprintf(`{"total":%d}`, len(b.consumers()))
	require.NoError(t, b.with(ctx, await))
	require.Empty(t, replies)

	replies <- `{"error":{"err_code":10039,"description":"not enabled for account"}}`
	require.ErrorContains(t, b.with(ctx, await), "not enabled for account")
}
