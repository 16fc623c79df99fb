package broker

import (
	"context"
	"errors"
	"fmt"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// ErrNotSealed is the refusal of ForceIncarnation: the incarnation is not the current one, is
// not sealed, or no replica has reported since the seal.
var ErrNotSealed = errors.New("partition is not sealed")

// SealPartition ends an incarnation of a partition; ending is 0 for the current one. The next
// incarnation starts without loss once every replica has reported, or by ForceIncarnation.
func (b *Broker) SealPartition(ctx context.Context, topic string, partition int, ending op.Incarnation) error {
	r, err := b.operatorRequest(ctx, meta.SealPartition, topic, partition, ending)
	if err != nil {
		return err
	}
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

// ForceIncarnation starts the next incarnation of a sealed partition without waiting for the
// replicas that have not reported. Acknowledged writes may be lost. ending names the incarnation
// to end; 0 means the current one. It returns the new incarnation.
func (b *Broker) ForceIncarnation(ctx context.Context, topic string, partition int, ending op.Incarnation) (op.Incarnation, error) {
	r, err := b.operatorRequest(ctx, meta.ForceIncarnation, topic, partition, ending)
	if err != nil {
		return 0, err
	}
	res, err := b.executeOnce(ctx, r)
	if err != nil {
		return 0, err
	}
	if len(res.Command.Results) != 1 || res.Command.Results[0].Code == op.UnknownPartition {
		return 0, ErrUnknownTopic
	}
	switch outcome := res.Command.Results[0]; outcome.Code {
	case op.OK:
		return outcome.Incarnation, b.awaitCatalog(ctx, res.Op)
	case op.StaleIncarnation:
		return 0, fmt.Errorf("%w: it is in incarnation %d, not %d", ErrNotSealed, outcome.Incarnation, r.Incarnation)
	}
	return 0, fmt.Errorf("%w, or no replica has reported since the seal", ErrNotSealed)
}

func (b *Broker) operatorRequest(ctx context.Context, kind meta.Kind, topic string, index int, ending op.Incarnation) (r meta.Request, err error) {
	if err := b.Sync(ctx); err != nil {
		return r, err
	}
	p := b.catalog.Load().partition(topic, index)
	switch {
	case p == nil:
		return r, ErrUnknownTopic
	case p.topic.design == replica.ResetRecord:
		return r, fmt.Errorf("%w: the reset-record design has no incarnations", ErrInvalid)
	case ending == 0:
		ending = p.status().Incarnation
	}
	return meta.Request{Kind: kind, Partition: p.id, Incarnation: ending}, nil
}
