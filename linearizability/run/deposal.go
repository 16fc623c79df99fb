package run

import (
	"context"

	"purgelab/impl/sim"
)

const (
	// successorTicks bounds the wait for a new leader. There is none if too many replicas have stopped on corruption.
	successorTicks = 300
	// compactionTicks is the time that the new leader gets to commit its ops and compact its journal.
	compactionTicks = 10
)

// deposeWhileIdle cuts the leader of a quiescent partition off, and gives it a longer uncommitted tail than its
// successor commits. It must then catch up from a log or a snapshot that ends within that tail, and no later write
// helps it. Only runs with the parameter final-deposal have this phase.
func (m *simulation) deposeWhileIdle(ctx context.Context, s *Settings) (stuck *sim.Obstacle, err error) {
	c, ops := m.cluster, s.tuning()["final-deposal"]
	p := c.Latest(0)
	deposed := c.Leader(p)
	if ops == 0 || deposed == 0 || s.Replicas == 1 {
		return nil, nil
	}
	for peer := 1; peer <= s.Replicas; peer++ {
		c.Links.Cut(deposed, peer)
		c.Links.Cut(peer, deposed)
	}
	c.Clients.RegisterUnused(deposed, p, 2*ops)
	replaced := func() bool {
		id := c.Leader(p)
		if id == 0 || id == deposed {
			return false
		}
		v := c.Member(id, p).View()
		return v.Idle && v.Facts.Applied == v.Last
	}
	if _, err := m.within(ctx, successorTicks, replaced); err != nil {
		return nil, err
	}
	if replaced() {
		c.Clients.RegisterUnused(c.Leader(p), p, ops)
		if _, err := m.within(ctx, compactionTicks, func() bool { return false }); err != nil {
			return nil, err
		}
	}
	c.Heal()
	return m.quiesce(ctx)
}
