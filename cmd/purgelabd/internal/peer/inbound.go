package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

// accept serves incoming connections until the listener is closed.
func (t *Transport) accept() {
	handshakes := make(chan struct{}, maxHandshakes)
	for {
		conn, err := t.cfg.Listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !t.pause() {
				return
			}
			continue
		}
		select {
		case handshakes <- struct{}{}:
		default:
			conn.Close()
			continue
		}
		t.running.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(t.ctx, func() { conn.Close() })()
			stream, from, err := t.answer(conn)
			<-handshakes
			if err == nil {
				err = t.receive(stream, from)
			}
			t.warn(conn, err)
		})
	}
}

// answer performs the handshake (an exchange of Hello messages) on a connection that another node has
// opened. It replies even if it rejects that node's Hello, so that both sides can log the mismatch.
func (t *Transport) answer(conn net.Conn) (stream net.Conn, from int, err error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, 0, err
	}
	if t.serverTLS != nil {
		conn = tls.Server(conn, t.serverTLS)
	}
	h, err := readHello(conn)
	if err != nil {
		return nil, 0, err
	}
	own := t.cfg.Hello()
	own.To = h.From
	if err := errors.Join(writeHello(conn, own), h.check(&own)); err != nil {
		return nil, 0, err
	}
	if h.Cluster == 0 || own.Cluster == 0 {
		return nil, 0, errNoCluster
	}
	return conn, h.From, conn.SetDeadline(time.Time{})
}

// receive reads the messages that another node sends on conn and passes them to Config.Receive, until
// the connection fails or a newer connection from that node replaces it.
func (t *Transport) receive(conn net.Conn, from int) error {
	t.mu.Lock()
	if old := t.inbound[from]; old != nil {
		abort(old)
	}
	t.inbound[from] = conn
	t.mu.Unlock()

	done := make(chan struct{})
	defer close(done)
	t.running.Go(func() { sendHeartbeats(conn, done) })

	r := bufio.NewReaderSize(watchedReader{conn}, 64<<10)
	var payload []byte
	for {
		if cap(payload) > keptBuffer {
			payload = nil
		}
		var err error
		if payload, err = readFrame(r, payload, MaxFrame); err != nil {
			return err
		}
		if len(payload) == 0 {
			continue
		}
		if err := t.cfg.Receive(from, payload); err != nil {
			return err
		}
	}
}

func sendHeartbeats(conn net.Conn, done <-chan struct{}) {
	heartbeat := time.NewTicker(heartbeatEvery)
	defer heartbeat.Stop()
	for {
		select {
		case <-heartbeat.C:
			if _, err := conn.Write(appendFrame(nil, nil)); err != nil {
				return
			}
		case <-done:
			return
		}
	}
}

// warn logs why an incoming connection was closed, at most once in ten seconds.
func (t *Transport) warn(conn net.Conn, err error) {
	if _, network := errors.AsType[*net.OpError](err); network || errors.Is(err, io.EOF) || errors.Is(err, errNoCluster) {
		return // the dialling side reports these
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.lastWarn) > 10*time.Second {
		t.lastWarn = time.Now()
		t.cfg.Logger.Warn("closed a peer connection", "remote", conn.RemoteAddr(), "error", err)
	}
}
