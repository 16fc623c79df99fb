package nats

import (
	"errors"
	"sync"

	"github.com/nats-io/nats.go"

	"purgelab/linearizability/probe/internal/adapter"
)

// maxSharedPayload bounds the messages of the topics that share a connection. The server closes a connection
// that has more than 64 MB of replies pending (max_pending).
const maxSharedPayload = 32 << 10

// connection is a connection to one node. It does not reconnect, so no request outlives its server.
type connection struct {
	*nats.Conn
	closed chan struct{}
}

func (b *broker) dial(node int) (_ *connection, err error) {
	c := &connection{closed: make(chan struct{})}
	options := []nats.Option{
		nats.Name("purgelab"), nats.NoReconnect(),
		nats.ClosedHandler(func(*nats.Conn) { close(c.closed) }),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}
	if b.TLS != nil {
		options = append(options, nats.Secure(b.TLS))
	}
	switch login := b.Login; {
	case login.CredentialsFile != "":
		options = append(options, nats.UserCredentials(login.CredentialsFile))
	case login.Token != "":
		options = append(options, nats.Token(login.Token))
	case login.User != "":
		options = append(options, nats.UserInfo(login.User, login.Password))
	}
	c.Conn, err = nats.Connect("nats://"+b.Addrs[node%len(b.Addrs)], options...)
	if errors.Is(err, nats.ErrAuthorization) {
		err = adapter.Setup(err)
	}
	return c, err
}

// sharedConnection serves all topics of a batch on one node. Their requests and replies then share
// system calls, which otherwise cost more than most requests do.
type sharedConnection struct {
	mu      sync.Mutex
	current *connection // nil until a dial succeeds
}

// newPool implements Target.Pool.
func newPool() (open func(adapter.Config) (adapter.Broker, error), release func()) {
	shared := &sharedConnection{}
	open = func(config adapter.Config) (adapter.Broker, error) {
		b := &broker{Config: config}
		// A request that waits for an fsync may hold up its connection.
		if b.Local && !b.Races && b.Replicas == 1 && !b.SyncsAlways() && b.Settings.Int(adapter.PayloadBytes.Name) <= maxSharedPayload {
			b.shared = shared
		}
		return b, nil
	}
	return open, func() {
		if shared.current != nil {
			shared.current.Close()
		}
	}
}

func (s *sharedConnection) get(b *broker) (*connection, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || s.current.IsClosed() {
		c, err := b.dial(0)
		if err != nil {
			return nil, err
		}
		s.current = c
	}
	return s.current, nil
}
