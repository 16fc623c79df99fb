package kafkaapi

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/group"
	"purgelab/cmd/purgelabd/internal/listen"
)

const (
	idleTimeout = 10 * time.Minute
	// maxInFlight is the number of requests that wait for their turn on one connection.
	maxInFlight = 8
)

// conn is one client connection. One goroutine reads requests, and another completes them
// and writes their responses in the same order.
//
// Kafka runs the requests of a connection one at a time. Here consecutive Produce requests
// overlap, because the broker keeps their order, so that they can share an fsync.
type conn struct {
	*Server
	socket net.Conn
	ctx    context.Context // ends when the socket is closed
	// memory has the leases of the requests, and disconnect closes the socket when the budget takes them back.
	memory     *listen.Client
	disconnect func()
	// reading ends when the client has stopped sending, which ends its long poll.
	reading    context.Context
	queue      chan *request
	unanswered sync.WaitGroup
	// afterFailure holds, for each partition whose last batch failed, the sequence after
	// that batch. Only the writing goroutine uses it.
	afterFailure map[partition]sequence
	// membership belongs to the group coordinator's goroutine.
	membership group.Connection
}

func (s *Server) serveConn(ctx context.Context, socket net.Conn) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() {
		if err := context.Cause(ctx); errors.Is(err, listen.ErrEvicted) {
			s.log.Info("closing connection", "client", socket.RemoteAddr(), "error", err)
		}
		socket.Close()
	})
	reading, stopReading := context.WithCancel(ctx)
	c := &conn{
		Server: s, socket: socket, ctx: ctx, reading: reading,
		memory: s.budget.Client(), disconnect: func() { cancel(listen.ErrEvicted) },
		queue: make(chan *request, maxInFlight), afterFailure: map[partition]sequence{},
	}
	go func() {
		defer close(c.queue)
		defer stopReading()
		c.logClose(c.readRequests())
	}()
	for r := range c.queue {
		if err := c.respond(r); err != nil {
			c.logClose(err)
			cancel(nil)
		}
		r.lease.Release()
		c.unanswered.Done()
	}
}

func (c *conn) logClose(err error) {
	if err != nil && c.ctx.Err() == nil {
		c.log.Info("closing connection", "client", c.socket.RemoteAddr(), "error", err)
	}
}

// readRequests queues requests until the client stops sending or sends a bad one.
func (c *conn) readRequests() (err error) {
	defer func() {
		// All client input is decoded here, so a panic in a decoder closes only this connection.
		if v := recover(); v != nil {
			c.log.Error("panic while decoding a request", "panic", v, "stack", string(debug.Stack()))
			err = errors.New("internal error")
		}
	}()
	in := bufio.NewReader(c.socket)
	// The first request, with the TLS handshake before it, must come soon.
	timeout, exclusive := c.transferTimeout, false
	c.socket.SetWriteDeadline(time.Now().Add(timeout))
	for {
		c.socket.SetReadDeadline(time.Now().Add(timeout))
		if _, err := in.Peek(1); err != nil {
			return nil
		}
		if exclusive {
			c.unanswered.Wait()
		}
		c.socket.SetReadDeadline(time.Now().Add(c.transferTimeout))
		r, err := c.accept(in)
		if err != nil {
			return err
		}
		timeout, exclusive = idleTimeout, r.key != kmsg.Produce
		c.unanswered.Add(1)
		c.queue <- r
	}
}

// respond completes a request and writes its response.
func (c *conn) respond(r *request) error {
	done := listen.Serving(c.socket)
	resp, err := r.complete()
	done()
	r.count(resp, err)
	if resp == nil {
		return err
	}
	out := binary.BigEndian.AppendUint32(make([]byte, 4, 256), uint32(r.correlation))
	if resp.IsFlexible() && r.key != kmsg.ApiVersions {
		out = append(out, 0) // no tagged fields
	}
	out = resp.AppendTo(out)
	if out == nil {
		return fmt.Errorf("a name in a request of %s is longer than the protocol allows", r.key.Name())
	}
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	c.socket.SetWriteDeadline(time.Now().Add(c.transferTimeout))
	r.dropRecords(resp, len(out))
	r.lease.Sending(c.disconnect)
	if _, err := c.socket.Write(out); err != nil {
		return fmt.Errorf("write the response to %s: %w", r.key.Name(), err)
	}
	return nil
}
