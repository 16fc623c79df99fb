package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// isLost takes the result of findLeader, and reports whether the topic has ceased to exist. A node's metadata may
// lag, most of all after the creation or a restart. So it must lack the topic for a while, and the controller must
// confirm that the name is free.
func (c *client) isLost(ctx context.Context, err error) bool {
	b, lag := c.broker, c.broker.Timeout/2
	if err == nil {
		b.listed.Store(true)
	} else if b.listed.Load() && !b.Faults {
		lag /= 10
	}
	unknown := b.unknownFor(errors.Is(err, kerr.UnknownTopicOrPartition) && b.exists.Load())
	// Another client may be deleting the topic, or the disk may have been set back to such a moment.
	if unknown <= lag || b.RecreatesTopic() && (!b.Sequential || b.Power) {
		return false
	}
	resp, err := (&kmsg.CreateTopicsRequest{
		Topics:        []kmsg.CreateTopicsRequestTopic{{Topic: c.topic, NumPartitions: 1, ReplicationFactor: int16(b.Replicas)}},
		TimeoutMillis: b.timeoutMillis(ctx), ValidateOnly: true,
	}).RequestWith(ctx, c.cluster())
	return err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == 0
}

// unknownFor notes whether the metadata lacks the topic, and returns for how long it has.
func (b *broker) unknownFor(unknown bool) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !unknown:
		b.unknownSince = time.Time{}
	case b.unknownSince.IsZero():
		b.unknownSince = time.Now()
	default:
		return time.Since(b.unknownSince)
	}
	return 0
}

// lostTopic is the client of a topic that has ceased to exist. Its first request ends the probe.
type lostTopic struct{ *client }

func (c lostTopic) Do(context.Context, *operation.Op) (operation.Answer, error) {
	c.broker.mu.Lock()
	defer c.broker.mu.Unlock()
	c.broker.everObserved = true
	return operation.Answer{}, adapter.NoEffect(&adapter.Violation{
		Class: adapter.LostTopic, Promise: "a topic exists until a request deletes it",
		Reason: "topic lost: Metadata keeps answering UNKNOWN_TOPIC_OR_PARTITION, and CreateTopics would accept the name again",
	})
}
