package sim

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// fullFollowers records what a leader has heard of full disks, and what it has sent to them nevertheless.
type fullFollowers struct {
	until map[follower]int64 // the time for which it must remember a full disk
	sent  map[entryID]int    // the receiver of each uncommitted entry that it could have withheld
	floor entryID            // the last one that it has announced, with the term in which it led
}

type follower struct {
	incarnation  op.Incarnation
	member, term uint64
}

type entryID struct {
	incarnation op.Incarnation
	op          op.Number
	term        uint64
}

// fullMemory is shorter than any election timeout, after which a leader forgets a silent follower.
const fullMemory = 4 * Tick

// followSpace records the messages that a replica has received and sent in one step. in may be nil.
func (k *inspector) followSpace(s *slot, in *replica.Message, out []replica.Message) {
	f := &s.full
	if f.until == nil {
		f.until, f.sent = map[follower]int64{}, map[entryID]int{}
	}
	if in != nil && (in.Raft.GetType() == raftpb.MsgAppResp || in.Raft.GetType() == raftpb.MsgHeartbeatResp) {
		from := follower{in.Incarnation, in.Raft.GetFrom(), s.Replica.View().Term}
		delete(f.until, from)
		if in.Raft.GetVote() != 0 { // this field marks a full disk
			f.until[from] = k.now + fullMemory
		}
	}
	if in != nil && (in.Raft.GetType() == raftpb.MsgSnap || in.Transfer != nil) && s.Replica.View().Skips {
		s.evidence.discarded = true
	}
	for _, m := range out {
		if k.now >= f.until[follower{m.Incarnation, m.Raft.GetTo(), m.Raft.GetTerm()}] {
			continue
		}
		v := s.Replica.View()
		for _, e := range m.Raft.GetEntries() {
			if n := op.Number(e.GetIndex()) + s.Shift; n > v.Committed && v.Leader == v.ID && !v.DiskFull {
				f.sent[entryID{m.Incarnation, n, e.GetTerm()}] = m.To
			}
		}
	}
}

// Neglected returns a follower that lacks committed ops, although none of those has messages, or nil. A full disk does not
// excuse that. An uncommitted op of the leader does, because it may be an append that travels with the others. So does a
// leader that has compacted those ops, if the follower has no room for its snapshot.
func (c *Cluster) Neglected() *Obstacle {
	for _, h := range c.Live() {
		log, leader := &c.shards.lines[h].commits, c.Leader(h)
		if leader == 0 || c.Member(leader, h).View().Last > log.last {
			continue
		}
		for id := 1; id <= c.o.Replicas; id++ {
			r := c.Member(id, h)
			if r == nil {
				continue
			}
			v := r.View()
			lags := v.Incarnation == log.incarnation && max(log.lastAppend, v.Base) <= v.Committed && v.Last < log.last
			if lags && !c.needsTooLargeSnapshot(id, leader, h, v.Last+1) {
				return c.replicaObstacle("ops-withheld", id, h,
					"replica %d of partition %d has every message, but has not received the committed ops %d to %d", id, h, v.Last+1, log.last)
			}
		}
	}
	return nil
}

// needsTooLargeSnapshot reports whether the leader's disk lacks a follower's next op, and a copy of the leader's files would
// fill the follower's disk.
func (c *Cluster) needsTooLargeSnapshot(id, leader, h int, next op.Number) bool {
	from := &c.machines[leader]
	s := &from.members[h]
	at := s.evidence.current().shard
	compacted := func(jr *journal.Journal) bool { return next-s.Shift < jr.First() }
	return c.machines[id].volume.Space().Spare < from.bytesUnder(at.dir()) && anyJournal(leader, at, from.Disk, compacted)
}

// checkWithheld fails the run if a commit shows that the leader has sent an append to a full disk which it did not need.
func (k *inspector) checkWithheld(e *observe.Event) {
	s := &k.machines[e.Replica].members[e.Partition]
	if e.Action == observe.ChangeMembers {
		clear(s.full.until) // the messages of this step were sent to another group
	}
	if e.Action != observe.Commit || e.Asks != op.Append {
		return
	}
	if to, ok := s.full.sent[entryID{s.Incarnation, e.Op, e.Term}]; ok {
		err := fmt.Errorf("it sent the append of op %d to replica %d, which had reported a full disk and was not needed for a majority", e.Op, to)
		k.report(Refusal{Replica: e.Replica, Partition: e.Partition, Err: err, check: appendToFullDisk, action: e.Action})
	}
}
