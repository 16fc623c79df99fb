package kafkaapi_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/servertest"
)

const maxConnections = 100

// serve starts a node, and an additional Kafka server on that node with the limits in config.
func serve(t *testing.T, config kafkaapi.Config) (addr string, node *servertest.Node) {
	node = servertest.Start(t, servertest.Options{}).Nodes[0]
	addr, _ = serveOn(t, node, config)
	dial(t, node.Kafka).create("t", 2)
	return addr, node
}

func serveOn(t *testing.T, node *servertest.Node, config kafkaapi.Config, adjust ...func(*kafkaapi.Server)) (string, *kafkaapi.Server) {
	config.Broker = node.Broker
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, served := kafkaapi.New(config), make(chan error)
	for _, f := range adjust {
		f(s)
	}
	go func() { served <- s.Serve(listen.Limit(l, maxConnections, nil)) }()
	t.Cleanup(func() {
		s.Close()
		require.NoError(t, <-served)
		require.Zero(t, config.Budget.Used(), "memory is still leased")
	})
	return l.Addr().String(), s
}

func (w *wire) requireClosed(name string) {
	require.NoError(w.t, w.SetReadDeadline(time.Now().Add(servertest.Patience)))
	n, err := io.Copy(io.Discard, w)
	require.NotErrorIs(w.t, err, os.ErrDeadlineExceeded, name)
	require.Zero(w.t, n, name)
}

func withSize(frame []byte, size int) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(size)), frame[4:]...)
}

func TestBadRequestsCostTheirConnection(t *testing.T) {
	addr, _ := serve(t, kafkaapi.Config{Budget: listen.NewBudget(64 << 20), TransferTimeout: time.Hour})
	bystander := dial(t, addr)
	produce, fetch := encode(produceRequest("t", batchOfSizes(10))), encode(fetchRequest("t", 1, 0))
	unacknowledged := produceRequest("missing", batchOfSizes(1))
	unacknowledged.Acks = 0
	// The library cannot encode this request, nor the response that repeats its name.
	longName := slices.Concat(binary.AppendUvarint(nil, 1+1<<15), bytes.Repeat([]byte("n"), 1<<15))
	deletion := bytes.Replace(encode(&kmsg.DeleteGroupsRequest{Groups: []string{"name"}}), []byte("\x05name"), longName, 1)
	for name, frame := range map[string][]byte{
		"negative size":           withSize(fetch, -1),
		"no header":               withSize(fetch, 3),
		"oversized Fetch":         withSize(fetch, 1<<20),
		"oversized Produce":       withSize(produce, 101<<20),
		"truncated Fetch":         withSize(fetch, len(fetch)-20),
		"truncated Produce":       withSize(produce, len(produce)-5),
		"Produce with extra byte": withSize(append(slices.Clone(produce), 0), len(produce)-3),
		"ConsumerGroupHeartbeat":  encode(&kmsg.ConsumerGroupHeartbeatRequest{}),
		"newer version":           kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.FetchRequest{Version: 13}, 1),
		"HTTP":                    []byte("GET / HTTP/1.1\r\n\r\n"),
		"oversized name":          withSize(deletion, len(deletion)-4),
		"failure with acks=0":     encode(unacknowledged),
	} {
		w := dial(t, addr)
		_, err := w.Write(frame)
		require.NoError(t, err)
		w.requireClosed(name)
	}
	require.Zero(t, bystander.listOffset("t", 0, -1).Offset, "a malformed Produce has no effect")

	answers := produced(bystander.do(produceRequest("t", batchOfSizes(kafkaapi.MaxBatchBytes), batchOfSizes(1))))
	require.Equal(t, []int16{kerr.MessageTooLarge.Code, 0}, []int16{answers[0].ErrorCode, answers[1].ErrorCode})
}

func TestSlowClientsAreDisconnected(t *testing.T) {
	budget := listen.NewBudget(256 << 20)
	addr, node := serve(t, kafkaapi.Config{Budget: budget, TransferTimeout: 300 * time.Millisecond})
	silent, stalled := dial(t, addr), dial(t, addr)
	_, err := stalled.Write(encode(produceRequest("t", batchOfSizes(1<<20)))[:100])
	require.NoError(t, err)
	silent.requireClosed("no request")
	stalled.requireClosed("half a request")

	// This client sends requests and reads no response.
	dial(t, node.Kafka).do(produceRequest("t", batchOfSizes(1<<20)))
	deaf := dial(t, addr)
	eventually(t, "the disconnection", func() bool {
		_, err := deaf.Write(encode(fetchRequest("t", 2<<20, 0)))
		return err != nil
	})
}

func TestStalledConnectionsAreReplacedAndWaitingFetchesAreNot(t *testing.T) {
	addr, _ := serve(t, kafkaapi.Config{Budget: listen.NewBudget(64 << 20), TransferTimeout: time.Hour})
	consumer, fetch := dial(t, addr), fetchRequest("t", 1<<20, 0)
	consumer.do(fetch)
	fetch.MinBytes, fetch.MaxWaitMillis = 1, 30_000
	consumer.send(fetch)
	for range 2 { // the second round replaces the whole first one
		for range maxConnections - 1 {
			_, err := dial(t, addr).Write(encode(produceRequest("t", batchOfSizes(1000)))[:100])
			require.NoError(t, err)
		}
		time.Sleep(1500 * time.Millisecond) // they have stalled by then
	}

	require.Zero(t, produced(dial(t, addr).do(produceRequest("t", batchOfSizes(1))))[0].ErrorCode)
	require.Len(t, recordsOf(t, fetched(consumer.receive(fetch))[0], 0), 1)
}

func TestOverloadIsRetriable(t *testing.T) {
	const size = 4 << 20
	budget := listen.NewBudget(size)
	addr, _ := serve(t, kafkaapi.Config{Budget: budget})
	w := dial(t, addr)
	codes := func() []string {
		return []string{
			errorName(produced(w.do(produceRequest("t", batchOfSizes(100<<10))))[0].ErrorCode),
			errorName(fetched(w.do(fetchRequest("t", 1<<20, 0)))[0].ErrorCode),
		}
	}
	require.Equal(t, []string{"ok", "ok"}, codes())
	others := budget.Lease()
	eventually(t, "an unused budget", func() bool { return others.Grow(size) == nil })
	require.Equal(t, []string{"NOT_ENOUGH_REPLICAS", "REPLICA_NOT_AVAILABLE"}, codes())
	others.Release()
	require.Equal(t, []string{"ok", "ok"}, codes())
	require.EqualValues(t, 2, w.listOffset("t", 0, -1).Offset)
}

func TestAdvertisedAPIs(t *testing.T) {
	w := dial(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
	// A client that is too new gets the list in version 0.
	_, err := w.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{Version: 99}, 7))
	require.NoError(t, err)
	resp := w.receive(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse)
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.ErrorCode)
	advertised := map[kmsg.Key]int16{}
	for _, api := range resp.ApiKeys {
		advertised[kmsg.Key(api.ApiKey)] = api.MaxVersion
	}
	require.Equal(t, versions, advertised)

	transactional := w.do(&kmsg.InitProducerIDRequest{TransactionalID: new("x")}).(*kmsg.InitProducerIDResponse)
	require.Equal(t, kerr.InvalidRequest.Code, transactional.ErrorCode)
}
