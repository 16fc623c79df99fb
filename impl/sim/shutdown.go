package sim

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// shutDown runs before a planned crash of machine m. With Options.CleanShutdowns, one time in three
// it stops the machine's replicas cleanly, as a server does on SIGTERM; it skips replicas that are
// waiting for an fsync. The caller then crashes the machine, unless a fault during the shutdown has
// already done so. A design that restarts its op numbers after a power loss never shuts down cleanly: it
// would keep its log, and sequence.go expects every such power loss to erase it.
func (c *Cluster) shutDown(m *machine) {
	if c.o.CleanShutdowns && !c.o.volatile() && c.powerRand.IntN(3) == 0 {
		c.stopInOrder(m)
	}
}

// stopInOrder stops the replicas of a machine cleanly, and reports whether it could do so with all of them.
func (c *Cluster) stopInOrder(m *machine) (all bool) {
	all = true
	for h := range m.members {
		s := &m.members[h]
		r, ok := s.Replica.(interface{ Close() error })
		if !ok {
			continue
		}
		if s.syncing == s.Replica {
			all = false
			continue
		}
		if err := safely(r.Close); err != nil {
			c.stopped(m, h, err)
			all = false
		}
		s.Stop()
	}
	if p := m.meta.plane; p != nil {
		if err := m.stepError(safely(p.Close)); err != nil {
			c.stopped(m, metaSlotNumber, err)
			all = false
		}
		m.meta.plane = nil
	}
	return all
}

// Close ends a run with an orderly shutdown of every replica, and adds those that fail to Refusals. With
// Options.RareProbes, each must have closed all its files, and the leaders must trust their disks after a power loss.
// The cluster must not run again.
func (c *Cluster) Close() {
	for h := range c.shards.list {
		leader := c.Leader(h)
		for id := 1; id <= c.o.Replicas; id++ {
			c.inspector.closeReplica(&c.machines[id], h, id == leader)
		}
	}
}

func (k *inspector) closeReplica(m *machine, h int, reopen bool) {
	s := &m.members[h]
	r, ok := s.Replica.(interface{ Close() error })
	if !ok || s.syncing == s.Replica {
		return
	}
	fail := func(failed check, err error) {
		k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: exportPanic(err), check: failed, action: observe.Shutdown})
	}
	last := s.Replica.View().Last
	switch err := safely(r.Close); {
	case err != nil:
		fail(check{}, err)
	case !k.o.RareProbes:
	case len(s.files.open) > 0 && !m.mayBeCorrupt(): // a recovery that meets corruption may abandon a file
		fail(fileNotClosed, fmt.Errorf("it has never closed %s (open files: %d)", s.files.open[0].path, len(s.files.open)))
	case reopen && k.mayProbe(m):
		if err := k.checkShutdown(m, h, last); err != nil {
			fail(shutdownNotDurable, err)
		}
	}
}

// checkShutdown returns an error unless a replica that has shut down recovers its log up to op last after a power loss.
func (k *inspector) checkShutdown(m *machine, h int, last op.Number) error {
	cfg, disk := *m.members[h].config, m.copyDisk()
	disk.PowerLossAs(nil)
	cfg.Sink, cfg.Executed, cfg.Damaged = nil, nil, nil
	cfg.BootID++
	r, err := k.recoverFrom(disk.FS(), cfg, false)
	if err != nil {
		return fmt.Errorf("it would not recover from its orderly shutdown: %w", err)
	}
	if got := r.View().Last; got != last {
		return fmt.Errorf("it shut down with a log up to op %d, but would recover one up to op %d", last, got)
	}
	return nil
}
