package server

import (
	"context"
	"errors"
	"time"

	"purgelab/impl/node"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// lookupTimeout limits how long a node tries to confirm that an unknown topic really does not
// exist.
const lookupTimeout = 2 * time.Second

// Call is a request that has been submitted to a partition. Wait returns its answer.
type Call struct {
	kind  op.Kind
	shown numbering
	wait  func(context.Context) (replica.Answer, error)
}

// Wait returns the answer. An error means that the outcome is unknown. Every Call must
// be waited for exactly once.
func (c *Call) Wait(ctx context.Context) (replica.Answer, error) {
	a, err := c.wait(ctx)
	c.shown.toClient(&a.Reply)
	if c.kind == op.DeleteRecords && a.Reply.Code != op.OK {
		a.Reply.Position.Offset = -1
	}
	return a, err
}

// Do runs a client's request on this node's replica of a partition, and waits for the answer. An
// error means an unknown outcome. req.Partition and req.Intent are ignored.
//
// An unknown topic or partition is answered with op.UnknownPartition, overload with op.Transient,
// and a replica that is down after a failure with op.StorageError. A follower answers op.NotLeader
// with a hint at the leader.
//
// A purge that advances the start offset, as in Kafka, is an ordinary request. In the other designs
// a purge goes through the metadata plane, so it works on any node. To retry such a purge safely,
// open a session with RegisterPurger, and set req.Session and req.Sequence.
func (b *Broker) Do(ctx context.Context, topic string, partition int, req *op.Request) (replica.Answer, error) {
	return b.Submit(topic, partition, req).Wait(ctx)
}

// Submit starts a client's request on a partition without blocking; Call.Wait returns the answer.
// Requests reach the replica in the order of their Submit calls. The exception is a purge that the
// metadata plane must commit first: it is not sent until Call.Wait. The caller must not modify req
// afterwards.
func (b *Broker) Submit(topic string, partition int, req *op.Request) *Call {
	c, p := &Call{kind: req.Kind}, b.catalog.Load().partition(topic, partition)
	n := p.running()
	if p != nil {
		c.shown = p.numbering()
		req = c.shown.fromClient(req, req.Kind == op.Purge && p.topic.design.Intents())
	}
	switch {
	case b.ctx.Err() != nil:
		c.wait = func(context.Context) (replica.Answer, error) { return replica.Answer{}, ErrClosed }
	case p == nil:
		c.wait = func(ctx context.Context) (replica.Answer, error) { return b.refuseUnknown(ctx, topic, partition), nil }
	case p.topic.compactOnly && (req.Kind == op.Purge || req.Kind == op.DeleteRecords):
		c.wait = refuse(op.PolicyViolation)
	case c.shown.outdates(req):
		c.wait = func(context.Context) (replica.Answer, error) { return p.refuseIncarnation(), nil }
	case req.Kind == op.Purge && p.topic.design.Intents():
		c.wait = func(ctx context.Context) (replica.Answer, error) { return b.purge(ctx, p, req) }
	case n == nil && p.status().Error != "":
		c.wait = refuse(op.StorageError)
	case n == nil:
		c.wait = refuse(op.NotReady)
	case req.Intent != 0:
		plain := *req
		plain.Intent = 0
		c.wait = n.Submit(&plain).Wait
	default:
		c.wait = n.Submit(req).Wait
	}
	return c
}

func refusal(code op.Code) replica.Answer { return replica.Answer{Reply: op.Reply{Code: code}} }

func refuse(code op.Code) func(context.Context) (replica.Answer, error) {
	return func(context.Context) (replica.Answer, error) { return refusal(code), nil }
}

// refuseUnknown answers a request for a partition that is missing from this node's copy of the
// metadata. It returns op.UnknownPartition if a new lookup confirms that there is no such partition.
// Otherwise the copy may be stale, and it returns the retriable op.NotReady.
func (b *Broker) refuseUnknown(ctx context.Context, name string, index int) replica.Answer {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, err := b.findTopic(ctx, name, index); errors.Is(err, ErrUnknownTopic) {
		return refusal(op.UnknownPartition)
	}
	return refusal(op.NotReady)
}

// running returns the partition's local replica, or nil if it is down or must not serve. p may be nil.
func (p *partition) running() *node.Node {
	if p == nil || p.restoring.Load() {
		return nil
	}
	return p.node.Load()
}

// Wait lets a reader wait for new records in a partition. It blocks until the local replica's end
// offset differs from the argument after; until its start offset, purge generation or leader changes;
// or until the replica stops. It may return early while the replica is down. It returns ErrClosed,
// the errors of LookUp, or the error of ctx.
func (b *Broker) Wait(ctx context.Context, topic string, partition int, after op.Offset) error {
	p := b.catalog.Load().partition(topic, partition)
	if p == nil {
		_, err := b.findTopic(ctx, topic, partition)
		return err
	}
	n := p.running()
	if n == nil {
		_, err := await(ctx, b, time.After(minRetry))
		return err
	}
	state, changed := n.Watch()
	if state.View.Facts.End != after {
		return nil
	}
	select {
	case <-changed:
	case <-n.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	if b.ctx.Err() != nil {
		return ErrClosed
	}
	return nil
}
