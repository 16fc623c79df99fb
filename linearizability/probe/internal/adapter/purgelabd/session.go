package purgelabd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// attemptTimeout is how long a client waits before it repeats a request at another node.
	// It is short, so that a retry often races its first attempt.
	attemptTimeout = time.Second
	retryPause     = 20 * time.Millisecond
	// A client resends one in repeatEvery of its answered requests, to test deduplication.
	repeatEvery = 4
	// One in retryingShare clients retries. The others read after an error, so their reads reach a
	// newly elected leader, when a stale read is most likely.
	retryingShare = 4
)

// sessions holds the deduplication sessions of one client. They outlive the client's connections,
// so that reconnecting does not fill the server's session tables.
type sessions struct {
	incarnation       uint32 // the incarnation sent in the client's requests
	partition, purger session
	// generation is the position in the last refusal of a plain offset, or zero before the first.
	generation op.Position
	// retries is set if the client gives all its mutations sequence numbers and retries them.
	retries bool
}

// session gives requests sequence numbers, so that the server can deduplicate retries. Its id is 0
// until it has registered.
type session struct {
	purger       bool // the session is with the metadata plane, not the partition
	id, sequence int64
	// repeat is the latest request if it is to be sent again, and first is its reply.
	repeat *request
	first  reply
}

// acquire returns the sessions with which a newly connected client numbers its requests, so that
// the server can deduplicate retries. It reuses those of a closed connection if they belong to the
// partition's current incarnation. Otherwise it creates new ones.
func (b *broker) acquire() *sessions {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.idle) > 0 {
		s := b.idle[len(b.idle)-1]
		if b.idle = b.idle[:len(b.idle)-1]; s.incarnation == b.incarnation.Load() {
			return s
		}
	}
	b.clients++
	return &sessions{
		incarnation: b.incarnation.Load(), purger: session{purger: true},
		retries: b.uses(operation.FeatureSessions) && b.clients%retryingShare == 2,
	}
}

// Rewind implements adapter.Rewinding. The server may have forgotten the sessions, and issue their numbers again.
func (b *broker) Rewind() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = nil
	b.issued.Clear()
}

func (b *broker) release(s *sessions) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.idle = append(b.idle, s)
}

// sendOnce sends a request with a sequence number of session s, so that it executes at most once.
// After an unknown outcome it retries until the server gives a definite reply. The history has one
// operation for all attempts.
func (c *client) sendOnce(ctx context.Context, s *session, req request) (reply, error) {
	if err := errors.Join(c.register(ctx, s, c.send), c.repeat(ctx, s)); err != nil {
		return reply{}, adapter.NoEffect(err)
	}
	s.number(req)
	r, err := c.attempt(ctx, req)
	if !r.final() && r.Effect != "none" && !errors.Is(err, adapter.ErrNoEffect) {
		// A refusal that bypasses deduplication does not reveal the first attempt's outcome.
		if r, err = c.insist(ctx, req); !r.final() || r.Code == op.StaleIncarnation.String() || r.Code == op.SessionExpired.String() {
			r, err = reply{}, fmt.Errorf("no retry showed the outcome: %v", err)
		}
	}
	if r.Code == op.SessionExpired.String() {
		*s = session{purger: s.purger}
	} else if r.final() && s.sequence%repeatEvery == 0 && path.Base(req.path) != "poll" {
		// A poll is not resent, because its messages may have been purged by then.
		s.repeat, s.first = &req, r
	}
	return r, err
}

// number adds the session and its next sequence number to a request.
func (s *session) number(req request) request {
	s.sequence++
	req.fields["session"], req.fields["sequence"] = s.id, s.sequence
	return req
}

// register gives a session its id. The server must never issue an id twice.
func (c *client) register(ctx context.Context, s *session, send func(context.Context, request) (reply, error)) error {
	if s.id != 0 {
		return nil
	}
	req := c.operation("register", map[string]any{})
	if s.purger {
		req = request{http.MethodPost, "/v1/register-purger", map[string]any{}}
	}
	r, err := send(ctx, req)
	if c.superseded(&r) {
		return err
	}
	if err != nil {
		return refusal("register", &r, err)
	}
	s.id = r.Session
	if _, again := c.issued.LoadOrStore(issuedSession{s.purger, s.id}, true); again {
		return &adapter.Violation{
			Class:   adapter.SessionReused,
			Promise: "a session number is issued once",
			Reason:  fmt.Sprintf("%s: register returned %d again", adapter.SessionReused, s.id),
		}
	}
	return nil
}

type issuedSession struct {
	purger bool
	id     int64
}

// repeat resends an earlier request after other clients have changed the log, and requires the same
// reply as before. The retry is not recorded in the history, so if it wrongly has an effect, the
// checker reports a violation.
func (c *client) repeat(ctx context.Context, s *session) error {
	req := s.repeat
	if req == nil {
		return nil
	}
	s.repeat = nil
	r, _ := c.attempt(ctx, *req)
	// The next request detects this too.
	lost := r.Code == op.StaleIncarnation.String() || r.Code == op.SessionExpired.String()
	if !r.final() || lost || r.summary() == s.first.summary() {
		return nil
	}
	return &adapter.Violation{
		Class:   adapter.RetryNotRecognized,
		Promise: "a retry returns the first reply and has no effect",
		Reason:  fmt.Sprintf("%s: %s was answered %s, and its retry %s", adapter.RetryNotRecognized, path.Base(req.path), s.first.summary(), r.summary()),
	}
}

// summary is the code and the position of a reply.
func (r *reply) summary() string {
	switch {
	case len(r.Partitions) > 0:
		summary := r.Code
		for _, p := range r.Partitions {
			summary += " " + p.Position
		}
		return summary
	case r.Position != "":
		return r.Code + " " + r.Position
	}
	return r.Code
}

func (c *client) attempt(ctx context.Context, req request) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return c.send(ctx, req)
}

// insist sends a request to the nodes in turn until one gives a definite reply, or ctx is done. The
// timeout doubles whenever it expires, so that a slow server can still answer.
func (c *client) insist(ctx context.Context, req request) (r reply, err error) {
	for patience := attemptTimeout; ; {
		c.node++
		c.dial(c.Addrs[c.node%len(c.Addrs)])
		limited, cancel := context.WithTimeout(ctx, patience)
		if r, err = c.send(limited, req); limited.Err() != nil {
			patience *= 2
		}
		cancel()
		if r.final() {
			return r, err
		}
		select {
		case <-ctx.Done():
			return r, err
		case <-time.After(retryPause):
		}
	}
}
