package sim

import (
	"errors"
	"fmt"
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

// shard is the simulator's record of one partition, from its creation to its deletion. It holds the
// partition's ID and the latest incarnation seen so far. A recreated partition gets a new record.
// The zero value stands for a partition that has not been created yet.
type shard struct {
	partition   op.Partition
	incarnation op.Incarnation
}

func (s shard) dir() string { return host.Dir(s.partition, s.incarnation) }

const (
	tombstone   = ".deleted"
	removeLabel = "sim.retire.remove"
)

// Shards returns an upper bound on the partitions that the simulator tracks in a run. A partition
// counts as a new one each time that it is recreated, or that a power loss erases its Raft log.
func (o *Options) Shards() int { return o.creatable() + o.Partitions*o.Losses }

// creatable returns the number of partitions that the metadata plane can create in a run, counting
// each recreation.
func (o *Options) creatable() int {
	if o.Topics || o.PlaneCommands > 0 {
		return o.Partitions * (1 + o.Recreations)
	}
	return o.Partitions + o.Recreations
}

func (c *Cluster) initShards() {
	c.shards = make([]shard, c.o.Shards())
	c.after = make([]int, len(c.shards))
	c.lines = make([]lineage, len(c.shards))
	for p := 0; p < c.o.Partitions; p++ {
		c.shards[p] = shard{op.Partition(p), 1}
		c.lines[p].First = 1
	}
}

// shardOf returns the index in c.shards of the partition that p describes, and updates that entry
// with p's incarnation. A partition gets a new entry each time that it is deleted and recreated.
// The result is false if the run's options do not allow for that many entries.
func (c *Cluster) shardOf(p *meta.Partition) (int, bool) {
	h := int(p.Serial)
	if h >= c.o.creatable() {
		return 0, false
	}
	if p.Incarnation > c.shards[h].incarnation { // another machine may know of a later one
		c.shards[h] = shard{p.ID, p.Incarnation}
	}
	c.notifyEnded(h, p)
	return c.latestOf(h), true
}

// Live returns the simulator's number for each existing partition, in partition order, or nil while
// the metadata plane has no leader. A partition gets a new number whenever it is recreated.
func (c *Cluster) Live() []int {
	plane := c.Plane()
	if plane == nil {
		return nil
	}
	var out []int
	for i := range c.o.Partitions {
		p := c.planned(plane, op.Partition(i))
		if h, ok := c.shardOf(p); ok && !p.Deleted {
			out = append(out, h)
		}
	}
	return out
}

// Created returns how many partitions have been created so far, counting each recreation. The
// simulator numbers them consecutively from 0.
func (c *Cluster) Created() int {
	n := 0
	for h, s := range c.shards {
		if s.incarnation > 0 {
			n = h + 1
		}
	}
	return n
}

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
		for h := range c.shards {
			at, ok := c.incarnationOf(h, dir)
			if !ok {
				continue
			}
			m.tombs[at.partition] = max(m.tombs[at.partition], at.incarnation)
			if at == c.shards[h] {
				m.members[h].exists = false
			}
			if err := host.RemoveAll(m.FS(), removeLabel, dir); errors.Is(err, vfs.ErrCrashed) {
				return err
			}
		}
	}
	return nil
}

// incarnationOf finds out which incarnation of partition h a data directory belongs to. It returns
// the partition's ID and that incarnation, or false if the directory belongs to none.
func (c *Cluster) incarnationOf(h int, dir string) (shard, bool) {
	at := c.shards[h]
	for first := max(1, min(c.lines[h].First, at.incarnation)); at.incarnation >= first; at.incarnation-- {
		if at.dir() == dir {
			return at, true
		}
	}
	return shard{}, false
}

const noShard = -1

