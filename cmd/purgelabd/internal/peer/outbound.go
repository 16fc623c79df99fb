package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// errNoCluster closes a connection after the handshake, because the cluster is not formed yet.
var errNoCluster = errors.New("the cluster has not been formed yet")

// link is the connection to one node, with its queue.
type link struct {
	to   int
	wake chan struct{} // signals that the queue may be non-empty

	mu    sync.Mutex
	hello Hello
	up    bool
	queue []byte // encoded frames, sent in one write
}

func (l *link) enqueue(payload []byte) bool {
	l.mu.Lock()
	ok := l.up && len(l.queue) < maxQueued
	if ok {
		l.queue = appendFrame(l.queue, payload)
	}
	l.mu.Unlock()
	if ok {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
	return ok
}

func (l *link) setUp(up bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up, l.queue = up, nil
}

// maintain keeps a link connected. It logs the first failure, and then at most one per interval.
func (t *Transport) maintain(l *link) {
	const logEvery = 30 * time.Second
	var logged time.Time
	for {
		connected, err := t.connect(l)
		if t.ctx.Err() != nil {
			return
		}
		if !errors.Is(err, errNoCluster) && (connected || time.Since(logged) > logEvery) {
			logged = time.Now()
			t.cfg.Logger.Warn("no connection to peer", "peer", l.to, "address", t.cfg.Addrs[l.to-1], "error", err)
		}
		if !t.pause() {
			return
		}
	}
}

// connect dials a node and sends to it until the connection fails.
func (t *Transport) connect(l *link) (connected bool, err error) {
	conn, err := t.dial(t.cfg.Addrs[l.to-1])
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(t.ctx, func() { abort(conn) })()
	if err := t.greet(conn, l); err != nil {
		return false, err
	}
	l.setUp(true)
	defer l.setUp(false)
	t.cfg.Logger.Info("connected to peer", "peer", l.to)

	silent := make(chan error, 1)
	t.running.Go(func() {
		_, err := io.Copy(io.Discard, watchedReader{conn})
		silent <- fmt.Errorf("connection lost: %w", cmp.Or(err, io.EOF))
		abort(conn) // a write may be blocked
	})
	return true, l.write(conn, silent)
}

// abort closes a connection without waiting to send a TLS alert.
func abort(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	conn.Close()
}

func (t *Transport) dial(addr string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: handshakeTimeout}
	if t.cfg.TLS == nil {
		return dialer.DialContext(t.ctx, "tcp", addr)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: t.cfg.TLS}).DialContext(t.ctx, "tcp", addr)
}

// greet exchanges handshake messages (Hello) on a connection that this node has dialled.
func (t *Transport) greet(conn net.Conn, l *link) error {
	own := t.cfg.Hello()
	own.To = l.to
	if err := errors.Join(conn.SetDeadline(time.Now().Add(handshakeTimeout)), writeHello(conn, own)); err != nil {
		return err
	}
	h, err := readHello(conn)
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	if h.From != l.to {
		return fmt.Errorf("node %d answered at the address of node %d", h.From, l.to)
	}
	if err := h.check(&own); err != nil {
		return err
	}
	l.mu.Lock()
	l.hello = h
	l.mu.Unlock()
	t.cfg.Met(h)
	if h.Cluster == 0 || own.Cluster == 0 {
		return errNoCluster
	}
	return conn.SetDeadline(time.Time{})
}

// write sends the link's queued messages whenever there are any. Messages that are queued during one
// socket write are sent together in the next.
func (l *link) write(conn net.Conn, failed <-chan error) error {
	heartbeat := time.NewTicker(heartbeatEvery)
	defer heartbeat.Stop()
	var batch []byte
	for {
		select {
		case <-l.wake:
		case <-heartbeat.C:
			l.enqueue(nil)
		case err := <-failed:
			return err
		}
		if cap(batch) > keptBuffer {
			batch = nil
		}
		l.mu.Lock()
		batch, l.queue = l.queue, batch[:0]
		l.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		if _, err := conn.Write(batch); err != nil {
			return err
		}
	}
}
