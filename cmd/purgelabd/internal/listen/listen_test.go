package listen

import (
	"bytes"
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCheck tests the security rules for listen addresses. Check opens no socket, so nothing is
// bound to these addresses.
func TestCheck(t *testing.T) {
	mutual := Security{TLS: &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert}}
	for _, addr := range []string{"127.0.0.1:1", "127.8.9.10:0", "[::1]:65535", "localhost:1", "LocalHost:1", "[::ffff:127.0.0.1]:1"} {
		require.NoError(t, Security{}.Check(addr), addr)
	}
	for _, addr := range []string{":1", "0.0.0.0:1", "[::]:1", "192.0.2.1:1", "[2001:db8::1]:1", "node.invalid:1", "localhost.invalid:1", "127.0.0.1.invalid:1", "127.1:1"} {
		require.ErrorIs(t, Security{}.Check(addr), ErrExposed, addr)
		require.ErrorIs(t, Security{TLS: &tls.Config{}}.Check(addr), ErrExposed, "TLS without client certificates: %s", addr)
		require.NoError(t, Security{Insecure: true}.Check(addr), addr)
		require.NoError(t, mutual.Check(addr), addr)
	}
	for _, addr := range []string{"", "127.0.0.1", "127.0.0.1:", "127.0.0.1:http", "127.0.0.1:65536", "127.0.0.1:-1", "::1:1", "http://a:1", "a b:1", "u@a:1"} {
		require.ErrorContains(t, Security{Insecure: true}.Check(addr), "is not host:port", addr)
	}
}

func TestLeaseGrowsWithTheBytesReceived(t *testing.T) {
	budget := NewBudget(100 << 10)
	stalled := budget.Lease()
	got, err := stalled.Read(strings.NewReader("abc"), 1<<30)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.Equal(t, "abc", string(got))
	require.EqualValues(t, len(got), budget.Used())

	data := bytes.Repeat([]byte("0123456789"), 10<<10)
	large := budget.Lease()
	_, err = large.Read(bytes.NewReader(data), len(data))
	require.ErrorIs(t, err, ErrOverloaded)
	large.Release()
	stalled.Release()
	got, err = large.Read(bytes.NewReader(data), len(data))
	require.NoError(t, err)
	require.Equal(t, data, got)
	large.Release()
	require.Zero(t, budget.Used())
}
