package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// ErrNotSealed means that ForceIncarnation cannot restart a partition's log: the request names an
// incarnation other than the current one, the partition is not sealed (stopped for recovery), or no
// replica has reported its log since it was sealed.
var ErrNotSealed = errors.New("partition is not sealed")

// SealPartition stops a partition for recovery, which ends its current incarnation. ending is the
// number of the incarnation to end; 0 means the current one. The next incarnation starts without
// data loss once every replica has reported its log. ForceIncarnation starts it without waiting.
func (b *Broker) SealPartition(ctx context.Context, topic string, partition int, ending op.Incarnation) error {
	p, err := b.repairable(ctx, topic, partition)
	if err != nil {
		return err
	}
	r := meta.Request{Kind: meta.SealPartition, Partition: p.id, Incarnation: cmp.Or(ending, p.currentTarget().Incarnation)}
	res, err := b.execute(ctx, r)
	if err != nil {
		return err
	}
	if len(res.Command.Results) != 1 || res.Command.Results[0].Code == op.UnknownPartition {
		return ErrUnknownTopic
	}
	if now := res.Command.Results[0].Incarnation; now < r.Incarnation {
		return fmt.Errorf("%w: the partition is in incarnation %d, not %d", ErrInvalid, now, r.Incarnation)
	}
	return b.awaitCatalog(ctx, res.Op)
}

// Forced describes the result of ForceIncarnation, which restarts a partition's Raft log without
// waiting for all replicas.
type Forced struct {
	Incarnation op.Incarnation
	// The new incarnation continues from the log of Node, up to LastOp. Node is 0 if it starts empty.
	Node   int
	LastOp op.Number
	// Discards says, by node ID, why that node may hold or have lost acknowledged writes that
	// the log lacks.
	Discards map[int]string
}

// PreviewForce is a dry run of ForceIncarnation, which restarts a stopped partition without waiting
// for all its replicas. It returns the result or the error that the call would have now.
func (b *Broker) PreviewForce(ctx context.Context, topic string, partition int, ending op.Incarnation) (Forced, error) {
	_, t, err := b.sealedTarget(ctx, topic, partition, ending)
	if err != nil {
		return Forced{}, err
	}
	return b.describeForce(&t, t.nextBase), nil
}

// ForceIncarnation resumes a sealed partition (one stopped for recovery) with a new incarnation of
// its Raft log, without waiting for the replicas that have not reported their logs. The new log may
// lack acknowledged writes, so every node keeps its old one as a Leftover. ending names the
// incarnation to end; 0 means the current one.
func (b *Broker) ForceIncarnation(ctx context.Context, topic string, partition int, ending op.Incarnation) (Forced, error) {
	p, t, err := b.sealedTarget(ctx, topic, partition, ending)
	if err != nil {
		return Forced{}, err
	}
	res, err := b.executeOnce(ctx, meta.Request{Kind: meta.ForceIncarnation, Partition: p.id, Incarnation: t.Incarnation})
	switch results := res.Command.Results; {
	case err != nil:
		return Forced{}, err
	case len(results) != 1 || results[0].Code == op.UnknownPartition:
		return Forced{}, ErrUnknownTopic
	case results[0].Code != op.OK:
		return Forced{}, fmt.Errorf("%w: it is in incarnation %d, not %d", ErrNotSealed, results[0].Incarnation, t.Incarnation)
	}
	if err := b.awaitCatalog(ctx, res.Op); err != nil {
		return Forced{}, err
	}
	// Read the source again: another node may have reported its log in the meantime.
	return b.describeForce(&t, p.currentTarget().Source), nil
}

// sealedTarget looks up a partition that an operator wants to force into a new incarnation, and
// returns it with its metadata. It fails with ErrNotSealed unless the metadata plane has stopped the
// partition after possible data loss, and at least one replica has reported what its log holds.
func (b *Broker) sealedTarget(ctx context.Context, topic string, index int, ending op.Incarnation) (*partition, target, error) {
	p, err := b.repairable(ctx, topic, index)
	if err != nil {
		return nil, target{}, err
	}
	t := p.currentTarget()
	switch {
	case ending != 0 && ending != t.Incarnation:
		err = fmt.Errorf("%w: it is in incarnation %d, not %d", ErrNotSealed, t.Incarnation, ending)
	case !t.Sealed || len(t.Standings) == 0:
		err = fmt.Errorf("%w, or no replica has reported since the seal", ErrNotSealed)
	}
	return p, t, err
}

func (b *Broker) describeForce(sealed *target, base meta.Source) Forced {
	f := Forced{Incarnation: sealed.Incarnation + 1, Node: base.Machine, LastOp: base.Last, Discards: map[int]string{}}
	for _, id := range host.Members(b.cfg.nodes()) {
		switch i := slices.IndexFunc(sealed.Standings, func(s meta.Standing) bool { return s.Machine == id }); {
		case i < 0 && id == base.Machine:
		case i < 0:
			f.Discards[id] = "it has not reported; its log may hold acknowledged writes that the others lack"
		case !sealed.Standings[i].Evidence.Intact || sealed.Standings[i].Copied:
			f.Discards[id] = "its log is missing or does not verify; it may verify again if its disk or its store is restored"
		}
	}
	return f
}

// RebuildReplica replaces this node's replica of a partition with a new member, which copies the
// partition from the other nodes. The old log stays until that is done. It refuses with
// ErrNotReady unless the other nodes can commit without this one.
func (b *Broker) RebuildReplica(ctx context.Context, topic string, partition int) error {
	p, err := b.repairable(ctx, topic, partition)
	if err != nil {
		return err
	}
	if b.cfg.nodes() == 1 {
		return fmt.Errorf("%w: a single node has no peer to rebuild from", ErrInvalid)
	}
	done := make(chan error, 1)
	select {
	case p.jobs <- func(t *target) { done <- p.rebuild(ctx, t) }:
		return <-done
	case <-ctx.Done():
		return fmt.Errorf("%w: the replica is busy: %w", ErrNotReady, ctx.Err())
	}
}

// rebuild makes the local replica rejoin its Raft group with a new log. It runs on the partition's
// supervisor goroutine, which reopens the old replica if the rebuild is refused.
func (p *partition) rebuild(ctx context.Context, t *target) error {
	if t.Deleted {
		return ErrUnknownTopic
	}
	p.failed(p.stop())
	a, err := p.b.askPartition(ctx, p, &op.Request{Kind: op.Register, Incarnation: t.Incarnation}, true)
	if err != nil || a.Reply.Code != op.OK {
		return fmt.Errorf("%w: the other nodes do not serve the partition without this one", ErrNotReady)
	}
	p.damaged, p.givenUp = fmt.Errorf("%w: an operator asked to rebuild the replica", corrupt.ErrCorrupt), false
	err = p.open(t)
	p.failed(err)
	return err
}

// repairable returns the partition that an operator wants to repair, from up-to-date metadata. It
// fails if the topic uses the purge design "reset-record", which supports neither restarting a
// partition's Raft log nor rebuilding a replica.
func (b *Broker) repairable(ctx context.Context, topic string, index int) (*partition, error) {
	if err := b.Sync(ctx); err != nil {
		return nil, err
	}
	p := b.catalog.Load().partition(topic, index)
	switch {
	case p == nil:
		return nil, ErrUnknownTopic
	case p.topic.design == replica.ResetRecord:
		return nil, fmt.Errorf("%w: the reset-record design has neither incarnations nor rejoining", ErrInvalid)
	}
	return p, nil
}
