package server

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// In a design with intents, a purge has two steps. First the metadata plane commits an intent, which
// the partition is then bound to execute. Then the partition's leader reports that it has executed
// the intent. After the first step, no answer may claim that the purge had no effect.

// purgerBit is set in the session IDs that RegisterPurger returns. Partitions and the metadata Raft
// group number their sessions in the same way, and the bit keeps a partition's session from being
// mistaken for a metadata session.
const purgerBit op.Session = 1 << 40

// RegisterPurger opens a session of the metadata plane, for retry-safe purges. Its number is
// unique in the cluster.
func (b *Broker) RegisterPurger(ctx context.Context) (op.Session, error) {
	res, err := b.execute(ctx, meta.Request{Kind: meta.Register})
	if err == nil {
		err = b.awaitCatalog(ctx, res.Op)
	}
	if err != nil {
		return 0, err
	}
	return (res.Command.Session | purgerBit) + b.catalog.Load().restored.SessionShift, nil
}

// executeAsPurger runs a metadata command, such as a topic purge, within a session that deduplicates
// retries. It uses the client's session, which must have been opened by RegisterPurger. If the
// request names no session, it uses one of the node's own.
func (b *Broker) executeAsPurger(ctx context.Context, r meta.Request) (result, error) {
	switch {
	case r.Session == 0 && r.Sequence == 0:
		return b.executeOnce(ctx, r)
	case r.Session == 0 || r.Sequence == 0:
		return result{Command: meta.Reply{Code: op.BadRequest}}, nil
	}
	if err := b.awaitCaughtUp(ctx); err != nil {
		return result{}, err
	}
	r.Session -= b.catalog.Load().restored.SessionShift
	if r.Session&purgerBit == 0 || r.Session == purgerBit {
		return result{Command: meta.Reply{Code: op.SessionExpired}}, nil
	}
	r.Session &^= purgerBit
	return b.execute(ctx, r)
}

// purge purges one partition through the metadata plane.
func (b *Broker) purge(ctx context.Context, p *partition, req *op.Request) (replica.Answer, error) {
	if req.Expected != nil && !p.topic.design.Agrees() {
		// Each replica would test the condition at a different op.
		return refusal(op.PolicyViolation), nil
	}
	if err := b.checkIntents(ctx, p); errors.Is(err, ErrUnknownTopic) {
		return b.refuseUnknown(ctx, p.topic.name, p.index), nil
	} else if errors.Is(err, ErrNotReady) {
		return refusal(op.NotReady), nil
	} else if err != nil {
		return replica.Answer{}, err
	}
	res, err := b.executeAsPurger(ctx, meta.Request{
		Kind: meta.PurgePartition, Partition: p.id, Incarnation: req.Incarnation, Expected: req.Expected,
		Session: req.Session, Sequence: req.Sequence,
	})
	reply := res.Command
	switch {
	case err == nil && len(reply.Results) == 1 && reply.Results[0].Code == op.UnknownPartition:
		return b.refuseUnknown(ctx, p.topic.name, p.index), nil
	case err != nil || reply.Code != op.OK:
		return refusal(reply.Code), err
	case len(reply.Results) != 1:
		return refusal(op.StaleSequence), nil // the sequence number was used for another command
	}
	return b.awaitIntent(ctx, p, reply.Results[0], req)
}

// awaitIntent waits until the partition has executed or refused an intent, which is a purge request
// that the metadata Raft group has committed.
func (b *Broker) awaitIntent(ctx context.Context, p *partition, intent meta.Result, req *op.Request) (replica.Answer, error) {
	switch {
	case intent.Partition != p.id || intent.Code == op.OK && intent.Generation == 0:
		return refusal(op.StaleSequence), nil // the sequence number was used for another command
	case intent.Code == op.StaleIncarnation && intent.Incarnation < req.Incarnation:
		return refusal(op.NotReady), nil // a replica gives the same answer for a newer incarnation
	case intent.Code == op.StaleIncarnation:
		// Ask the partition, so that the refusal includes its offsets. This request has no intent
		// and therefore no effect.
		a, err := b.askPartition(ctx, p, &op.Request{Kind: op.Purge, Incarnation: req.Incarnation}, true)
		if err != nil || a.Reply.Code != op.StaleIncarnation {
			a = refusal(op.NotReady)
		}
		return a, nil
	case intent.Code != op.OK:
		return refusal(intent.Code), nil
	}
	b.trace.intend(p, intent.Generation) // the plane answers before the partition follows its metadata
	wait := &op.Request{Kind: op.Purge, Intent: intent.Generation, Incarnation: req.Incarnation}
	if p.topic.design.Agrees() {
		// If the request has no condition, the leader takes the intent from it. Only the metadata
		// plane is sure to know the condition, so set a placeholder, which makes the leader wait for
		// the intent from there.
		wait.Expected = &op.Position{}
	}
	a, err := b.askPartition(ctx, p, wait, true)
	if err == nil && a.Reply.Code != op.OK && a.Reply.Code != op.Mismatch {
		err = fmt.Errorf("the purge is committed, but the partition answered %v", a.Reply.Code)
	}
	return a, err
}

