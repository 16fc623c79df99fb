// Package kafkaapi serves the topics of the advance design over the Kafka protocol.
// docs/server.md lists its limits and its differences from Kafka. These are minor ones: a new group does not wait for further
// members, and __consumer_offsets has its own format. After a producer's timestamp in the future, HTTP look-ups by time may
// return an earlier record than necessary.
//
// The package keeps no durable state of its own. Each Kafka record is one payload (package
// envelope), the replicas remember the sequence numbers of idempotent producers (op.Batch),
// and groups with their committed offsets are records of an internal topic (package group).
//
//	server.go, conn.go, request.go   connections, framing, limits and the table of APIs
//	partition.go                     reads of one partition, and the mapping of errors
//	epochs.go                        leader epochs, by which consumers notice reused offsets
//	batch.go, compression.go         Kafka's record batches
//	metrics.go                       the result of a request, for Prometheus
//	coordinator.go                   the driver of the group coordinator
//
// Each remaining file implements the APIs that it is named for.
package kafkaapi

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/metrics"
	"purgelab/cmd/purgelabd/internal/server"
)

// Config is what a Server needs. Broker and Budget are required.
type Config struct {
	Broker  *server.Broker
	Budget  *listen.Budget
	Metrics *metrics.Registry
	Logger  hclog.Logger
	// TransferTimeout is the time that a client has to send a request that it has begun,
	// or to read a response. 0 means 30 seconds.
	TransferTimeout time.Duration
	// AutoCreate lets a Metadata request create the topics that it names.
	AutoCreate bool
}

// Server answers Kafka clients on behalf of one node.
type Server struct {
	broker          *server.Broker
	budget          *listen.Budget
	metrics         *metrics.Registry
	log             hclog.Logger
	transferTimeout time.Duration
	autoCreate      bool
	groupCalls      chan groupCall
	clock           func() time.Time // of the group coordinator
	// decompressors limits concurrent decompressions, whose buffers are outside the memory budget.
	decompressors chan struct{}

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.RWMutex // read-locked by Serve
}

// New returns a server that does nothing until Serve.
func New(c Config) *Server {
	s := &Server{
		broker: c.Broker, budget: c.Budget, metrics: c.Metrics, log: c.Logger,
		transferTimeout: c.TransferTimeout, autoCreate: c.AutoCreate, clock: time.Now,
		groupCalls: make(chan groupCall), decompressors: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
	if s.log == nil {
		s.log = hclog.NewNullLogger()
	}
	if s.transferTimeout == 0 {
		s.transferTimeout = 30 * time.Second
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve accepts connections until Close, and then returns nil. It closes l.
func (s *Server) Serve(l *listen.Listener) error {
	s.running.RLock()
	defer s.running.RUnlock()
	var conns sync.WaitGroup
	defer conns.Wait()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { l.Close() })
	conns.Go(func() { s.coordinate(ctx) })
	for {
		c, err := l.Accept()
		switch {
		case err == nil && l.Full():
			c.Close() // the protocol has no message to refuse a connection; clients reconnect
		case err == nil:
			conns.Go(func() { s.serveConn(ctx, c) })
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		default: // such as a lack of file descriptors
			s.log.Warn("failed to accept a connection", "error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// Close closes the listener and all connections, and waits for their requests to end.
func (s *Server) Close() {
	s.cancel()
	s.running.Lock()
	defer s.running.Unlock()
}
