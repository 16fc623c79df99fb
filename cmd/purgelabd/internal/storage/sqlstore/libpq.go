package sqlstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// pgx sends each parameter that it does not know to the server as a setting, and the server
// refuses the connection. This file handles the other connection parameters of libpq.

// libpqParameter is a connection parameter of libpq that the Postgres driver pgx does not implement.
type libpqParameter struct {
	name, variable string // variable is the equivalent environment variable, if any
	// harmless lists the values that are safe to ignore. Any other value is refused, because
	// ignoring it could weaken the connection's security.
	harmless []string
}

var unsupported = []libpqParameter{
	{"gssencmode", "PGGSSENCMODE", []string{"disable", "prefer"}},
	{"gssdelegation", "PGGSSDELEGATION", []string{"0"}},
	{"gsslib", "PGGSSLIB", nil},
	{"load_balance_hosts", "PGLOADBALANCEHOSTS", []string{"disable"}},
	{"replication", "", []string{"0", "false", "no", "off"}},
	{"requirepeer", "PGREQUIREPEER", nil},
	{"requiressl", "PGREQUIRESSL", []string{"0"}},
	{"sslcompression", "", []string{"0", "1"}}, // servers no longer compress
	{"sslcrl", "PGSSLCRL", nil},
	{"sslcrldir", "PGSSLCRLDIR", nil},
	{"sslkeylogfile", "", nil},
	{"scram_client_key", "", nil},
	{"scram_server_key", "", nil},
	{"oauth_issuer", "", nil},
	{"oauth_client_id", "", nil},
	{"oauth_client_secret", "", nil},
	{"oauth_scope", "", nil},
}

// applyLibpq handles the libpq connection parameters that pgx does not know and has left in
// c.RuntimeParams: it implements some and refuses others. Its errors never quote a parameter's
// value.
func applyLibpq(c *pgconn.Config) error {
	for _, p := range unsupported {
		if v := take(c, p.name, p.variable); v != "" && !slices.Contains(p.harmless, v) {
			return fmt.Errorf("the connection parameter %s is not supported with that value", p.name)
		}
	}
	if name := cmp.Or(c.RuntimeParams["application_name"], take(c, "fallback_application_name", "")); name != "" {
		c.RuntimeParams["application_name"] = name
	}
	if c.RuntimeParams["client_encoding"] == "auto" {
		delete(c.RuntimeParams, "client_encoding")
	}
	dialer, err := newDialer(c)
	c.DialFunc = dialer.DialContext
	return errors.Join(err, applyHostAddr(c), applyTLSVersions(c))
}

// take removes a connection parameter from c and returns its value, or else that of the given
// environment variable.
func take(c *pgconn.Config, name, variable string) string {
	defer delete(c.RuntimeParams, name)
	return cmp.Or(c.RuntimeParams[name], os.Getenv(variable))
}

func newDialer(c *pgconn.Config) (_ *net.Dialer, err error) {
	number := func(name string, otherwise int) int {
		n, bad := strconv.ParseUint(cmp.Or(take(c, name, ""), strconv.Itoa(otherwise)), 10, 31)
		if bad != nil {
			err = errors.Join(err, fmt.Errorf("the connection parameter %s must be a whole number", name))
		}
		return int(n)
	}
	d := &net.Dialer{Timeout: c.ConnectTimeout, Control: userTimeout(number("tcp_user_timeout", 0))}
	d.KeepAliveConfig = net.KeepAliveConfig{
		Enable: number("keepalives", 1) != 0, Count: number("keepalives_count", 0),
		Idle: time.Duration(number("keepalives_idle", 0)) * time.Second, Interval: time.Duration(number("keepalives_interval", 0)) * time.Second,
	}
	if !d.KeepAliveConfig.Enable {
		d.KeepAlive = -1
	}
	return d, err
}

// applyHostAddr implements libpq's parameter hostaddr: it makes c connect to the listed IP addresses
// instead of resolving the host names. The names are still used to verify TLS certificates.
func applyHostAddr(c *pgconn.Config) error {
	list := take(c, "hostaddr", "PGHOSTADDR")
	if list == "" {
		return nil
	}
	addrs := strings.Split(list, ",")
	// pgx lists a host twice if it may try both with and without TLS.
	all := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	hosts := slices.CompactFunc(slices.Clone(all), func(a, b *pgconn.FallbackConfig) bool { return a.Host == b.Host && a.Port == b.Port })
	if len(addrs) != len(hosts) {
		return fmt.Errorf("hostaddr lists %d addresses for %d hosts", len(addrs), len(hosts))
	}
	byHost := map[string][]string{}
	for i, h := range hosts {
		if network, _ := pgconn.NetworkAddress(h.Host, h.Port); network == "unix" {
			return errors.New("hostaddr needs a host name in the URL")
		}
		if _, err := netip.ParseAddr(addrs[i]); err == nil {
			byHost[h.Host] = append(byHost[h.Host], net.JoinHostPort(addrs[i], strconv.Itoa(int(h.Port))))
		} else if addrs[i] != "" {
			return errors.New("hostaddr must list IP addresses")
		}
	}
	resolve := c.LookupFunc
	c.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		if given := byHost[host]; given != nil {
			return given, nil
		}
		return resolve(ctx, host)
	}
	return nil
}

func applyTLSVersions(c *pgconn.Config) error {
	versions := map[string]uint16{"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
	lowest, lowestKnown := versions[strings.ToLower(take(c, "ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"))]
	highest, highestKnown := versions[strings.ToLower(take(c, "ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"))]
	if !lowestKnown || !highestKnown {
		return errors.New("ssl_min_protocol_version and ssl_max_protocol_version must be TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3")
	}
	for _, f := range append([]*pgconn.FallbackConfig{{TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		if f.TLSConfig != nil {
			f.TLSConfig.MinVersion, f.TLSConfig.MaxVersion = lowest, highest
		}
	}
	return nil
}
