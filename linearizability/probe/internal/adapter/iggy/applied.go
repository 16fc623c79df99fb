package iggy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// markers tracks the topics that show how far the nodes have applied the metadata.
type markers struct {
	turn chan struct{} // holds a token during a wait, and guards the other fields
	// created counts the topics. Every purge that was committed before applied has been applied.
	created int
	applied time.Time
}

// AwaitPurges implements adapter.Applying. A backup, or a server with many topics, can apply a purge many
// seconds after its reply, and that of an empty log changes nothing that a request could see.
//
// Each node applies the metadata in passes. A pass first creates partitions, and then queues all committed
// purges ahead of later polls. A topic that is created after a purge therefore appears no earlier than in
// the pass that queues it, and a second one only after that pass.
func (b *broker) AwaitPurges(ctx context.Context, acknowledged time.Time) error {
	if !b.shared && len(b.Addrs) == 1 {
		return errors.ErrUnsupported // the markers would disturb a server that is otherwise idle
	}
	select {
	case b.markers.turn <- struct{}{}:
		defer func() { <-b.markers.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if acknowledged.Before(b.markers.applied) {
		return nil
	}
	begin := time.Now()
	for range 2 {
		b.markers.created++
		if err := b.awaitMarker(ctx, fmt.Sprint("marker-", b.markers.created)); err != nil {
			return err
		}
	}
	b.markers.applied = begin
	return nil
}

// awaitMarker creates a further topic in the probe's stream, and waits until every node serves it.
func (b *broker) awaitMarker(ctx context.Context, name string) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	c.topic = topicPath(b.Topic, name)
	c.renewSession(ctx)
	if err := c.createNamed(ctx, name, map[string]string{}); err != nil {
		return err
	}
	if err := c.awaitTopic(ctx); err != nil || b.shared { // shared servers are short-lived
		return err
	}
	return c.call(ctx, http.MethodDelete, c.topic, nil, nil)
}

// awaitTopic waits until every node has created the partition of a new topic.
func (c *client) awaitTopic(ctx context.Context) error {
	for node := 0; node < len(c.nodes); {
		_, err := c.pollNode(ctx, node, ownConsumer, &operation.Ask{Strategy: op.First, Max: new(uint32(1))})
		switch status := adapter.Status(err); {
		case err == nil:
			node++
		case status == http.StatusNotFound || status == http.StatusGatewayTimeout || errorCode(err) == notAccepted:
			time.Sleep(lookAgainPause)
		default:
			return err
		}
	}
	return nil
}
