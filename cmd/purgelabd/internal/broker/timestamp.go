package broker

import (
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// LastTimestamp returns the highest message timestamp that the local replica has applied. It
// returns 0 while the replica is down, and unless the topic has the advance design (Kafka's
// semantics).
func (b *Broker) LastTimestamp(topic string, partition int) op.Timestamp {
	p := b.catalog.Load().partition(topic, partition)
	if n := p.running(); n != nil && p.topic.design == replica.Advance {
		return n.State().View.Facts.LastTimestamp
	}
	return 0
}
