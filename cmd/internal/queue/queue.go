// Package queue spreads the seeds of a sweep over workers through NATS JetStream.
//
// A queue named N serves one sweep at a time. Its coordinator creates these, and deletes
// them when it stops:
//
//	stream purgelab_N        a work queue with two subjects
//	  purgelab.N.tasks       lists of seeds, for the consumer "workers"
//	  purgelab.N.results     their outcomes, for the consumer "coordinator"
//	object store purgelab_N  the job, and archives of the runs that did not pass
//
// A worker acknowledges a task after the server has stored its result, so the server
// redelivers the task of a worker that dies. The sweep's state file alone records which seeds
// are counted. The coordinator can therefore answer every failure in one way: it recreates
// the queue and publishes the unfinished tasks again. Runs are deterministic, so it does
// not matter which of several results of a task arrives first.
//
// No failure is repeated for ever. A worker that cannot deliver a task's result several times sends
// the cause to purgelab.N.coordinator, which needs no storage. A task that no worker finishes is not
// delivered again, and the coordinator recreates the queue only a few times without progress.
package queue

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	// ackWait is how long a silent worker keeps its task.
	ackWait = 10 * time.Second
	// retryAfter is the pause after a failed request.
	retryAfter = 250 * time.Millisecond
	// reportedDelivery is the delivery of a task from which a worker's failure ends the sweep, and
	// maxDeliveries the one after which the task counts as lost.
	reportedDelivery, maxDeliveries = 5, 10

	workersConsumer     = "workers"
	coordinatorConsumer = "coordinator"
)

// ErrRefused matches errors that repeating the command cannot cure: a bad address or login, a queue
// that is in use, or a message from a different build of purgelab.
var ErrRefused = errors.New("refused")

func refusal(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefused, fmt.Errorf(format, args...))
}

// Options configure the connection that Connect makes to a queue's NATS server.
type Options struct {
	// URL is nats://host:port/name or tls://host:port/name. The name defaults to "default".
	URL string
	TLS *tls.Config
	// Authentication uses the first of these that is set: CredentialsFile, Token, User with Password.
	CredentialsFile, Token, User, Password string
	// Build identifies the program; see batch.Build. Workers and coordinator must agree on it.
	Build string
	// Notify prints a line for the user. Calls may be concurrent.
	Notify func(format string, args ...any)
}

// Queue is a connection to a NATS JetStream queue that distributes the seeds of a sweep. It
// reconnects for as long as the server accepts the login.
type Queue struct {
	name, build string
	notify      func(format string, args ...any)
	conn        *nats.Conn
	js          jetstream.JetStream
	// disconnected signals that the connection broke since the last receive from this channel.
	disconnected chan struct{}
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_-]{1,64}$`)

// parseURL splits a queue's URL into the server's address and the queue's name. Its errors never
// quote the URL, which may contain a password.
func parseURL(text string) (server, name string, err error) {
	if strings.Contains(text, "@") {
		return "", "", refusal("the URL must not contain a login; set PURGELAB_USER and PURGELAB_PASSWORD, PURGELAB_TOKEN or PURGELAB_NATS_CREDS")
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "nats" && u.Scheme != "tls" || u.Hostname() == "" || strings.Contains(u.Host, ",") || u.RawQuery != "" || u.Fragment != "" {
		return "", "", refusal("the URL must be nats://HOST[:PORT][/NAME] or tls://HOST[:PORT][/NAME]")
	}
	if name = strings.TrimPrefix(u.Path, "/"); name == "" {
		name = "default"
	}
	if !validName.MatchString(name) {
		return "", "", refusal("the name in the URL must be 1 to 64 letters, digits, hyphens or underscores")
	}
	return u.Scheme + "://" + u.Host, name, nil
}

// Connect connects to the NATS server that hosts a queue.
func Connect(o Options) (*Queue, error) {
	server, name, err := parseURL(o.URL)
	if err != nil {
		return nil, err
	}
	q := &Queue{name: name, build: o.Build, notify: o.Notify, disconnected: make(chan struct{}, 1)}
	options := []nats.Option{
		nats.Name("purgelab"), nats.NoEcho(), nats.Timeout(ackWait), nats.NoCallbacksAfterClientClose(),
		nats.MaxReconnects(-1), nats.ReconnectWait(retryAfter), nats.ReconnectBufSize(-1), nats.PingInterval(ackWait),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { q.notify("%v", err) }),
		nats.ReconnectHandler(func(*nats.Conn) { q.notify("reconnected to %s", server) }),
		nats.DisconnectErrHandler(func(*nats.Conn, error) {
			q.notify("lost the connection to %s; reconnecting", server)
			select {
			case q.disconnected <- struct{}{}:
			default:
			}
		}),
	}
	if o.TLS != nil {
		options = append(options, nats.Secure(o.TLS))
	}
	switch {
	case o.CredentialsFile != "":
		options = append(options, nats.UserCredentials(o.CredentialsFile))
	case o.Token != "":
		options = append(options, nats.Token(o.Token))
	case o.User != "":
		options = append(options, nats.UserInfo(o.User, o.Password))
	}
	if q.conn, err = nats.Connect(server, options...); errors.Is(err, nats.ErrAuthorization) {
		return nil, refusal("%s: %w; set PURGELAB_USER and PURGELAB_PASSWORD, PURGELAB_TOKEN or PURGELAB_NATS_CREDS", server, err)
	} else if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", server, err)
	}
	if q.js, err = jetstream.New(q.conn, jetstream.WithDefaultTimeout(ackWait), jetstream.WithPublishAsyncTimeout(ackWait)); err != nil {
		q.conn.Close()
		return nil, err
	}
	return q, nil
}

// Close sends pending acknowledgements and closes the connection.
func (q *Queue) Close() { q.conn.Close() }

// stream returns the name of the queue's JetStream stream, which its object store shares.
func (q *Queue) stream() string { return "purgelab_" + q.name }

func (q *Queue) subject(kind string) string { return "purgelab." + q.name + "." + kind }

// fatal returns the error to give up with, or nil if the request that failed with err is
// worth repeating.
func (q *Queue) fatal(err error) error {
	switch {
	case errors.Is(err, ErrRefused):
		return err
	case q.conn.IsClosed():
		return fmt.Errorf("the connection is closed: %w", errors.Join(q.conn.LastError(), err))
	}
	return nil
}

// exceedsLimit reports whether the server has refused something for lack of room.
func exceedsLimit(err error) bool {
	// JetStream's codes for the limits of an account, a server, its memory, its storage, a message and a stream.
	limits := []jetstream.ErrorCode{10002, 10023, 10028, 10047, 10054, 10077}
	refused, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(limits, refused.ErrorCode) || errors.Is(err, nats.ErrMaxPayload)
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
