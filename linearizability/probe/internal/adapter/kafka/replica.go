package kafka

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// consumerID is the replica ID of a consumer's request. Only the leader lists offsets for it, but every
	// replica does so for debuggingID.
	consumerID, debuggingID = -1, -2
	// anyEpoch makes a broker skip its check of the leader's epoch.
	anyEpoch = -1
)

// ReadReplica implements adapter.ReplicaReading. A follower serves a consumer's fetch up to its own high
// watermark (KIP-392).
func (b *broker) ReadReplica(ctx context.Context, node int) ([]operation.Record, error) {
	c, err := b.dial(node)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.findLeader(ctx); err != nil {
		return nil, err
	}
	c.leader, c.epoch = c.node(int32(node+1)), anyEpoch
	start, err := c.listOffsets(ctx, debuggingID, &operation.Ask{Which: op.EarliestOffset})
	if err != nil {
		return nil, err
	}
	if start.Code != op.OK {
		return nil, kerr.OffsetOutOfRange
	}
	log, err := c.fetch(ctx, start.Position.Offset, math.MaxInt)
	if err == nil && log.Code != op.OK {
		err = errChanged // the replica has moved its start meanwhile
	}
	return log.Records, err
}
