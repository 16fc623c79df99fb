// Package httpapi serves the client contract as JSON over HTTP. docs/server.md describes
// the API.
//
// Every response but the metrics is one JSON object with a code. An error also states its
// effect: "none" promises that this attempt changed nothing and never will, and "unknown" does not.
package httpapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"path"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/metrics"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Limits on the size of an HTTP request and of a poll's response.
const (
	MaxBodyBytes   = 8 << 20
	MaxPollRecords = 10_000
	MaxPollBytes   = 1 << 20 // a poll ends with the record that reaches this size
	maxHeaderBytes = 8 << 10
)

// Config describes a Server. All fields are required.
type Config struct {
	Broker  *server.Broker
	Budget  *listen.Budget
	Metrics *metrics.Registry
	// Timeout bounds the wait for a request's headers, and for the broker's answer. A client
	// gets three times as long to send its body, and again to read the response.
	Timeout time.Duration
	// Host is the name under which clients reach this node.
	Host string
	// Policy supplies the durabilities that a new topic does not name.
	Policy  replica.Policy
	Version string
	Logger  hclog.Logger
}

// Server is the HTTP front end of one node.
type Server struct {
	config  Config
	http    http.Server
	started time.Time
}

// endpoint handles a request whose body has been read, and returns a response or an error.
type endpoint func(*call) (response, error)

// call is an HTTP request in progress.
type call struct {
	*http.Request
	ctx   context.Context // bounds the wait for the broker's answer
	body  []byte
	lease *listen.Lease
}

// New returns a server that is not listening yet.
func New(c Config) *Server {
	s := &Server{config: c, started: time.Now()}
	mux := http.NewServeMux()
	for pattern, methods := range map[string]map[string]endpoint{
		"/":                        nil,
		"/livez":                   {"GET": s.live, "HEAD": s.live},
		"/readyz":                  {"GET": s.ready, "HEAD": s.ready},
		"/v1/status":               {"GET": s.status, "HEAD": s.status},
		"/v1/register-purger":      {"POST": s.registerPurger},
		"/v1/leftovers":            {"GET": s.listLeftovers},
		"/v1/leftovers/{name}":     {"DELETE": s.removeLeftover},
		"/v1/topics":               {"GET": s.listTopics},
		"/v1/topics/{topic}":       {"GET": s.getTopic, "PUT": s.createTopic, "DELETE": s.deleteTopic},
		"/v1/topics/{topic}/purge": {"POST": s.purgeTopic},
		"/v1/topics/{topic}/partitions/{partition}/{operation}":       {"POST": s.operate},
		"/v1/topics/{topic}/partitions/{partition}/seal":              {"POST": s.seal},
		"/v1/topics/{topic}/partitions/{partition}/force-incarnation": {"POST": s.forceIncarnation},
		"/v1/topics/{topic}/partitions/{partition}/rebuild":           {"POST": s.rebuild},
		"/v1/topics/{topic}/partitions/{partition}/elect":             {"POST": s.elect},
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, methods) })
	}
	mux.HandleFunc("/metrics", s.scrape)
	// The mux would redirect a path with an empty or dot segment, and so aim the request at
	// something that the client did not name.
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.EscapedPath(); p != path.Clean(p) {
			s.serve(w, r, nil)
			return
		}
		mux.ServeHTTP(w, r)
	})
	s.http = http.Server{
		Handler: handler, MaxHeaderBytes: maxHeaderBytes, ErrorLog: log.New(logWriter{c.Logger}, "", 0),
		ReadHeaderTimeout: c.Timeout, ReadTimeout: 4 * c.Timeout, WriteTimeout: 8 * c.Timeout, IdleTimeout: 12 * c.Timeout,
	}
	return s
}

// logWriter passes the error log of net/http to the node's logger. Panics and failures to accept a
// connection are logged as errors. Everything else, such as a failed TLS handshake, is logged at
// debug level, because any client can cause it.
type logWriter struct{ logger hclog.Logger }

func (w logWriter) Write(line []byte) (int, error) {
	level, text := hclog.Debug, strings.TrimSpace(string(line))
	if strings.HasPrefix(text, "http: panic") || strings.HasPrefix(text, "http: Accept") {
		level = hclog.Error
	}
	w.logger.Log(level, "http server error", "error", text)
	return len(line), nil
}

// connection describes the connection of a request. Its zero value is its key in the request's context.
type connection struct {
	socket net.Conn
	excess bool // it was accepted beyond the limit on connections
}

func connectionOf(r *http.Request) connection { return r.Context().Value(connection{}).(connection) }

