package storeproxy

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"path"

	"purgelab/impl/vfs/powerfs"
)

// idleConnections bounds the connections to the store that the proxy keeps for later requests.
const idleConnections = 64

var silent = log.New(io.Discard, "", 0)

func (p *Proxy) serveHTTP(ctx context.Context) {
	transport := &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx) },
		DisableCompression: true, MaxIdleConnsPerHost: idleConnections,
	}
	defer transport.CloseIdleConnections()
	server := &http.Server{ErrorLog: silent, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.forward(w, r, transport) })}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	_ = server.Serve(plainListener{p.listener, p}) // ends with the listener
}

// forward passes on one request.
func (p *Proxy) forward(w http.ResponseWriter, r *http.Request, transport http.RoundTripper) {
	failure, answered := p.intercept(callOf(r))
	if failure != "" {
		refuse(w, r, failure)
		return
	}
	(&httputil.ReverseProxy{
		Transport: transport, ErrorLog: silent,
		// The signature covers the header Host and the query as they came.
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.RawQuery = "http", p.server.Addr, r.In.URL.RawQuery
		},
		ModifyResponse: func(*http.Response) error {
			if answered != nil && !answered() {
				return errors.New("the fault drops the response")
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			writeError(w, http.StatusInternalServerError, "InternalError")
		},
	}).ServeHTTP(w, r)
}

// refuse answers a request that does not reach the store. The default status is 400, because S3 clients do not retry
// it: the broker sees the error at once, as it would after its client had exhausted its retries.
//
// DeleteObjects fails for all its keys. The signature covers the body, so the proxy cannot pass on only some of them.
func refuse(w http.ResponseWriter, r *http.Request, failure powerfs.Failure) {
	type keyError struct{ Key, Code, Message string }
	var deletion struct {
		Keys []string `xml:"Object>Key"`
	}
	var result struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
		Error   []keyError
	}
	switch {
	case failure == powerfs.SlowsDown:
		writeError(w, http.StatusServiceUnavailable, "SlowDown")
	case failure == powerfs.FailsKeys && xml.NewDecoder(r.Body).Decode(&deletion) == nil:
		for _, key := range deletion.Keys {
			result.Error = append(result.Error, keyError{key, "InternalError", injectedText})
		}
		w.Header().Set("Content-Type", "application/xml")
		_ = xml.NewEncoder(w).Encode(result) // the client may be gone
	default:
		writeError(w, http.StatusBadRequest, "InvalidRequest")
	}
}

func writeError(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>"+injectedText+"</Message></Error>") // the client may be gone
}

// callOf returns the call of a request. Only DeleteObjects can fail for its keys; the other POST requests, such as those
// of a multipart upload, cannot.
func callOf(r *http.Request) powerfs.Call {
	c := powerfs.Call{Path: requestName(r)}
	if r.Method != http.MethodPost || !r.URL.Query().Has("delete") {
		c.Impossible = powerfs.FailsKeys
	}
	return c
}

// requestName returns the method and the path. A listing has the method LIST, and its prefix follows the bucket.
func requestName(r *http.Request) string {
	if query := r.URL.Query(); r.Method == http.MethodGet && (query.Has("list-type") || query.Has("prefix")) {
		return "LIST" + path.Join("/", r.URL.Path, query.Get("prefix"))
	}
	return r.Method + path.Join("/", r.URL.Path)
}

// plainListener refuses the connections that begin with a TLS handshake.
type plainListener struct {
	net.Listener
	proxy *Proxy
}

func (l plainListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &plainConn{Conn: conn, proxy: l.proxy}, err
}

type plainConn struct {
	net.Conn
	proxy *Proxy
	begun bool
}

func (c *plainConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.begun {
		if c.begun = true; b[0] == tlsHandshake {
			c.proxy.fail(ErrTLS)
			return 0, ErrTLS
		}
	}
	return n, err
}
