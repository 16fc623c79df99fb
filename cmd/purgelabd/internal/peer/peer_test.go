package peer

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

const patience = time.Minute

func helloOf(id int) Hello {
	return Hello{From: id, Nodes: 2, Cluster: 7, Disk: uint64(id), Founders: []uint64{1, 2}}
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

// start starts node id of two. It refuses the message "bad" and passes on all others.
func start(t *testing.T, id int, listeners [2]net.Listener, secure *tls.Config) (*Transport, <-chan string) {
	got := make(chan string, 1024)
	tr := New(Config{
		Addrs: []string{listeners[0].Addr().String(), listeners[1].Addr().String()}, Listener: listeners[id-1], TLS: secure,
		Hello: func() Hello { return helloOf(id) }, Met: func(Hello) {}, Logger: hclog.NewNullLogger(),
		Receive: func(_ int, payload []byte) error {
			if string(payload) == "bad" {
				return errors.New("bad message")
			}
			got <- string(payload)
			return nil
		},
	})
	tr.Start()
	t.Cleanup(tr.Close)
	return tr, got
}

// selfSigned returns a configuration whose certificate is its own authority.
func selfSigned(t *testing.T) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	der, err := x509.CreateCertificate(nil, template, template, public, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, RootCAs: pool, ClientCAs: pool}
}

func TestMessagesArriveInOrder(t *testing.T) {
	for _, secure := range []*tls.Config{nil, selfSigned(t)} {
		listeners := [2]net.Listener{listen(t), listen(t)}
		sender, _ := start(t, 1, listeners, secure)
		require.False(t, sender.Send(2, []byte("not connected")))
		_, got := start(t, 2, listeners, secure)
		require.Eventually(t, func() bool { _, up := sender.Peer(2); return up }, patience, time.Millisecond)
		want := []string{string(make([]byte, 2*readStep+1))}
		for i := range 100 {
			want = append(want, fmt.Sprint(i))
		}
		for _, m := range want {
			require.True(t, sender.Send(2, []byte(m)))
		}
		for _, m := range want {
			require.True(t, m == <-got)
		}
		require.False(t, sender.Send(1, []byte("to itself")) || sender.Send(3, []byte("to nobody")))
	}
}

// opening returns the bytes with which node 1 begins a connection. edit modifies the handshake
// message before it is encoded.
func opening(edit func(*Hello)) []byte {
	h, b := helloOf(1), new(bytes.Buffer)
	h.To = 2
	edit(&h)
	_ = writeHello(b, h) // a buffer does not fail
	return b.Bytes()
}

// requireClosed sends bytes and a valid message, and waits until the other side hangs up.
func requireClosed(t *testing.T, conn net.Conn, b []byte) {
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, _ = conn.Write(appendFrame(bytes.Clone(b), []byte("must not arrive"))) // it may be closed already
	_, err := io.Copy(io.Discard, conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

func TestViolationCostsOnlyItsConnection(t *testing.T) {
	listeners := [2]net.Listener{listen(t), listen(t)}
	_, got := start(t, 2, listeners, nil)
	valid := opening(func(*Hello) {})
	damaged := appendFrame(bytes.Clone(valid), []byte("message"))
	damaged[len(damaged)-1]++
	for name, b := range map[string][]byte{
		"another protocol": []byte("GET / HTTP/1.1\r\n\r\n"),
		"a later version":  append([]byte("PLP\x02"), valid[4:]...),
		"another cluster":  opening(func(h *Hello) { h.Cluster++ }),
		"no cluster":       opening(func(h *Hello) { h.Cluster = 0 }),
		"another size":     opening(func(h *Hello) { h.Nodes++ }),
		"another receiver": opening(func(h *Hello) { h.To = 1 }),
		"the same ID":      opening(func(h *Hello) { h.From = 2 }),
		"no founders":      opening(func(h *Hello) { h.Founders = nil }),
		"a large hello":    opening(func(h *Hello) { h.HTTPAddr = string(make([]byte, maxHello)) }),
		"a large frame":    binary.LittleEndian.AppendUint64(bytes.Clone(valid), MaxFrame+1),
		"a wrong checksum": damaged,
		"a bad message":    appendFrame(bytes.Clone(valid), []byte("bad")),
	} {
		conn, err := net.Dial("tcp", listeners[1].Addr().String())
		require.NoError(t, err)
		requireClosed(t, conn, b)
		require.Empty(t, got, name)
	}
	sender, _ := start(t, 1, listeners, nil)
	require.Eventually(t, func() bool { return sender.Send(2, []byte("good")) }, patience, time.Millisecond)
	require.Equal(t, "good", <-got)
}

func TestTLSNeedsTheClustersCertificate(t *testing.T) {
	listeners, own := [2]net.Listener{listen(t), listen(t)}, selfSigned(t)
	_, got := start(t, 2, listeners, own)
	for _, client := range []*tls.Config{nil, {}, {Certificates: selfSigned(t).Certificates}} {
		conn, err := net.Dial("tcp", listeners[1].Addr().String())
		require.NoError(t, err)
		if client != nil {
			client.RootCAs, client.ServerName = own.RootCAs, "127.0.0.1"
			conn = tls.Client(conn, client)
		}
		requireClosed(t, conn, opening(func(*Hello) {}))
		require.Empty(t, got)
	}
}

func TestQueueIsBounded(t *testing.T) {
	l := &link{up: true, wake: make(chan struct{}, 1)}
	message := make([]byte, maxQueued/2)
	require.Equal(t, []bool{true, true, false}, []bool{l.enqueue(message), l.enqueue(message), l.enqueue([]byte("x"))})
}

func FuzzConnection(f *testing.F) {
	f.Add(appendFrame(appendFrame(opening(func(*Hello) {}), nil), []byte("message")))
	f.Add(binary.LittleEndian.AppendUint64(opening(func(*Hello) {}), MaxFrame))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, own := bytes.NewReader(b), helloOf(2)
		if h, err := readHello(r); err != nil || h.check(&own) != nil {
			return
		}
		for {
			rest := b[len(b)-r.Len():]
			payload, err := readFrame(r, nil, MaxFrame)
			if err != nil {
				return
			}
			require.True(t, bytes.HasPrefix(rest, appendFrame(nil, payload)))
		}
	})
}