// askPartition sends a purge or a session registration to the partition's leader.
func (b *Broker) askPartition(ctx context.Context, p *partition, req *op.Request, idempotent bool) (replica.Answer, error) {
	req.Partition = p.id
	res, err := b.askLeader(ctx, b.leaderOf(p), &query{Purge: req}, idempotent)
	return replica.Answer{Reply: res.Purge, Leader: p.status().Leader, Op: res.Op}, err
}

var errDeleted = errors.New("the topic was deleted during the purge")

// leaderOf returns a function that names the next node to ask as the leader of p.
func (b *Broker) leaderOf(p *partition) func() (int, error) {
	to := 0
	return func() (int, error) {
		if b.catalog.Load().numbered(p.id) == nil {
			return 0, errDeleted
		}
		if known := p.status().Leader; known != 0 {
			to = known
		} else {
			to = to%b.cfg.nodes() + 1 // the local replica may be down
		}
		return to, nil
	}
}

// PurgeTopic purges every partition of a topic, and returns the replies in partition order. It works
// on any node. To make retries safe, pass a session opened by RegisterPurger and a sequence number;
// otherwise pass 0 for both. ErrUnknownTopic, ErrNotReady and ErrMetadataLost mean that nothing was purged.
// Any other error leaves the outcome unknown.
func (b *Broker) PurgeTopic(ctx context.Context, name string, session op.Session, sequence op.Sequence) ([]op.Reply, error) {
	t, err := b.findTopic(ctx, name, 0)
	if err != nil {
		return nil, err
	}
	plan, err := b.planPurge(ctx, t, session, sequence)
	if err != nil {
		return nil, err
	}
	replies := make([]op.Reply, len(t.partitions))
	err = t.askEach(ctx, func(ctx context.Context, i int, p *partition) (err error) {
		var a replica.Answer
		switch {
		case plan.Code != op.OK:
			a = refusal(plan.Code)
		case t.design.Intents():
			a, err = b.awaitIntent(ctx, p, plan.Results[i], &op.Request{})
		case plan.Results == nil:
			a, err = b.askPartition(ctx, p, &op.Request{Kind: op.Purge}, false)
		case plan.Results[i].Partition != p.id || plan.Results[i].Session == 0:
			a = refusal(op.StaleSequence) // the sequence number was used for another command
		default:
			a, err = b.askPartition(ctx, p, &op.Request{Kind: op.Purge, Session: plan.Results[i].Session, Sequence: 1}, true)
		}
		p.numbering().toClient(&a.Reply)
		replies[i] = a.Reply
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("purge %w", err)
	}
	return replies, nil
}

// maxAsked is the number of partitions that a topic's purge asks at a time. It is far below maxServing, so that
// one purge leaves a leader room for other queries.
const maxAsked = 32

// askEach calls ask concurrently for the topic's partitions. The first error ends the calls in progress and
// skips the rest.
func (t *topic) askEach(ctx context.Context, ask func(ctx context.Context, i int, p *partition) error) error {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(maxAsked)
	for i, p := range t.partitions {
		calls.Go(func() error {
			err := ctx.Err()
			if err == nil {
				err = ask(ctx, i, p)
			}
			if err != nil {
				return fmt.Errorf("partition %d: %w", i, err)
			}
			return nil
		})
	}
	return calls.Wait()
}

// planPurge is the first step of purging a whole topic. It commits one entry to the metadata log, so
// that a retry purges no partition twice. Normally the entry holds an intent for each partition.
//
// A topic that purges by advancing its start offset has no intents. For it, planPurge opens a
// deduplication session on each partition and commits the session IDs, so that a retry reuses them.
// It skips all this if the client has no session of its own.
func (b *Broker) planPurge(ctx context.Context, t *topic, session op.Session, sequence op.Sequence) (meta.Reply, error) {
	r := meta.Request{Kind: meta.PurgeTopic, Topic: t.id, Session: session, Sequence: sequence}
	switch {
	case t.compactOnly:
		return meta.Reply{Code: op.PolicyViolation}, nil
	case t.design.Intents():
		err := t.askEach(ctx, func(ctx context.Context, _ int, p *partition) error { return b.checkIntents(ctx, p) })
		if err != nil {
			return meta.Reply{}, err
		}
	case session == 0 && sequence == 0:
		return meta.Reply{}, nil
	default:
		opened := make([]op.Reply, len(t.partitions))
		err := t.askEach(ctx, func(ctx context.Context, i int, p *partition) error {
			a, err := b.askPartition(ctx, p, &op.Request{Kind: op.Register}, true)
			opened[i] = a.Reply
			return err
		})
		if err != nil {
			return meta.Reply{}, fmt.Errorf("%w: cannot open a session on %w", ErrNotReady, err)
		}
		for _, reply := range opened {
			if reply.Code != op.OK {
				return meta.Reply{Code: reply.Code}, nil
			}
			r.Sessions = append(r.Sessions, reply.Session)
		}
	}
	res, err := b.executeAsPurger(ctx, r)
	switch plan := res.Command; {
	case err != nil || plan.Code != op.OK:
		return plan, err
	case len(plan.Results) == 0:
		return plan, ErrUnknownTopic
	case len(plan.Results) != len(t.partitions):
		return meta.Reply{Code: op.StaleSequence}, nil // the sequence number was used for another command
	}
	return res.Command, nil
}
