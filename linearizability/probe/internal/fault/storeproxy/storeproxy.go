// Package storeproxy stands between a broker and its Postgres or S3 server. Each statement or HTTP request is a call
// that a fault can hold, fail or precede with a kill.
//
// The proxy passes on every byte that a signature or a login covers. The name of a call has no value, header or
// query, so no credential reaches a report.
package storeproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"purgelab/impl/vfs/powerfs"
)

// tlsHandshake is the first byte of a TLS connection.
const tlsHandshake = 0x16

// injectedText is the message of each error that the proxy makes up.
const injectedText = "from purgelab's proxy"

// fallbackTime is how long a client that only prefers TLS may take to connect again without it.
const fallbackTime = 3 * time.Second

// ErrTLS is the refusal of an encrypted connection.
var ErrTLS = errors.New("the store's proxy must read each call, so it takes no TLS; use sslmode=disable or an http:// endpoint, on a server that allows that")

// Server is the store that a proxy forwards to.
type Server struct {
	// Kind is the kind of its calls, and Addr is host:port.
	Kind, Addr string
}

// Parse returns the server of a URL. Its errors repeat nothing of the URL, which may hold a password.
func Parse(text string) (Server, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "":
	case u.Scheme == "https" || slices.Contains([]string{"require", "verify-ca", "verify-full"}, u.Query().Get("sslmode")):
		return Server{}, ErrTLS
	case u.Scheme == "postgres" || u.Scheme == "postgresql":
		return Server{powerfs.SQL, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "5432"))}, nil
	case u.Scheme == "http":
		return Server{powerfs.HTTP, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))}, nil
	}
	return Server{}, errors.New("expected postgres://HOST:PORT, or http://HOST:PORT for S3")
}

// String returns a URL that Parse accepts, and that has no login.
func (s Server) String() string {
	if s.Kind == powerfs.SQL {
		return "postgres://" + s.Addr
	}
	return "http://" + s.Addr
}

// Proxy serves one node on loopback. It is safe for concurrent use.
type Proxy struct {
	powerfs.Store
	server   Server
	listener net.Listener
	stop     context.CancelFunc
	used     atomic.Bool
	failure  atomic.Pointer[error]
	// declined is when a client of Postgres first left after it was denied TLS. plain is set once one has done without.
	declined atomic.Pointer[time.Time]
	plain    atomic.Bool
}

// Start starts a proxy. The caller must Close it.
func Start(server Server) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &Proxy{server: server, listener: listener, stop: stop}
	if server.Kind == powerfs.SQL {
		go p.servePostgres(ctx)
	} else {
		go p.serveHTTP(ctx)
	}
	return p, nil
}

// Addr returns the proxy's host:port.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Used reports whether the proxy has seen a call.
func (p *Proxy) Used() bool { return p.used.Load() }

// Err returns the first reason for which the proxy could not serve a connection, or nil. It may wait for fallbackTime.
func (p *Proxy) Err() error {
	for since := p.declined.Load(); since != nil && !p.plain.Load(); time.Sleep(10 * time.Millisecond) {
		if time.Since(*since) > fallbackTime {
			return ErrTLS
		}
	}
	return *cmp.Or(p.failure.Load(), new(error))
}

// Close ends all connections.
func (p *Proxy) Close() error {
	defer p.stop()
	return p.listener.Close()
}

func (p *Proxy) fail(err error) { p.failure.CompareAndSwap(nil, &err) }

func (p *Proxy) intercept(c powerfs.Call) (failure powerfs.Failure, answered func() bool) {
	p.used.Store(true)
	c.Kind = p.server.Kind
	return p.Intercept(c)
}

// dial connects to the store, which is the only address that the proxy ever dials.
func (p *Proxy) dial(ctx context.Context) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.server.Addr)
	if err != nil && ctx.Err() == nil {
		p.fail(fmt.Errorf("could not reach the server of --store: %w", err))
	}
	return conn, err
}
