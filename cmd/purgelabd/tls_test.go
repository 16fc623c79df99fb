package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/servertest"
)

// selfSigned writes one PEM file that serves as certificate, key and authority for 127.0.0.1.
func selfSigned(t *testing.T) (path string, config *tls.Config) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{
		NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	path = filepath.Join(t.TempDir(), "node.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	require.NoError(t, os.WriteFile(path, append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	config, err = listen.LoadTLS(path, path, path)
	require.NoError(t, err)
	return path, config
}

func TestMutualTLS(t *testing.T) {
	file, trusted := selfSigned(t)
	cluster := servertest.Start(t, servertest.Options{Nodes: 3, Args: func(int) []string {
		return []string{"--tls-cert", file, "--tls-key", file, "--tls-ca", file}
	}})
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trusted, DisableKeepAlives: true}}
	succeeds := func(method, url, body string) func() bool {
		return func() bool {
			request, _ := http.NewRequest(method, url, strings.NewReader(body))
			r, err := client.Do(request)
			return err == nil && r.Body.Close() == nil && r.StatusCode < 300
		}
	}
	require.Eventually(t, succeeds("PUT", "https://"+cluster.Nodes[0].HTTP+"/v1/topics/t", ""), servertest.Patience, 20*time.Millisecond)
	for _, n := range cluster.Nodes { // two of them redirect
		url := "https://" + n.HTTP + "/v1/topics/t/partitions/0/append"
		require.Eventually(t, succeeds("POST", url, `{"payloads":["a"]}`), servertest.Patience, 20*time.Millisecond)
	}

	require.Eventually(t, succeeds("PUT", "https://"+cluster.Nodes[0].HTTP+"/v1/topics/k", `{"design":"advance"}`), servertest.Patience, 20*time.Millisecond)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(cluster.KafkaAddrs()...), kgo.DialTLSConfig(trusted), kgo.ConsumeTopics("k"),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.UnknownTopicRetries(-1))
	require.NoError(t, err)
	defer kafka.Close()
	ctx, cancel := context.WithTimeout(t.Context(), servertest.Patience)
	defer cancel()
	require.NoError(t, kafka.ProduceSync(ctx, &kgo.Record{Topic: "k", Value: []byte("b")}).FirstErr())
	fetched := kafka.PollFetches(ctx)
	require.NoError(t, fetched.Err())
	require.Equal(t, "b", string(fetched.Records()[0].Value))

	node := cluster.Nodes[0]
	require.False(t, succeeds("GET", "http://"+node.HTTP+"/v1/status", "")())
	_, stranger := selfSigned(t)
	for _, addr := range []string{node.HTTP, node.Kafka} {
		for _, certificates := range [][]tls.Certificate{nil, stranger.Certificates} {
			conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: trusted.RootCAs, Certificates: certificates})
			require.NoError(t, err) // in TLS 1.3 the client finishes first
			_, err = conn.Read(make([]byte, 1))
			require.ErrorContains(t, err, "remote error: tls", addr)
			conn.Close()
		}
	}
}
