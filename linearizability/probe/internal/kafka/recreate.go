package kafka

import (
	"context"
	"errors"
	"time"
)

var errOldMetadata = errors.New("a node still knows the deleted topic")

// recreate deletes the topic and creates it again. The controller answers before the nodes
// have heard of either, so it then waits until each node names a leader of the new topic that
// serves a fetch.
func (b *broker) recreate(ctx context.Context, old [16]byte) error {
	err := b.Delete(ctx)
	if err == nil {
		err = b.with(func(c *client) error { return c.createTopic(ctx, b.Replicas, b.topicConfig()) })
	}
	const patience, pause = 10 * time.Second, 20 * time.Millisecond
	for node, begin := 0, time.Now(); err == nil && node < len(b.Addrs); node++ {
		for err = b.servesSuccessor(ctx, node, old); err != nil && ctx.Err() == nil && time.Since(begin) < patience; {
			time.Sleep(pause)
			err = b.servesSuccessor(ctx, node, old)
		}
	}
	return err
}

func (b *broker) servesSuccessor(ctx context.Context, node int, old [16]byte) error {
	c, err := b.dial(node)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.findLeader(ctx); err != nil {
		return err
	}
	if c.topicID == old && old != [16]byte{} {
		return errOldMetadata
	}
	_, _, err = c.fetchSegment(ctx, 0)
	return err
}
