package sim

// shutDown stops a machine's replicas cleanly, as a server does on SIGTERM. With Options.CleanShutdowns
// it does so before one in three planned crashes. A replica that waits for an fsync is not stopped. The
// caller then takes the machine down, unless a fault during the shutdown already has.
func (c *Cluster) shutDown(m *machine) {
	if !c.o.CleanShutdowns || c.powerRand.IntN(3) > 0 {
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
