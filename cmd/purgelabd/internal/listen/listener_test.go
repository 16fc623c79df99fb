package listen

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// limited is a Listener whose clock only the test moves.
type limited struct {
	*Listener
	t     *testing.T
	clock time.Time
}

func newLimited(t *testing.T, connections int, config *tls.Config) *limited {
	inner, err := Security{}.Bind("localhost:0")
	require.NoError(t, err)
	l := &limited{Listener: Limit(inner, connections, config), t: t}
	l.now = func() time.Time { return l.clock }
	t.Cleanup(func() { l.Close() })
	return l
}

func (l *limited) dial() net.Conn {
	c, err := net.Dial("tcp", l.Addr().String())
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	return c
}

// connect returns both ends of a new connection.
func (l *limited) connect() (client, server net.Conn) {
	client = l.dial()
	server, err := l.Accept()
	require.NoError(l.t, err)
	l.t.Cleanup(func() { server.Close() })
	return client, server
}

func requireClosed(t *testing.T, client net.Conn) {
	require.NoError(t, client.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestListenerClosesExcessConnections(t *testing.T) {
	l := newLimited(t, 2, nil)
	var last net.Conn
	for i := range 2 + spare {
		_, last = l.connect()
		require.Equal(t, i >= 2, l.Full())
	}
	accepted := make(chan net.Conn)
	go func() {
		c, _ := l.Accept()
		accepted <- c
	}()
	requireClosed(t, l.dial())

	last.Close()
	last.Close() // frees one place, not two
	l.dial()
	defer (<-accepted).Close()
	require.Equal(t, 2+spare, l.open)
}

func TestNewConnectionReplacesTheLongestStalled(t *testing.T) {
	for _, config := range []*tls.Config{nil, {}} {
		l := newLimited(t, 3, config)
		servedClient, served := l.connect()
		answeredClient, answered := l.connect()
		silentClient, silent := l.connect()
		first, second := Serving(served), Serving(served)
		first()
		Serving(answered)()

		l.clock = l.clock.Add(stalled)
		for _, victim := range []net.Conn{silentClient, answeredClient} {
			l.connect()
			require.False(t, l.Full())
			requireClosed(t, victim)
		}
		// A request that was read just before its connection was replaced does not bring the connection back.
		Serving(silent)()
		second()
		_, refused := l.connect()
		require.True(t, l.Full(), "no client has stalled")
		refused.Close()

		l.clock = l.clock.Add(stalled)
		for range 3 {
			l.connect()
			require.False(t, l.Full())
		}
		requireClosed(t, servedClient)
	}
}