// Serve accepts connections until Close, and then returns nil.
func (s *Server) Serve(l *listen.Listener) error {
	s.http.ConnContext = func(ctx context.Context, socket net.Conn) context.Context {
		return context.WithValue(ctx, connection{}, connection{socket: socket, excess: l.Full()})
	}
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close stops accepting requests, waits for those in progress until ctx is done, and then
// closes all connections.
func (s *Server) Close(ctx context.Context) {
	if s.http.Shutdown(ctx) != nil {
		s.http.Close()
	}
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, methods map[string]endpoint) {
	c, began := &call{Request: r, lease: s.config.Budget.Lease()}, time.Now()
	defer c.lease.Release()
	err := s.admit(r, methods)
	if err == nil {
		err = c.readBody(w)
	}
	if err != nil {
		w.Header().Set("Connection", "close") // the body may be unread
		s.finish(w, r, began, nil, err)
		return
	}
	var cancel context.CancelFunc
	c.ctx, cancel = context.WithTimeout(r.Context(), s.config.Timeout)
	defer cancel()
	done := listen.Serving(connectionOf(r).socket)
	response, err := methods[r.Method](c)
	done()
	c.lease.Sending(func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Now()) })
	s.finish(w, r, began, response, err)
}

// admit decides, before the body is read, whether to refuse an HTTP request, for example because it
// comes from a web page or names an unknown path.
func (s *Server) admit(r *http.Request, methods map[string]endpoint) error {
	site := r.Header.Get("Sec-Fetch-Site")
	switch {
	case connectionOf(r).excess:
		return refuse(op.Transient, "too many connections")
	// The server serves no web pages, so every request from a page is cross-origin. Browsers send
	// Origin with every method but GET and HEAD, and those two change nothing.
	case r.Header["Origin"] != nil || site != "" && site != "none":
		return badRequest("requests from web pages are not allowed").withStatus(http.StatusForbidden)
	case r.TLS == nil && !s.knownHost(r.Host):
		return badRequest("unknown host %s: use an IP address, localhost, or the name in --advertise-http", quote(r.Host)).withStatus(http.StatusForbidden)
	case methods == nil:
		return badRequest("unknown path %s; try /v1/status or /v1/topics", quote(r.URL.Path)).withStatus(http.StatusNotFound)
	case methods[r.Method] == nil:
		return wrongMethod(r.Method, methods)
	// A condition that is silently ignored would make a purge unconditional.
	case r.URL.RawQuery != "":
		return badRequest("the API takes no query parameters; send the fields as a JSON body")
	case r.ContentLength > MaxBodyBytes:
		return errTooLarge
	}
	return nil
}

// knownHost reports whether a Host header is an IP address, localhost or this server's configured
// name. Refusing other names defeats DNS rebinding, in which a web page makes its own domain resolve
// to this server. With TLS, the certificate gives that protection instead.
func (s *Server) knownHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || listen.Loopback(host) || strings.EqualFold(host, s.config.Host)
}

var errTooLarge = badRequest("the body exceeds the limit of %d MiB", MaxBodyBytes>>20).withStatus(http.StatusRequestEntityTooLarge)

func (c *call) readBody(w http.ResponseWriter) (err error) {
	if 0 <= c.ContentLength && c.ContentLength <= listen.FreeBytes {
		c.body = make([]byte, c.ContentLength)
		_, err = io.ReadFull(c.Body, c.body)
	} else {
		c.lease.Receiving(func() { _ = http.NewResponseController(w).SetReadDeadline(time.Now()) })
		err = c.receive()
		err = cmp.Or(c.lease.Received(), err)
	}
	switch {
	case len(c.body) > MaxBodyBytes:
		return errTooLarge
	case errors.Is(err, listen.ErrOverloaded):
		return err
	case err != nil:
		return badRequest("the body is incomplete: %v", err)
	case len(c.body) > 0 && c.Method == http.MethodGet:
		return badRequest("%s takes no body", c.Method)
	}
	return nil
}

// receive reads the body into memory of the budget.
func (c *call) receive() (err error) {
	if c.ContentLength >= 0 {
		c.body, err = c.lease.Read(c.Body, int(c.ContentLength))
		return err
	}
	// A chunked body has no length, so endReader distinguishes its end from a broken connection.
	body := &endReader{Reader: c.Body}
	if c.body, err = c.lease.Read(body, MaxBodyBytes+1); body.ended && !errors.Is(err, listen.ErrOverloaded) {
		return nil
	}
	return err
}

// endReader notes whether its reader returned io.EOF.
type endReader struct {
	io.Reader
	ended bool
}

func (r *endReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.ended = err == io.EOF
	return n, err
}
