package probe

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/verdict"
)

const password = "correct-horse-battery"

// startSecureNATS runs a server that requires TLS and a login.
func startSecureNATS(t *testing.T) (addr string, client *tls.Config) {
	issuer := httptest.NewTLSServer(nil) // for its certificate of 127.0.0.1
	issuer.Close()
	client = &tls.Config{RootCAs: x509.NewCertPool()}
	client.RootCAs.AddCert(issuer.Certificate())
	s, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: t.TempDir(),
		Username: "tester", Password: password, TLSConfig: &tls.Config{Certificates: issuer.TLS.Certificates},
	})
	require.NoError(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	require.True(t, s.ReadyForConnections(time.Minute))
	return s.Addr().String(), client
}

func TestRunningBrokerKeepsItsData(t *testing.T) {
	addr, secure := startSecureNATS(t)
	conn, err := nats.Connect(addr, nats.Secure(secure), nats.UserInfo("tester", password))
	require.NoError(t, err)
	defer conn.Close()
	js, err := conn.JetStream()
	require.NoError(t, err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "orders"})
	require.NoError(t, err)
	_, err = js.Publish("orders", []byte("precious"))
	require.NoError(t, err)

	o := testOptions(t, "nats")
	o.Addrs, o.TLS, o.Login = []string{addr}, secure, Login{User: "tester", Password: password}
	if !suite.Exhaustive() { // a random workload can meet a race in NATS, and no other server has this login
		o.Replay = workload(t, "append m1 m2 subject=a\npoll key=consumer-1 max=1 strategy=next\ncatch-up\npurge\ncatch-up\nappend m3 subject=a")
	}
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
	requireNotWritten(t, o.Out, password)
	var streams []*nats.StreamInfo
	for s := range js.Streams() {
		streams = append(streams, s)
	}
	require.Len(t, streams, 1, "the probe's stream was not deleted")
	require.Equal(t, "orders", streams[0].Config.Name)
	require.EqualValues(t, 1, streams[0].State.Msgs)

	o.Force, o.Login.Password = true, "wrong-"+password
	r = mustRun(t, o)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Contains(t, r.Reason, "Authorization Violation")
	requireNotWritten(t, o.Out, password)

	o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	require.Contains(t, mustRun(t, o).Reason, "certificate signed by unknown authority")
}

func TestUnreachableBrokerIsUndecided(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	for _, target := range []string{"nats", "kafka", "iggy", "rabbitmq", "pulsar"} {
		t.Run(target, func(t *testing.T) {
			o := testOptions(t, target)
			o.Addrs, o.Login = []string{l.Addr().String()}, Login{User: "tester", Password: password}
			r := mustRun(t, o)
			require.Equal(t, verdict.Undecided, r.Verdict)
			require.Contains(t, r.Reason, "could not create a topic on the broker: ")
		})
	}
}
