package nats

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// coreServer starts a server without JetStream, and returns a connection on which a test can play that part.
func coreServer(t *testing.T) (*server.Server, *nats.Conn) {
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true})
	require.NoError(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	require.True(t, s.ReadyForConnections(time.Minute))
	jetStream, err := nats.Connect(s.ClientURL(), nats.Timeout(time.Minute))
	require.NoError(t, err)
	t.Cleanup(jetStream.Close)
	return s, jetStream
}

// A delivery belongs to its own pull, whenever it arrives.
func TestLateDeliveries(t *testing.T) {
	s, jetStream := coreServer(t)
	delivered := func(consumer string, sequence int) *nats.Msg {
		return &nats.Msg{Reply: fmt.Sprintf("$JS.ACK.test.%s.1.%d.%d.0.0", consumer, sequence, sequence), Data: fmt.Append(nil, "m", sequence)}
	}
	ended := func(pending string) *nats.Msg {
		return &nats.Msg{Header: nats.Header{"Status": {"408"}, pendingHeader: {pending}}}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var warnings []string
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	b, err := Target.Open(adapter.Config{Addrs: []string{s.Addr().String()}, Topic: "test", Warn: warn})
	require.NoError(t, err)
	c, err := b.Connect(t.Context(), 0)
	require.NoError(t, err)
	defer c.Close()
	replies := make(chan []*nats.Msg, 1)
	_, err = jetStream.Subscribe("$JS.API.>", func(request *nats.Msg) {
		for _, m := range <-replies {
			m.Subject, m.Sub = request.Reply, request.Sub
			c.(*client).replies <- m // a server lets no client publish a delivery
		}
	})
	require.NoError(t, err)
	require.NoError(t, jetStream.Flush())
	do := func(o operation.Op, messages ...*nats.Msg) (payloads []op.Payload) {
		replies <- messages
		answer, err := c.Do(ctx, &o)
		require.NoError(t, err)
		for _, r := range answer.Records {
			payloads = append(payloads, r.Payload)
		}
		return payloads
	}
	pull := func(consumer string) operation.Op {
		return operation.Op{F: operation.Poll, Ask: operation.Ask{Key: consumer, Max: new(uint32(5))}}
	}

	require.Equal(t, []op.Payload{"m1"}, do(pull("a"), delivered("a", 1), ended("4")))
	require.Empty(t, warnings)
	require.Equal(t, []op.Payload{"m2", "m3"}, do(pull("a"), delivered("a", 2), ended("3"), delivered("a", 3)))
	require.Equal(t, []op.Payload{"m1"}, do(pull("b"), delivered("a", 4), delivered("b", 1), ended("4")))
	do(operation.Op{F: operation.Purge}, delivered("a", 5), &nats.Msg{Data: []byte(`{"purged":5}`)})
	require.Len(t, warnings, 3)
	require.Contains(t, warnings[1], "sequence 4 to a after its pull had ended")
}
