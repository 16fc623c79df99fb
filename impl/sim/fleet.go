package sim

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/model/op"
)

// fleet holds the machines, and answers questions about them and their replicas. Only Cluster boots and steps them.
type fleet struct {
	*env
	shards *shardTable

	hosts     *host.Cluster[Member] // has one group per shard
	machines  []machine             // by ID, from 1
	limited   bool                  // the disks have volumes, which last shrank at the time limitedAt
	limitedAt int64
}

// Up reports whether a machine is running.
func (f *fleet) Up(id int) bool { return f.machines[id].up }

// Member returns a replica for inspection, or nil if it is down.
func (f *fleet) Member(id, p int) Member { return f.machines[id].members[p].Replica }

// Leader returns the machine that leads partition p in the latest incarnation and term, or 0.
func (f *fleet) Leader(p int) int { return f.hosts.Groups[p].Leader() }

// MetaLeader returns the machine that leads the metadata plane in the highest term, or 0.
func (f *fleet) MetaLeader() int {
	leader, term := 0, uint64(0)
	for id := 1; id <= f.o.Replicas; id++ {
		if m := f.machines[id].meta.plane; m != nil {
			if v := m.View(); v.Role == consensus.Leader && v.Term > term {
				leader, term = id, v.Term
			}
		}
	}
	return leader
}

// Plane returns the metadata plane's state on its leader, or nil if it has none.
func (f *fleet) Plane() *meta.State {
	leader := f.MetaLeader()
	if leader == 0 {
		return nil
	}
	return f.machines[leader].meta.plane.State()
}

// Live returns the simulator's number for each existing partition, in partition order, or nil while
// the metadata plane has no leader. A partition gets a new number whenever it is recreated.
func (f *fleet) Live() []int {
	plane := f.Plane()
	if plane == nil {
		return nil
	}
	var out []int
	for i := range f.o.Partitions {
		p := f.shards.planned(plane, op.Partition(i))
		if h, ok := f.shards.shardOf(p); ok && !p.Deleted {
			out = append(out, h)
		}
	}
	return out
}

// Latest returns the simulator's latest number for partition p of the topic. The simulator gives a
// partition a new number whenever it is recreated.
func (f *fleet) Latest(p int) int { return f.shards.known()[p] }

// Created returns how many partitions have been created so far, counting each recreation. The
// simulator numbers them consecutively from 0.
func (f *fleet) Created() int {
	n := 0
	for h, s := range f.shards.list {
		if s.incarnation > 0 {
			n = h + 1
		}
	}
	return n
}

// Committed returns the highest op of partition p that any replica knew to be committed.
func (f *fleet) Committed(p int) uint64 { return uint64(f.shards.committed[p]) }

// Missing reports whether machine id's replica of partition p is out of service, because it shut
// down on detecting injected corruption.
func (f *fleet) Missing(id, p int) bool {
	m := &f.machines[id]
	return m.gone && m.of == op.Partition(p)
}

// Sound reports whether no fault has corrupted a disk or put a foreign one in its place.
func (f *fleet) Sound() bool {
	return !slices.ContainsFunc(f.machines, func(m machine) bool { return m.rotten || m.foreign != nil })
}

// Unreadable reports whether a running replica has corrupt messages that no request has
// read yet.
func (f *fleet) Unreadable(id, p int) bool {
	m := &f.machines[id]
	x := m.members[p].Replica
	if x == nil || !m.rotten || m.of != op.Partition(p) {
		return false
	}
	facts := x.View().Facts
	_, err := x.Records(facts.Start, int(facts.End-facts.Start))
	return errors.Is(err, corrupt.ErrCorrupt)
}

// LastFault describes the last injected crash or error that hit a disk call of a machine, or returns "". If a
// replica cannot recover, the bug is often in the code that made this call.
func (f *fleet) LastFault(id int) string {
	last := &f.machines[id].lastFault
	if last.err == nil {
		return ""
	}
	return fmt.Sprintf("%s at %d ms (%v)", last.what, last.at/Millisecond, last.err)
}

// runningShard returns the partition ID and the incarnation of the replica that machine m runs, or
// ran last, for the simulator's partition number h.
func (f *fleet) runningShard(m *machine, h int) shard {
	at := f.shards.list[h]
	if i := m.members[h].Incarnation; i != 0 {
		at.incarnation = i
	}
	return at
}

// config returns the configuration of machine m's replica of a partition, with the run's settings
// for design and storage.
func (f *fleet) config(m *machine, at shard) replica.Config {
	return m.Config(at.partition, at.incarnation, replica.Config{
		Members: host.Members(f.o.Replicas), Design: f.o.Design, Engine: f.engineOf(m), Variants: f.o.Variants, Policy: f.o.Policy,
		CheckpointOps: f.o.CheckpointOps, Sessions: f.o.Sessions, Evicted: f.o.retention(), SegmentBytes: f.o.SegmentBytes, JournalBytes: f.o.JournalBytes,
		JournalRoom: f.o.JournalRoom, ElectionTicks: f.o.ElectionTicks, BookmarkSlack: f.o.BookmarkSlack,
		PromptRemoval: f.o.PromptRemoval, CheckpointBytes: f.o.CheckpointBytes, Space: f.spaceOf(m),
	})
}

// metaConfig returns the configuration of a machine's metadata replica.
func (f *fleet) metaConfig(m *machine) meta.Config {
	cfg := meta.Config{
		ID: m.ID, Members: host.Members(f.o.Replicas), Cluster: host.ClusterID, FS: m.FS(), Dir: metaDir, Damaged: m.meta.damaged,
		Sessions: f.o.PlaneSessions, GapEvery: gapEvery, CompactOps: f.o.PlaneCompactOps, JournalBytes: f.o.JournalBytes,
		HeartbeatTicks: f.o.PlaneHeartbeat, ElectionTicks: 4 * f.o.PlaneHeartbeat,
		Rand: Split(f.o.Seed, fmt.Sprintf("meta-%d-%d", m.ID, m.meta.boots)), Defects: f.o.Defects,
	}
	if f.o.Topics {
		cfg.InitialName = topicName
	}
	for p := 0; p < f.o.Partitions; p++ {
		cfg.Initial = append(cfg.Initial, meta.Placement{Topic: topic, Partition: op.Partition(p)})
	}
	return cfg
}
