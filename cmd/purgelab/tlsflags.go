package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/spf13/pflag"
)

// tlsFlags are the TLS flags of a command that connects to a server.
type tlsFlags struct {
	on            bool
	ca, cert, key string
}

func (f *tlsFlags) add(fs *pflag.FlagSet) {
	fs.BoolVar(&f.on, "tls", false, "connect with TLS; implied by the other TLS flags")
	fs.StringVar(&f.ca, "tls-ca", "", "PEM file of the authorities to trust (default: the system's)")
	fs.StringVar(&f.cert, "tls-cert", "", "PEM file of the client certificate")
	fs.StringVar(&f.key, "tls-key", "", "PEM file of the client certificate's key")
}

// config builds the TLS configuration from the flags. It returns nil if none of them is set.
func (f *tlsFlags) config() (*tls.Config, error) {
	if *f == (tlsFlags{}) {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.ca != "" {
		pem, err := os.ReadFile(f.ca)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--tls-ca: %s holds no PEM certificate", f.ca)
		}
	}
	if f.cert != "" || f.key != "" {
		pair, err := tls.LoadX509KeyPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--tls-cert and --tls-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
