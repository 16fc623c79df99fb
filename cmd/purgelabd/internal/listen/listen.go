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
