package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A machine runs the replicas that its own replica of the metadata plane lists.
//
// A shard is one partition from its creation to its deletion. Shards are numbered by the
// plane's serial numbers, and clients and histories treat each as a separate partition. The
// initial partitions have the same numbers as their shards.
//
// Each incarnation has its own directory (host.Dir). When a partition is deleted or recreated,
// a machine takes these steps:
//
//  1. It durably creates the tombstone <directory>.deleted, and never opens that directory again.
//  2. It stops the replica and removes its files. This may fail, or be undone by a power loss.
//  3. It durably creates the new incarnation's directory, formats it once, and opens it.
//
// After a reboot the plane's replica may lag, so a machine can briefly run a deleted partition
// for which it has no tombstone yet.

const (
	tombstone   = ".deleted"
	removeLabel = "sim.retire.remove"
)

// loadTombstones reads the tombstone files that mark a machine's deleted partition directories, and
// resumes the removal of those directories.
func (c *Cluster) loadTombstones(m *machine) error {
	m.current = make([]int, c.o.Partitions)
	m.tombs = make([]op.Incarnation, c.o.Partitions)
	for p := range m.current {
		m.current[p] = noShard
	}
	names, err := m.FS().List(".")
	if err != nil {
		return err
	}
	for _, name := range names {
		dir, ok := strings.CutSuffix(name, tombstone)
		if !ok {
			continue
		}
		for h := range c.shards.list {
			at, ok := c.shards.incarnationOf(h, dir)
			if !ok {
				continue
			}
			m.tombs[at.partition] = max(m.tombs[at.partition], at.incarnation)
			if at == c.shards.list[h] {
				m.members[h].exists = false
			}
			if err := host.RemoveAll(m.FS(), removeLabel, dir); errors.Is(err, vfs.ErrCrashed) {
				return err
			}
		}
	}
	return nil
}

const noShard = -1

// followPlane brings machine m's partition replicas in line with its local copy of the cluster
// metadata. It removes and opens replicas, stops those whose incarnation has ended, and hands each
// replica the committed purge requests for its partition.
func (c *Cluster) followPlane(m *machine) {
	c.placeReplicas(m)
	if !m.up || !m.meta.trusted() {
		return
	}
	state := m.meta.plane.State()
	for partition, h := range m.current {
		if h == noShard {
			continue
		}
		// These calls return no error, because Cluster.step handles every error.
		s, p := &m.members[h], c.shards.planned(state, op.Partition(partition))
		_ = s.FollowSeal(p)
		if c.shards.latestOf(int(p.Serial)) == h {
			admitted := c.admitIntents(m, h, p)
			_ = s.FollowIntents(admitted)
			s.intents = admitted.Intents
		}
		if !m.up {
			return
		}
	}
}

// placeReplicas opens and removes partition replicas on machine m, so that it runs exactly the
// partitions that its local copy of the cluster metadata lists.
func (c *Cluster) placeReplicas(m *machine) {
	if !m.meta.trusted() {
		return
	}
	var all []meta.Partition
	for i := range c.o.Partitions {
		all = append(all, *c.shards.planned(m.meta.plane.State(), op.Partition(i)))
	}
	for i := range all {
		p := &all[i]
		h, ok := c.shards.shardOf(p)
		if !ok {
			continue
		}
		gone := p.First - 1
		if p.Deleted {
			gone = p.Incarnation
		}
		for m.tombs[p.ID] < gone {
			if err := c.retire(m, shard{p.ID, m.tombs[p.ID] + 1}); err != nil {
				c.stopped(m, metaSlotNumber, err)
				return
			}
		}
		if p.Deleted || m.tombs[p.ID] >= p.Incarnation || m.current[p.ID] == h && !m.members[h].Outdated(p) {
			continue
		}
		if m.members[h].Superseded(p.Incarnation) {
			continue // like the server, the machine waits until its metadata has caught up
		}
		m.current[p.ID] = h
		c.openShard(m, h, p)
		if !m.up {
			return
		}
	}
}

