package listen

import (
	"container/list"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// spare is the number of connections that a Listener accepts beyond its limit, so that a
// protocol can answer them with a refusal.
const spare = 32

// Listener bounds the number of its connections. At the limit, a new connection replaces the one whose
// client has kept the server waiting longest, if that client has stalled. The server waits for a client
// at all times except between Serving and the end of that request's work.
type Listener struct {
	net.Listener
	tls   *tls.Config
	limit int
	now   func() time.Time

	mu      sync.Mutex
	open    int
	waiting list.List // of the open *conn without a request in service, in the order of their field since
}

// Limit bounds the connections of l. If config is not nil, they use TLS, whose handshake
// is part of the first read and so falls under the caller's deadline.
func Limit(l net.Listener, connections int, config *tls.Config) *Listener {
	return &Listener{Listener: l, tls: config, limit: connections, now: time.Now}
}

// Accept implements net.Listener. It returns the next connection. It still returns a few (the
// constant spare) beyond the connection limit, so that the caller can send them a refusal, and closes
// any further ones at once.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		socket, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &conn{Conn: socket, listener: l}
		switch {
		case !l.admit(c):
			socket.Close()
		case l.tls != nil:
			return tls.Server(c, l.tls), nil
		default:
			return c, nil
		}
	}
}

// admit counts c, after closing the stalled connections that are in its way. It returns false if c has no place.
func (l *Listener) admit(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.open >= l.limit && l.waiting.Len() > 0 {
		oldest := l.waiting.Front().Value.(*conn)
		if l.now().Sub(oldest.since) < stalled {
			break
		}
		oldest.release()
		oldest.Conn.Close()
	}
	if l.open >= l.limit+spare {
		return false
	}
	l.open++
	c.startWaiting()
	return true
}

// Full reports whether more connections are open than the limit allows. The caller of
// Accept should then refuse the new connection in its protocol's way.
func (l *Listener) Full() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open > l.limit
}

// Serving notes that the server is working on a complete request from socket, which a Listener has accepted.
// No other connection replaces socket until the caller calls done, which it does before it writes the response.
func Serving(socket net.Conn) (done func()) {
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	c := socket.(*conn)
	c.addRequests(1)
	return func() { c.addRequests(-1) }
}

// conn is a connection that its listener counts. The listener's lock guards the fields below listener.
type conn struct {
	net.Conn
	listener *Listener

	released bool
	requests int           // in service
	place    *list.Element // in listener.waiting, or nil
	since    time.Time     // the beginning of the wait
}

func (c *conn) addRequests(n int) {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	c.stopWaiting()
	c.requests += n
	if c.requests == 0 && !c.released {
		c.startWaiting()
	}
}

func (c *conn) startWaiting() {
	c.place, c.since = c.listener.waiting.PushBack(c), c.listener.now()
}

func (c *conn) stopWaiting() {
	if c.place != nil {
		c.listener.waiting.Remove(c.place)
		c.place = nil
	}
}

// release frees the connection's place. Further calls do nothing.
func (c *conn) release() {
	if !c.released {
		c.released = true
		c.listener.open--
		c.stopWaiting()
	}
}

func (c *conn) Close() error {
	c.listener.mu.Lock()
	c.release()
	c.listener.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite closes the sending half of the TCP connection. net/http calls it so that a client that
// is still sending its request receives the error response instead of a connection reset.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}
