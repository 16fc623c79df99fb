package storagetest

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// proxy forwards TCP connections to a database server that several tests share, so that one test
// can simulate an outage without disturbing the others.
type proxy struct {
	addr string

	mu   sync.Mutex
	link context.Context // connections last as long as this context
	cut  context.CancelFunc
}

func newProxy(t testing.TB, server string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &proxy{addr: listener.Addr().String()}
	p.heal()
	t.Cleanup(func() {
		listener.Close()
		p.interrupt()
	})
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client, server)
		}
	}()
	return p
}

// interrupt closes all connections, and each new one until heal is called.
func (p *proxy) interrupt() (heal func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
	return p.heal
}

func (p *proxy) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.link, p.cut = context.WithCancel(context.Background())
}

func (p *proxy) forward(client net.Conn, addr string) {
	defer client.Close()
	p.mu.Lock()
	ctx, done := context.WithCancel(p.link)
	p.mu.Unlock()
	defer done()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return
	}
	defer server.Close()
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // any end of the stream ends the connection
		done()
	}
	go relay(client, server)
	go relay(server, client)
	<-ctx.Done()
}
