package nats

import (
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestTopicsShareAConnectionUntilTheServerStops(t *testing.T) {
	dir := t.TempDir()
	start := func(port int) *server.Server {
		s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: port, NoSigs: true, JetStream: true, StoreDir: dir})
		require.NoError(t, err)
		s.Start()
		t.Cleanup(s.Shutdown)
		require.True(t, s.ReadyForConnections(time.Minute))
		return s
	}
	s := start(server.RANDOM_PORT)
	addr := s.Addr().(*net.TCPAddr)
	open, release := Target.Pool()
	defer release()
	connect := func(topic string) adapter.Client {
		b, err := open(adapter.Config{Addrs: []string{addr.String()}, Topic: topic, Replicas: 1, Local: true})
		require.NoError(t, err)
		_, err = b.Create(t.Context())
		require.NoError(t, err)
		c, err := b.Connect(t.Context(), 0)
		require.NoError(t, err)
		return c
	}
	request := &operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"m"}, Subject: "a"}}
	requireAppendAt := func(c adapter.Client, sequence int64) {
		answer, err := c.Do(t.Context(), request)
		require.NoError(t, err)
		require.Equal(t, sequence, answer.Position.Offset)
	}

	first, second := connect("first"), connect("second")
	requireAppendAt(first, 1)
	require.Equal(t, 1, s.NumClients())
	first.Close()
	requireAppendAt(second, 1)

	s.Shutdown()
	<-second.(*client).conn.closed
	start(addr.Port)
	again := connect("second")
	_, err := second.Do(t.Context(), request)
	require.ErrorIs(t, err, adapter.ErrNoEffect, "a client of the stopped server must not reach the new one")
	requireAppendAt(again, 2)
}
