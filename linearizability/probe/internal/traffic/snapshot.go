package traffic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// leadersTimeout bounds one look for the leaders. A group that has none may not answer.
const leadersTimeout = 2 * time.Second

// Has reports whether the probe uses a feature of the broker.
func (t *Traffic) Has(f operation.Feature) bool { return t.profile.Has(f) }

// Snapshots says how the broker discards its log. It returns the zero value if the probe cannot make it.
func (p *Player) Snapshots() adapter.Snapshots {
	if b, ok := adapter.AsSnapshotting(p.broker); ok {
		return b.Snapshots()
	}
	return adapter.Snapshots{}
}

// AfterSnapshot must be called when the running nodes have discarded their log.
func (p *Player) AfterSnapshot() {
	if p.period.transferred = true; p.Snapshots().ByRestart {
		p.Close()
	}
}

// checkLeaders returns an error if a node is down, and the topic or a consumer has no leader among the others.
func (p *Player) checkLeaders(ctx context.Context) error {
	b, ok := p.broker.(adapter.ConsumerLeading)
	if !ok || len(p.down) == 0 {
		return nil
	}
	if p.options.Neighbours != nil {
		defer p.options.Neighbours.Yield()()
	}
	ctx, cancel := context.WithTimeout(ctx, leadersTimeout)
	defer cancel()
	leaders, err := b.Leaders(ctx)
	if slices.ContainsFunc(leaders, func(node int) bool { return slices.Contains(p.down, node) }) {
		return errors.New("the stopped node is still a leader")
	}
	return err
}

// AwaitLeaders waits until the topic and its consumers have leaders among the running nodes, if the broker can tell.
func (p *Player) AwaitLeaders(ctx context.Context) error {
	return p.retryWithLeaders(ctx, func() error { return nil })
}

// LedBy says, for each consumer whose leader the broker can name, whether that is a node. It asks nothing while other
// scripts share the broker, because they would all wait for that.
func (p *Player) LedBy(ctx context.Context, node int) map[string]bool {
	b, ok := p.broker.(adapter.ConsumerLocating)
	if !ok || p.options.Neighbours != nil || !p.profile.Has(operation.FeaturePollNext) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leadersTimeout)
	defer cancel()
	leads := map[string]bool{}
	for _, key := range adapter.Keys {
		if leader, err := b.ConsumerLeader(ctx, key); err == nil {
			leads[key] = leader == node
		}
	}
	return leads
}

// AwaitMetadata waits until the broker can create and delete topics and consumers, if it can tell.
func (p *Player) AwaitMetadata(ctx context.Context) error {
	b, ok := p.broker.(adapter.MetadataLeading)
	if !ok {
		return nil
	}
	return p.retryWithLeaders(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, leadersTimeout)
		defer cancel()
		return b.CheckMetadata(ctx)
	})
}

// AwaitConsumers waits until the consumers have seen all writes, if the broker can tell. Unlike CatchUp it records
// nothing, so it may be called while a node is down.
func (p *Player) AwaitConsumers(ctx context.Context) {
	if p.Connect(ctx, 0, p.options.Replicas) == nil && p.period.reportsLag() {
		_ = p.period.awaitConsumers(ctx, p.newWait(ctx), "") // the pull that follows records any lasting error
	}
}

// DeleteBeyondFollower moves the start of the log beyond the end that it had when a node was stopped, unless the
// script has done that.
func (p *Player) DeleteBeyondFollower(ctx context.Context) error {
	send := func(o operation.Op) error {
		failure, unsent := p.SendPatiently(ctx, 0, &o)
		if failure == nil && o.Answer.Code != op.OK {
			failure = fmt.Errorf("%s was answered with %s", o.DescribeRequest(), o.DescribeAnswer())
		}
		return errors.Join(failure, unsent)
	}
	return p.retry(ctx, func() error {
		start, end, err := p.clients[0].readBounds(ctx)
		cutoff := min(p.endAtOutage, end) + 1 // the topic may have been created again
		if err == nil && end < cutoff {
			err = send(p.generator.single(p.profile.Subjects().Names[0]))
		}
		if err == nil && start < cutoff {
			err = send(operation.Op{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(cutoff)}})
		}
		return err
	})
}
