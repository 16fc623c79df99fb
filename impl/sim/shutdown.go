package sim

// shutDown runs before a planned crash of machine m. With Options.CleanShutdowns, one time in three
// it stops the machine's replicas cleanly, as a server does on SIGTERM; it skips replicas that are
// waiting for an fsync. The caller then crashes the machine, unless a fault during the shutdown has
// already done so. A design that restarts its op numbers after a power loss never shuts down cleanly: it
// would keep its log, and sequence.go expects every such power loss to erase it.
func (c *Cluster) shutDown(m *machine) {
	if !c.o.CleanShutdowns || c.volatile() || c.powerRand.IntN(3) > 0 {
		return
	}
	for h := range m.members {
		s := &m.members[h]
		r, ok := s.Replica.(interface{ Close() error })
		if !ok || s.syncing == s.Replica {
			continue
		}
		if err := r.Close(); err != nil {
			c.stopped(m, h, err)
		}
		s.Stop()
	}
}
