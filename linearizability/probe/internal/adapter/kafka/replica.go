package kafka

import (
	"context"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"purgelab/linearizability/probe/internal/adapter"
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
	log, err := c.readNode(ctx, node, false)
	return log.answer().Records, err
}

// ReadKeys implements adapter.KeyReading.
func (c *client) ReadKeys(ctx context.Context, node int) (adapter.KeyedLog, error) {
	log, err := c.readNode(ctx, node, true)
	keyed := adapter.KeyedLog{Stable: log.limit, End: log.end}
	for _, r := range log.records {
		keyed.Records = append(keyed.Records, adapter.KeyedRecord{Key: string(r.Key), Name: op.Payload(nameOf(payloadOf(r))), Tombstone: r.Value == nil})
	}
	return keyed, err
}

// readNode reads the whole log of a node, through c's connections.
func (c *client) readNode(ctx context.Context, node int, committed bool) (fetched, error) {
	own := c.broker.newClient(c.kafka, c.partition)
	own.topicID, own.leader, own.epoch = c.topicID, c.node(int32(node+1)), anyEpoch
	start, err := own.listOffsets(ctx, debuggingID, &operation.Ask{Which: op.EarliestOffset})
	if err != nil {
		return fetched{}, err
	}
	if start.Code != op.OK {
		return fetched{}, kerr.OffsetOutOfRange
	}
	log, err := own.fetch(ctx, span{start.Position.Offset, committed}, math.MaxInt)
	if err == nil && log.code != op.OK {
		err = errChanged // the replica has moved its start meanwhile
	}
	return log, err
}

// term is a leader with its epoch.
type term struct{ leader, epoch int32 }

// Replica implements adapter.Placed. Each term counts as another replica, because a node may have lost its log and
// copied another one since it last led.
func (c *client) Replica() uint32 {
	b, own := c.broker, term{c.leaderID, c.epoch}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.terms, own) {
		b.terms = append(b.terms, own)
	}
	return uint32(slices.Index(b.terms, own) + 1)
}
