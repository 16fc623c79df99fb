package traffic

import (
	"context"
	"errors"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Avoid keeps the clients away from the nodes that a fault has stopped, until the next call. At least one node must
// be running.
func (p *Player) Avoid(stopped []int) {
	p.down, p.endAtOutage = stopped, p.generator.bounds()[op.LatestOffset]
	for _, c := range p.clients {
		if c.isAtStoppedNode() {
			c.disconnect()
		}
	}
}

// SendPatiently is like Send for a request that no fault disturbs. If other scripts share the broker, it waits
// longer than Options.Timeout.
func (p *Player) SendPatiently(ctx context.Context, client int, o *operation.Op) (failure, unsent error) {
	if p.options.Neighbours == nil {
		return p.Send(ctx, client, o)
	}
	return p.SendDelayed(ctx, client, o)
}

// SendDelayed is like Send for a request that the probe itself delays. It waits longer than Options.Timeout.
func (p *Player) SendDelayed(ctx context.Context, client int, o *operation.Op) (failure, unsent error) {
	c := p.clients[client]
	c.patient = true
	defer func() { c.patient = false }()
	return p.Send(ctx, client, o)
}

// Insist sends a request again that has failed while some nodes are down, because the others may need time to
// elect a leader. It gives up after Options.SettleTimeout. It returns the history's lines of its attempts, and
// the last error.
func (p *Player) Insist(ctx context.Context, request operation.Op, failure error) (lines []int, _ error) {
	_ = p.newWait(ctx).until(ctx, func() (bool, error) { // only ctx fails it, which the caller notices
		if p.Connect(ctx, 0, p.options.Replicas) != nil {
			return false, p.Err()
		}
		o := request
		failure, _ = p.Send(ctx, 0, &o) // the client is connected, and the request is no ack
		if lines = append(lines, o.Line); errors.Is(failure, adapter.ErrUnmodelled) {
			failure = nil
		}
		return failure == nil, p.Err()
	})
	return lines, failure
}

// Answers reports whether the broker answers a read that begins at a node. The history does not record it, and it
// changes nothing. Answers returns false if the broker has no such read.
func (t *Traffic) Answers(ctx context.Context, node int) bool {
	for _, o := range []operation.Op{
		{F: operation.ListOffsets, Ask: operation.Ask{Which: op.LatestOffset}},
		pollRequest(t.profile, op.First, "", nil, 1),
		pollRequest(t.profile, op.AtOffset, "", operation.At(t.generator.bounds()[op.EarliestOffset]), 1),
		{F: operation.Count},
	} {
		if t.profile.Supports(&o) != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, t.options.Timeout)
		defer cancel()
		return adapter.Guard(func() error {
			conn, err := t.broker.Connect(ctx, node)
			if err == nil {
				defer conn.Close()
				_, err = conn.Do(ctx, &o)
			}
			return err
		}) == nil
	}
	return false
}
