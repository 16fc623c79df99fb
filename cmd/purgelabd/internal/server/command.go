package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"purgelab/impl/meta"
	"purgelab/model/op"
)

const (
	// The time allowed for one attempt of a query doubles from minAttempt to maxAttempt.
	minAttempt = 500 * time.Millisecond
	maxAttempt = 8 * time.Second
	// ownSessions is the number of commands that a node runs at a time under its own sessions.
	ownSessions = 16
)

var errUnknownOutcome = errors.New("the leader did not answer; the request may have taken effect")

// session is a client session that this node holds with the metadata Raft group, to deduplicate its
// own commands. Its id is 0 until it is first used.
type session struct {
	id   op.Session
	last op.Sequence
}

func newSessionPool() chan *session {
	pool := make(chan *session, ownSessions)
	for range ownSessions {
		pool <- &session{}
	}
	return pool
}

// askLeader sends q to the node that the callback leader returns, and retries until it gets an
// answer. A query that is not idempotent is retried only after a refusal. After an error the
// outcome is unknown.
func (b *Broker) askLeader(ctx context.Context, leader func() (int, error), q *query, idempotent bool) (r result, err error) {
	timeout, ambiguous := minAttempt, false // ambiguous: an earlier attempt may have taken effect
	if !idempotent {
		timeout = maxAttempt
	}
	for {
		to, err := leader()
		if err != nil {
			return r, err
		}
		switch r = b.ask(ctx, to, q, timeout); {
		case r.Unknown && !idempotent, ambiguous && r.forgetsEarlierAttempts():
			return r, errUnknownOutcome
		case r.Unknown:
			ambiguous, timeout = true, min(2*timeout, maxAttempt)
		case !r.Refused:
			return r, nil
		}
		if _, err := await(ctx, b, time.After(b.cfg.Tick)); err != nil {
			return r, err
		}
	}
}

// forgetsEarlierAttempts reports whether r is an error, such as an expired session, after which a retried
// request has an unknown outcome. This attempt was refused, but an earlier one may have taken effect.
func (r *result) forgetsEarlierAttempts() bool {
	code := cmp.Or(r.Command.Code, r.Purge.Code)
	return code == op.SessionExpired || code == op.StaleSequence || code == op.StorageError
}

// execute runs a command that is safe to repeat on the leader of the metadata plane.
func (b *Broker) execute(ctx context.Context, r meta.Request) (result, error) {
	leader := func() (int, error) {
		status, err := b.plane.until(ctx, func(s planeStatus) bool { return s.leader != 0 })
		if err != nil {
			err = fmt.Errorf("the metadata plane has no leader: %w", err)
		}
		return status.leader, err
	}
	return b.askLeader(ctx, leader, &query{Command: &r}, true)
}

// executeOnce runs a command of the metadata plane exactly once, under one of the node's own
// sessions.
func (b *Broker) executeOnce(ctx context.Context, r meta.Request) (result, error) {
	s, err := await(ctx, b, b.sessions)
	if err != nil {
		return result{}, err
	}
	defer func() { b.sessions <- s }()
	for {
		if s.id == 0 {
			res, err := b.execute(ctx, meta.Request{Kind: meta.Register})
			if err != nil {
				return res, err
			}
			*s = session{id: res.Command.Session}
		}
		s.last++
		r.Session, r.Sequence = s.id, s.last
		res, err := b.execute(ctx, r)
		if code := res.Command.Code; err != nil || code != op.SessionExpired && code != op.StaleSequence {
			return res, err
		}
		s.id = 0
	}
}

// awaitCatalog waits until this node's view of the topics includes entry n of the metadata log.
func (b *Broker) awaitCatalog(ctx context.Context, n op.Number) error {
	_, err := b.plane.until(ctx, func(s planeStatus) bool { return s.applied >= n })
	return err
}

// Sync waits until this node knows every topic that was created or deleted before the call.
// Its error is an ErrNotReady.
func (b *Broker) Sync(ctx context.Context) error {
	res, err := b.execute(ctx, meta.Request{Kind: meta.Barrier})
	if err == nil {
		err = b.awaitCatalog(ctx, res.Op)
	}
	if err != nil {
		return fmt.Errorf("%w: it cannot reach a majority of the cluster: %w", ErrNotReady, err)
	}
	return nil
}

// Ready waits until the metadata plane has a leader and this node has caught up with it.
func (b *Broker) Ready(ctx context.Context) error {
	_, err := b.plane.until(ctx, b.ready)
	return err
}

// awaitCaughtUp waits until this process has heard from a majority. Its error is an ErrNotReady.
func (b *Broker) awaitCaughtUp(ctx context.Context) error {
	if _, err := b.plane.until(ctx, func(planeStatus) bool { return b.caughtUp.Load() }); err != nil {
		return fmt.Errorf("%w: it has not caught up with the cluster: %w", ErrNotReady, err)
	}
	return nil
}

func (b *Broker) ready(s planeStatus) bool { return s.leader != 0 && !s.joining && b.caughtUp.Load() }
