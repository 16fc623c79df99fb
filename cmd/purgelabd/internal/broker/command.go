package broker

import (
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

// session is one of the node's own sessions of the metadata plane. Its id is 0 until it is used.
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

// askLeader repeats a query until the node that leader names answers it. A query that is not
// idempotent is repeated only after refusals. ambiguous reports whether an attempt before the
// answered one may have taken effect.
func (b *Broker) askLeader(ctx context.Context, leader func() (int, error), q *query, idempotent bool) (r result, ambiguous bool, err error) {
	timeout := minAttempt
	if !idempotent {
		timeout = maxAttempt
	}
	for {
		to, err := leader()
		if err != nil {
			return r, ambiguous, err
		}
		switch r = b.ask(ctx, to, q, timeout); {
		case r.Unknown && !idempotent:
			return r, true, errUnknownOutcome
		case r.Unknown:
			ambiguous, timeout = true, min(2*timeout, maxAttempt)
		case !r.Refused:
			return r, ambiguous, nil
		}
		if _, err := await(ctx, b, time.After(b.cfg.Tick)); err != nil {
			return r, ambiguous, err
		}
	}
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
	res, ambiguous, err := b.askLeader(ctx, leader, &query{Command: &r}, true)
	if code := res.Command.Code; err == nil && ambiguous && (code == op.SessionExpired || code == op.StaleSequence) {
		err = errUnknownOutcome
	}
	return res, err
}

// executeOnce runs a command exactly once, under one of the node's own sessions.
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

// awaitCatalog waits until the catalog reflects op n of the plane.
func (b *Broker) awaitCatalog(ctx context.Context, n op.Number) error {
	_, err := b.plane.until(ctx, func(s planeStatus) bool { return s.applied >= n })
	return err
}

// Sync waits until this node knows every topic that was created or deleted before the call.
func (b *Broker) Sync(ctx context.Context) error {
	res, err := b.execute(ctx, meta.Request{Kind: meta.Barrier})
	if err != nil {
		return err
	}
	return b.awaitCatalog(ctx, res.Op)
}

// Ready waits until Status.Ready is true.
func (b *Broker) Ready(ctx context.Context) error {
	_, err := b.plane.until(ctx, b.ready)
	return err
}

func (b *Broker) ready(s planeStatus) bool { return s.leader != 0 && !s.joining && b.caughtUp.Load() }
