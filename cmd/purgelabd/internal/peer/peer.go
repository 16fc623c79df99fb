// Package peer carries messages between the nodes of a cluster over TCP, with optional
// mutual TLS. Delivery is best effort: messages to a node that is unreachable or slow are
// dropped, and raft repeats what matters.
//
// Each node dials every other node and sends on that connection alone. Addresses only say
// where to dial. A node's identity is the ID in its hello, which both sides send first:
//
//	hello   "PLP", a version byte, and a frame that holds a Hello as JSON
//	frame   payload length u32, CRC-32C of the payload u32, payload (little endian)
//
// Messages follow only if both sides name the same cluster ID. Each side also sends an empty
// frame every second, so that a dead link is noticed. Any violation closes that connection
// and nothing else.
package peer

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	handshakeTimeout = 5 * time.Second
	heartbeatEvery   = time.Second
	// silenceTimeout closes a connection on which no byte has arrived.
	silenceTimeout = 5 * time.Second
	// redialDelay is the pause between attempts to connect.
	redialDelay = 50 * time.Millisecond
	// maxHandshakes limits the accepted connections that have not identified themselves.
	maxHandshakes = 64
	// maxQueued is the number of unsent bytes at which further messages to a node are dropped.
	maxQueued = 32 << 20
	// keptBuffer is the largest buffer that is reused.
	keptBuffer = 1 << 20
)

// Config describes this node's end of the transport.
type Config struct {
	// Addrs[i] is where node i+1 is dialled.
	Addrs    []string
	Listener net.Listener
	// TLS, if not nil, is used to dial and to accept. Clients must present a certificate.
	TLS *tls.Config
	// Hello returns this node's current hello, without To.
	Hello func() Hello
	// Met is called with the hello of a node that this node has dialled.
	Met func(Hello)
	// Receive handles a message, which is valid only during the call. An error closes the
	// connection. Calls for different connections are concurrent.
	Receive func(from int, payload []byte) error
	Logger  hclog.Logger
}

// Transport sends messages to the other nodes of the cluster and receives theirs. It is safe for
// concurrent use.
type Transport struct {
	cfg       Config
	serverTLS *tls.Config
	links     []*link // by node ID - 1; nil for this node
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup

	mu       sync.Mutex
	inbound  map[int]net.Conn // the latest connection from each node
	lastWarn time.Time
}

// New returns a transport that drops every message until Start is called.
func New(c Config) *Transport {
	t := &Transport{cfg: c, links: make([]*link, len(c.Addrs)), inbound: map[int]net.Conn{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if c.TLS != nil {
		t.serverTLS = c.TLS.Clone()
		t.serverTLS.ClientAuth = tls.RequireAndVerifyClientCert
	}
	for i := range c.Addrs {
		if i+1 != c.Hello().From {
			t.links[i] = &link{to: i + 1, wake: make(chan struct{}, 1)}
		}
	}
	return t
}

// Start begins to accept connections from the other nodes and to dial them.
func (t *Transport) Start() {
	if t.cfg.Listener != nil {
		t.running.Go(t.accept)
	}
	for _, l := range t.links {
		if l != nil {
			t.running.Go(func() { t.maintain(l) })
		}
	}
}

// Send queues a copy of a non-empty message without blocking. If it returns false, the message
// was dropped and will never arrive.
func (t *Transport) Send(to int, payload []byte) bool {
	l := t.link(to)
	return l != nil && len(payload) <= MaxFrame && l.enqueue(payload)
}

// Peer returns a node's last handshake message, and whether messages can be sent to it now.
func (t *Transport) Peer(id int) (h Hello, connected bool) {
	l := t.link(id)
	if l == nil {
		return h, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hello, l.up
}

// Close closes the listener and all connections, and waits for the last call of Receive.
func (t *Transport) Close() {
	t.cancel()
	if t.cfg.Listener != nil {
		t.cfg.Listener.Close()
	}
	t.running.Wait()
}

func (t *Transport) link(id int) *link {
	if id < 1 || id > len(t.links) {
		return nil
	}
	return t.links[id-1]
}

// pause waits for redialDelay, and reports whether the transport is still open.
func (t *Transport) pause() bool {
	select {
	case <-time.After(redialDelay):
		return true
	case <-t.ctx.Done():
		return false
	}
}

// watchedReader fails if the connection is silent for too long.
type watchedReader struct{ conn net.Conn }

func (r watchedReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}