// retire marks one incarnation of a partition as deleted on machine m with a tombstone file, stops
// its replica and removes its files.
func (c *Cluster) retire(m *machine, s shard) error {
	fs := m.FS()
	f, err := fs.Create("sim.retire.create", s.dir()+tombstone)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := fs.SyncDir("sim.retire.dirsync", "."); err != nil {
		return err
	}
	m.tombs[s.partition] = s.incarnation
	if h := m.current[s.partition]; h != noShard && c.runningShard(m, h) == s {
		c.Effects.Retired++
		m.members[h].Stop()
		m.members[h].exists = false
		m.current[s.partition] = noShard
	}
	if c.o.defectKeepsDeletedFiles() {
		return nil
	}
	if err := host.RemoveAll(fs, removeLabel, s.dir()); errors.Is(err, vfs.ErrCrashed) {
		return err
	}
	return c.sweepStore(m)
}

// openShard opens a machine's replica of partition h, and creates its directory if necessary.
func (c *Cluster) openShard(m *machine, h int, p *meta.Partition) {
	s, at := &m.members[h], shard{p.ID, p.Incarnation}
	c.hosts.Groups[h].Partition = p.ID
	c.Faults.enlargeForSecondLog(m, s, at.incarnation)
	var err error
	if m.foreign == nil {
		err = host.MakeDir(m.FS(), "sim.mkdir", at.dir())
	} else if _, err := m.Disk.FS().List(at.dir()); errors.Is(err, vfs.ErrNotExist) {
		m.current[at.partition] = noShard // never create anything on a foreign disk
		return
	}
	if err == nil {
		// Only a crash can interrupt this, and then the next boot formats again.
		err = s.Prepare(at.incarnation)
	}
	if err != nil {
		m.current[at.partition] = noShard
		c.stopped(m, metaSlotNumber, err)
		return
	}
	s.exists, s.intents, s.bootedAt, s.verified = true, nil, c.now, false
	s.evidence.beginBoot(at)
	s.evidence.noteDoubts(m.ID, m.Disk, m.scars, s.damaged != nil)
	c.inspector.noteEnding(m, h)
	err = s.Boot(at.incarnation)
	damage := s.damaged
	s.damaged = nil
	if err != nil {
		c.stopped(m, h, err)
		return
	}
	if m.foreign != nil {
		c.tookForeign(m, h)
		return
	}
	if damage != nil {
		c.inspector.checkRenounced(m, h, damage)
	}
	if c.o.Design.Agrees() {
		s.evidence.due = observe.Boot // a replica that copies its base does not report its boot
		c.inspector.trySeals(m, h)
	}
	c.inspector.auditStartup(m, op.Partition(h), Suspicion(s.Replica, c.o.mayLoseWrites()))
	if m.of == op.Partition(h) {
		m.gone = false // the corruption was in a read, not on the medium
	}
	if !s.working {
		s.working = true
		c.schedule(c.diskRand.Int64N(c.o.Disk.Work), event{kind: evWork, who: uint16(m.ID), partition: uint16(h), epoch: m.epoch})
	}
	c.opened(m, h)
	c.Faults.loseBase()
}

// bootConfig returns the configuration of a replica that is booting.
func (c *Cluster) bootConfig(m *machine, h int) replica.Config {
	s, at := &m.members[h], c.runningShard(m, h)
	cfg := c.config(m, at)
	cfg.FS, cfg.SyncBeside = c.buffered(m, h, cfg.FS), c.o.SyncBeside
	if c.o.RareProbes {
		s.files = &handles{FS: cfg.FS}
		cfg.FS = s.files
	}
	cfg.Base, cfg.Damaged, cfg.Sink = host.Base(c.shards.planned(m.meta.plane.State(), at.partition)), s.damaged, &c.trace.of[m.ID][h]
	cfg.Rand = Split(c.o.Seed, fmt.Sprintf("replica-%d-%d-%d", m.ID, h, s.Boots))
	if c.o.ExtremeTimeouts {
		cfg.Rand = rand.New(extremes{cfg.Rand})
	}
	cfg.Defects, cfg.Plane, cfg.Hold, cfg.Compact, cfg.Transfer = c.o.Defects, true, c.o.Hold, c.o.Compact, c.o.Transfer
	cfg.Executed = c.executedBy(m.ID, h, at.incarnation)
	s.config = &cfg
	return cfg
}

// crashed records a crash event for each replica of machine m in the trace, the list of steps that
// is later validated against the TLA+ specification.
func (c *Cluster) crashed(m *machine, action observe.Action) {
	for h := range m.members {
		s := &m.members[h]
		s.working = false
		if s.exists {
			c.trace.of[m.ID][h].Observe(observe.Event{Action: action})
		}
	}
}
