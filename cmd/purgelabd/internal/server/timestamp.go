package server

import (
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// LastTimestamp returns the highest message timestamp that this node's replica of a partition has
// applied. It supports only topics with Kafka's semantics (replica.Advance), and returns 0 for other
// topics and while the replica is down.
func (b *Broker) LastTimestamp(topic string, partition int) op.Timestamp {
	p := b.catalog.Load().partition(topic, partition)
	if n := p.running(); n != nil && p.topic.design == replica.Advance {
		return n.State().View.Facts.LastTimestamp
	}
	return 0
}
