// Package listen opens the server's sockets and bounds what clients can consume.
//
// Every listener follows one rule: an address beyond loopback needs mutual TLS, unless the
// operator waives that explicitly. A Listener bounds the number of its connections, and a
// Budget, shared by all protocols, bounds the memory of the requests in progress.
package listen

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// ErrExposed is the refusal to listen beyond loopback without mutual TLS.
var ErrExposed = errors.New("listening beyond loopback needs mutual TLS (--tls-cert, --tls-key and --tls-ca) or --insecure")

// Security says how the listeners are protected.
type Security struct {
	TLS      *tls.Config // from LoadTLS; nil for plain connections
	Insecure bool        // allows plain connections beyond loopback
}

// Check returns an error if addr is not host:port, or if s does not allow listening on it.
// It opens no socket and resolves no name.
func (s Security) Check(addr string) error {
	host, _, err := Split(addr)
	if err != nil {
		return err
	}
	mutual := s.TLS != nil && s.TLS.ClientAuth == tls.RequireAndVerifyClientCert
	if !Loopback(host) && !mutual && !s.Insecure {
		return fmt.Errorf("%s: %w", addr, ErrExposed)
	}
	return nil
}

// Bind checks addr and opens a plain TCP listener on it. The caller adds TLS.
func (s Security) Bind(addr string) (net.Listener, error) {
	if err := s.Check(addr); err != nil {
		return nil, err
	}
	// The resolver could map localhost to any address.
	if host, port, _ := net.SplitHostPort(addr); strings.EqualFold(host, "localhost") {
		addr = net.JoinHostPort("127.0.0.1", port)
	}
	return net.Listen("tcp", addr)
}

// Split parses host:port with a numeric port. The host may be empty.
func Split(addr string) (host string, port int, err error) {
	host, digits, err := net.SplitHostPort(addr)
	number, bad := strconv.ParseUint(digits, 10, 16)
	if err != nil || bad != nil || strings.ContainsFunc(host, notInHost) {
		return "", 0, fmt.Errorf("%q is not host:port with a port from 0 to 65535", addr)
	}
	return host, int(number), nil
}

func notInHost(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`/\?#@,=`, r) }

// Loopback reports whether host is localhost or a loopback IP address. No other name
// counts, because what it resolves to can change.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// Wildcard reports whether host stands for all interfaces.
func Wildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.Unmap().IsUnspecified()
}

// spare is the number of connections that a Listener accepts beyond its limit, so that a
// protocol can answer them with a refusal.
const spare = 32

// Listener accepts a bounded number of connections and closes the rest at once.
type Listener struct {
	net.Listener
	tls   *tls.Config
	limit int64
	open  atomic.Int64
}

// Limit bounds the connections of l. If config is not nil, they use TLS, whose handshake
// is part of the first read and so falls under the caller's deadline.
func Limit(l net.Listener, connections int, config *tls.Config) *Listener {
	return &Listener{Listener: l, tls: config, limit: int64(connections)}
}

// Accept implements net.Listener. It returns the next connection. It still returns a few (the
// constant spare) beyond the connection limit, so that the caller can send them a refusal, and closes
// any further ones at once.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		counted := &conn{Conn: c, release: sync.OnceFunc(func() { l.open.Add(-1) })}
		switch {
		case l.open.Add(1) > l.limit+spare:
			counted.Close()
		case l.tls != nil:
			return tls.Server(counted, l.tls), nil
		default:
			return counted, nil
		}
	}
}

// Full reports whether more connections are open than the limit allows. The caller of
// Accept should then refuse the new connection in its protocol's way.
func (l *Listener) Full() bool { return l.open.Load() > l.limit }

type conn struct {
	net.Conn
	release func()
}

func (c *conn) Close() error {
	c.release()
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
