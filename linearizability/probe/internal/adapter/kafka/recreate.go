package kafka

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

var errOldMetadata = errors.New("a node still knows the deleted topic")

// recreate deletes the topic and creates it again. The controller answers before the nodes
// have heard of either, so it then waits until each running node names a leader of the new topic
// that serves a fetch. A node that is down learns of both before it serves clients again.
func (b *broker) recreate(ctx context.Context, old [16]byte) error {
	err := b.Delete(ctx)
	if err == nil {
		err = b.with(func(c *client) error { return c.createTopic(ctx) })
	}
	const patience = 10 * time.Second
	for node, begin := 0, time.Now(); err == nil && node < len(b.Addrs); node++ {
		if refusesConnections(ctx, b.Addrs[node]) {
			continue
		}
		for err = b.servesSuccessor(ctx, node, old); err != nil && ctx.Err() == nil && time.Since(begin) < patience; {
			time.Sleep(retryPause)
			err = b.servesSuccessor(ctx, node, old)
		}
	}
	return err
}

func refusesConnections(ctx context.Context, addr string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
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
	_, err = c.fetchSome(ctx, span{})
	return err
}
