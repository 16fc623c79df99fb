package crashpoints

import (
	"purgelab/impl/host"
	"purgelab/linearizability/internal/succession"
	"purgelab/model/op"
)

// restartsSequence reports whether a power loss restarts the op numbers.
func (s *setup) restartsSequence() bool { return host.Volatile(s.design, s.situation.policy) }

// shards bounds the logs of a case. Each fault can cause one power loss, and so can the situation.
func (s *setup) shards() int {
	if s.restartsSequence() {
		return 1 + maxFaults + 1
	}
	return 1
}

// restartSequence follows a power loss after which a sole replica has no log and numbers its ops anew, as
// in package sim. The history and the invariants treat the new log as another partition, which begins
// with the last purge on the disk.
func (m *machine) restartSequence() {
	c := m.cluster
	g, err := m.PurgedTo(0, 1)
	c.fail(err)
	c.watch.SequenceLost(c.now(), c.shard, c.shard+1, g)
	c.shard++
	c.client.session = 0
	process := succession.Process(c.shard)
	if g > 0 {
		c.history.Invoke(process, c.now(), &op.Request{Kind: op.Purge, Partition: c.shard, Intent: g})
		c.history.Answer(process, c.now(), &op.Reply{Position: op.Position{Incarnation: 1, Generation: g}})
	}
	for intent := g + 1; intent <= c.client.intent; intent++ {
		c.history.Invoke(process, c.now(), &op.Request{Kind: op.Purge, Partition: c.shard, Intent: intent})
		c.history.Unknown(process, c.now(), intent, "its partition lost its op numbers")
	}
}