// followPlane brings machine m's partition replicas in line with its local copy of the cluster
// metadata. It removes and opens replicas, stops those whose incarnation has ended, and hands each
// replica the committed purge requests for its partition.
func (c *Cluster) followPlane(m *machine) {
	if c.placeReplicas(m); !m.up || !m.meta.trusted() {
		return
	}
	state := m.meta.plane.State()
	for partition, h := range m.current {
		if h == noShard {
			continue
		}
		// These calls return no error, because Cluster.step handles every error.
		s, p := &m.members[h], c.planned(state, op.Partition(partition))
		_ = s.FollowSeal(p)
		if c.latestOf(int(p.Serial)) == h {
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
		all = append(all, *c.planned(m.meta.plane.State(), op.Partition(i)))
	}
	for i := range all {
		p := &all[i]
		h, ok := c.shardOf(p)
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
		if c.openShard(m, h, p); !m.up {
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
	if c.defectKeepsDeletedFiles() {
		return nil
	}
	if err := host.RemoveAll(fs, removeLabel, s.dir()); errors.Is(err, vfs.ErrCrashed) {
		return err
	}
	return c.sweepStore(m)
}

// config returns the configuration of machine m's replica of a partition, with the run's settings
// for design and storage.
func (c *Cluster) config(m *machine, at shard) replica.Config {
	return m.Config(at.partition, at.incarnation, replica.Config{
		Members: host.Members(c.o.Replicas), Design: c.o.Design, Engine: c.engineOf(m), Variants: c.o.Variants, Policy: c.o.Policy,
		CheckpointOps: c.o.CheckpointOps, Sessions: c.o.Sessions, SegmentBytes: c.o.SegmentBytes, JournalBytes: c.o.JournalBytes,
		JournalRoom: c.o.JournalRoom, ElectionTicks: c.o.ElectionTicks, BookmarkSlack: c.o.BookmarkSlack,
		PromptRemoval: c.o.PromptRemoval, CheckpointBytes: c.o.CheckpointBytes, Space: c.spaceOf(m),
	})
}

// openShard opens a machine's replica of partition h, and creates its directory if necessary.
func (c *Cluster) openShard(m *machine, h int, p *meta.Partition) {
	s, at := &m.members[h], shard{p.ID, p.Incarnation}
	c.hosts.Groups[h].Partition = p.ID
	c.enlargeForSecondLog(m, s, at.incarnation)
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
	s.evidence.noteDoubts(m.Disk, m.scars, s.damaged != nil)
	err = s.Boot(at.incarnation)
	damage := s.damaged
	s.damaged = nil
	if err != nil {
		// The replica may have renounced its member before a crash cut the startup short.
		s.unsettled = s.unsettled || c.mayLoseWrites() && errors.Is(err, vfs.ErrCrashed)
		c.stopped(m, h, err)
		return
	}
	if m.foreign != nil {
		c.tookForeign(m, h)
		return
	}
	if damage != nil {
		c.checkRenounced(m, h, damage)
	}
	if c.o.Design.Agrees() {
		s.evidence.due = "Boot" // a replica that copies its base does not report its boot
		c.trySeals(m, h)
	}
	c.auditStartup(m, op.Partition(h), suspicion(s.Replica, c.mayLoseWrites()))
	if m.of == op.Partition(h) {
		m.gone = false // the corruption was in a read, not on the medium
	}
	if !s.working {
		s.working = true
		c.schedule(c.diskRand.Int64N(c.o.Disk.Work), event{kind: evWork, who: uint16(m.ID), partition: uint16(h), epoch: m.epoch})
	}
	c.opened(m, h)
	c.loseBase()
}

// bootConfig returns the configuration of a replica that is booting.
func (c *Cluster) bootConfig(m *machine, h int) replica.Config {
	s, at := &m.members[h], c.runningShard(m, h)
	cfg := c.config(m, at)
	cfg.FS, cfg.SyncBeside = c.buffered(cfg.FS), c.o.SyncBeside
	if c.o.RareProbes {
		s.files = &handles{FS: cfg.FS}
		cfg.FS = s.files
	}
	cfg.Base, cfg.Damaged, cfg.Sink = host.Base(c.planned(m.meta.plane.State(), at.partition)), s.damaged, &c.trace.of[m.ID][h]
	cfg.Rand = Split(c.o.Seed, fmt.Sprintf("replica-%d-%d-%d", m.ID, h, s.Boots))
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

// serve delivers a client's request to machine m's replica of the partition. It leaves it to the
// replica to reject a request for the wrong incarnation. If m has no replica of the partition,
// serve replies UnknownPartition or NotReady.
func (c *Cluster) serve(m *machine, q requestPacket) {
	if c.superseded(int(q.req.Partition)) {
		return // the connection did not survive the power loss
	}
	if m.delayedIntents > 0 && q.req.Intent != 0 {
		m.intentDelayed()
		return
	}
	asked := c.shards[q.req.Partition]
	if h := m.current[asked.partition]; h != noShard {
		if q.req.Incarnation != 0 {
			asked.incarnation = q.req.Incarnation
		}
		c.inRequest = replica.Request{Token: q.token, Incarnation: asked.incarnation, Op: q.req}
		if r := m.members[h].Replica; c.o.Audit != nil && r != nil {
			c.o.Audit.Delivered(m.ID, op.Partition(h), &c.inRequest, r)
		}
		c.step(m.ID, h, replica.Input{Request: &c.inRequest})
		return
	}
	code := op.NotReady
	if m.tombs[asked.partition] >= asked.incarnation {
		code = op.UnknownPartition
	}
	if d, _ := c.net.route(m.ID, 0, false, &c.Effects); d != lostInTransit {
		id := uint16(q.token % uint64(c.o.Clients))
		c.schedule(d, event{kind: evAnswer, who: id, slot: c.answers.put(answerPacket{q.token, op.Reply{Code: code}, 0})})
	}
}
