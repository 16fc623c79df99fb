package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// The history records only the middle partition of a topic. Each of the others, its siblings, gets some
// records and a committed offset at the start, and must keep them.

// siblingRecords is the number of a sibling's records. The group of the first consumer has committed the first.
const siblingRecords = 3

func (b *broker) partitions() int32 { return int32(max(b.Settings.Int("partitions"), 1)) }

// probed returns the partition whose history is recorded.
func (b *broker) probed() int32 { return b.partitions() / 2 }

// eachSibling calls f with a client of each sibling. They share c's connections.
func (c *client) eachSibling(ctx context.Context, f func(*client, context.Context) error) error {
	for partition := range c.broker.partitions() {
		if partition == c.partition {
			continue
		}
		sibling := c.broker.newClient(c.kafka, partition)
		sibling.coordinators = c.coordinators
		_, err := sibling.findLeader(ctx)
		if err == nil {
			err = f(sibling, ctx)
		}
		if err != nil {
			return fmt.Errorf("partition %d: %w", partition, err)
		}
	}
	return nil
}

func (c *client) siblingPayloads() (payloads []op.Payload) {
	for i := range siblingRecords {
		payloads = append(payloads, op.Payload(fmt.Sprintf("p%d-%d", c.partition, i)))
	}
	return payloads
}

// siblingsCommit reports whether the siblings have a committed offset. A new coordinator may answer with a stale one.
func (b *broker) siblingsCommit() bool {
	return b.commitsOffsets() && !b.changesLeaders() && !slices.Contains(b.Without, string(operation.FeatureBookmarks))
}

// fillSiblings may be repeated, because only the first records of a sibling are checked.
func (c *client) fillSiblings(ctx context.Context) error {
	return c.eachSibling(ctx, func(sibling *client, ctx context.Context) error {
		_, err := sibling.produce(ctx, &operation.Ask{Payloads: sibling.siblingPayloads()})
		if err == nil && c.broker.siblingsCommit() {
			_, err = sibling.bookmark(ctx, &operation.Op{F: operation.StoreBookmark, Ask: operation.Ask{Key: adapter.Keys[0], At: operation.At(0)}})
		}
		return err
	})
}

// checkSiblings reads the siblings. In a cluster under faults, one of them may lack a leader while the probed
// partition has one, and a later read checks it.
func (c *client) checkSiblings(ctx context.Context) error {
	if err := c.eachSibling(ctx, (*client).checkUnchanged); !c.broker.changesLeaders() || errors.Is(err, adapter.ErrReply) {
		return err
	}
	return nil
}

func (c *client) checkUnchanged(ctx context.Context) error {
	changed := func(what string, read *operation.Op) {
		c.broker.observe(adapter.Violation{
			Class:   adapter.OtherPartition,
			Promise: "a partition that no request names keeps its " + what,
			Reason:  fmt.Sprintf("partition %d has not kept its %s: reading them gave %s", c.partition, what, c.broker.Redact.Text(read.DescribeAnswer())),
		})
	}
	fetched, err := c.fetch(ctx, span{}, siblingRecords)
	if err != nil {
		return err
	}
	log := fetched.answer()
	short := log.Code == op.OK && len(log.Records) == 0 && c.broker.changesLeaders()
	if !short && !slices.EqualFunc(log.Records, c.siblingPayloads(), func(r operation.Record, p op.Payload) bool { return r.Payload == p }) {
		changed("records", &operation.Op{F: operation.Poll, Outcome: operation.Answered, Answer: log})
	}
	if !c.broker.siblingsCommit() {
		return nil
	}
	get := &operation.Op{F: operation.GetBookmark, Ask: operation.Ask{Key: adapter.Keys[0]}, Outcome: operation.Answered}
	if get.Answer, err = c.bookmark(ctx, get); err == nil && (get.Answer.Position == nil || get.Answer.Position.Offset != 0) {
		changed("committed offsets", get)
	}
	return err
}
