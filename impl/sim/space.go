package sim

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

const (
	// spacePeriod is how long a disk stays full, or not full.
	spacePeriod = 700 * Millisecond
	// diskReserve is the reserved space in bytes, so small that some snapshots do not fit.
	diskReserve = 1000
)

// spaceOf returns the function that reports a machine's free disk space to its replicas. That
// function reports a full disk for a random Options.FullDisks percent of the time. Writes still
// succeed then, as they do in the space that a real server keeps in reserve.
func (c *Cluster) spaceOf(m *machine) func() replica.Space {
	if c.o.FullDisks == 0 {
		return nil
	}
	period, draw := int64(-1), 0
	return func() replica.Space {
		if now := c.now / spacePeriod; now != period {
			period, draw = now, Split(c.o.Seed, fmt.Sprintf("space-%d-%d", m.ID, now)).IntN(100)
		}
		if draw < c.o.FullDisks {
			return replica.Space{Spare: -1, Reserve: diskReserve}
		}
		return replica.Space{Spare: 1 << 40, Reserve: diskReserve}
	}
}

// fullFollowers records what a leader has heard of full disks, and what it has sent to them nevertheless.
type fullFollowers struct {
	until map[follower]int64 // the time for which it must remember a full disk
	sent  map[entryID]int    // the receiver of each uncommitted entry that it could have withheld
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
func (c *Cluster) followSpace(s *slot, in *replica.Message, out []replica.Message) {
	f := &s.full
	if f.until == nil {
		f.until, f.sent = map[follower]int64{}, map[entryID]int{}
	}
	if in != nil && (in.Raft.GetType() == raftpb.MsgAppResp || in.Raft.GetType() == raftpb.MsgHeartbeatResp) {
		from := follower{in.Incarnation, in.Raft.GetFrom(), s.Replica.View().Term}
		delete(f.until, from)
		if in.Raft.GetVote() != 0 { // this field marks a full disk
			f.until[from] = c.now + fullMemory
		}
	}
	for _, m := range out {
		if c.now >= f.until[follower{m.Incarnation, m.Raft.GetTo(), m.Raft.GetTerm()}] {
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

// checkWithheld fails the run if a commit shows that the leader has sent an append to a full disk which it did not need.
func (c *Cluster) checkWithheld(e *observe.Event) {
	s := &c.machines[e.Replica].members[e.Partition]
	if e.Action == "ChangeMembers" {
		clear(s.full.until) // the messages of this step were sent to another group
	}
	if e.Action != "Commit" || e.Asks != op.Append {
		return
	}
	if to, ok := s.full.sent[entryID{s.Incarnation, e.Op, e.Term}]; ok {
		err := fmt.Errorf("it sent the append of op %d to replica %d, which had reported a full disk and was not needed for a majority", e.Op, to)
		c.report(Refusal{Replica: e.Replica, Partition: e.Partition, Err: err, check: appendToFullDisk, action: e.Action})
	}
}
