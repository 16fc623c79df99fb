package crashpoints

import (
	"purgelab/impl/host"
	"purgelab/linearizability/internal/succession"
	"purgelab/model/op"
)

// restartsOpNumbers reports whether a power loss makes the replica discard its log and restart its op
// numbers.
func (s *setup) restartsOpNumbers() bool { return host.Volatile(s.design, s.situation.policy) }

// maxPartitions returns how many partition numbers a case may need; see restartOpNumbers. Each fault can
// cause one power loss, and so can the situation.
func (s *setup) maxPartitions() int {
	if s.restartsOpNumbers() {
		return 1 + maxFaults + 1
	}
	return 1
}

// restartOpNumbers handles a power loss after which a single replica has no log and restarts its op
// numbers. As in package sim, the history and the invariants treat the new log as another partition, which
// begins with the last purge recorded on the disk.
func (m *machine) restartOpNumbers() {
	c := m.cluster
	g, err := m.PurgedTo(0, 1)
	c.fail(err)
	c.invariants.SequenceLost(c.now(), c.partition, c.partition+1, g)
	c.partition++
	c.client.session = 0
	succession.Resume(&c.history, c.now(), c.partition, op.Position{Incarnation: 1, Generation: g})
	for intent := g + 1; intent <= c.client.intent; intent++ {
		succession.CarryPurge(&c.history, c.now(), c.partition, intent)
	}
}
