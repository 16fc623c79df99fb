package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

// followers has the rules by which a leader treats followers whose disks are full; see fulldisk.go.
type followers struct {
	cfg  *Config
	ops  *opLog
	raft *raftState
	safe *entryID // the last op that the replica knows to be safe; see skip.go
	out  *outbox
	log  *logger

	list []follower // those that have responded within an election timeout

	// No entry after the Raft index lastAppend has messages, except those that are not in the journal yet.
	lastAppend     op.Number
	appendProposed bool

	givingWay yielding
	skipDelay int // ticks until the leader repeats its requests to skip
}

type follower struct {
	member   uint64
	full     bool
	stranded bool    // implies full
	whole    entryID // the last index that it has acknowledged while it was not stranded, and the leader's term
	silent   int     // ticks since its last response
	paused   int     // ticks for which its heartbeat responses are ignored
}

func (s *followers) tick() {
	s.findSafe()
	s.skipDelay = max(0, s.skipDelay-1)
	s.tickBlocked()
	for i := range s.list {
		f := &s.list[i]
		f.silent, f.paused = f.silent+1, max(0, f.paused-1)
	}
	s.list = slices.DeleteFunc(s.list, func(f follower) bool { return f.silent > s.cfg.ElectionTicks })
}

func (s *followers) becomeLeader() { s.lastAppend = s.ops.jr.Last() }

func (s *followers) noteProposed(req *op.Request) {
	s.appendProposed = s.appendProposed || isAppend(req)
}

// noteJournaled is called when the journal holds every entry that Raft has accepted.
func (s *followers) noteJournaled() {
	if s.appendProposed {
		s.lastAppend, s.appendProposed = s.ops.jr.Last(), false
	}
}

func (s *followers) find(member uint64) *follower {
	if i := slices.IndexFunc(s.list, func(f follower) bool { return f.member == member }); i >= 0 {
		return &s.list[i]
	}
	return nil
}

// noteResponse records whether the follower that sent Raft response m has a full disk, and reports
// whether to pass m to Raft.
//
// The leader pauses replication to a full follower. During the pause, its heartbeat responses are
// dropped. Raft would react to each by reading the follower's missing entries from disk, which is
// wasted work.
func (s *followers) noteResponse(m *raftpb.Message) (deliver bool) {
	if !isResponse(m) {
		return true
	}
	f := s.find(m.GetFrom())
	if f == nil {
		s.list = append(s.list, follower{member: m.GetFrom()})
		f = &s.list[len(s.list)-1]
	}
	f.stranded, f.silent = m.GetVote() == strandedMark, 0
	f.full = f.stranded || m.GetVote() == diskFullMark
	if m.GetType() == raftpb.MsgAppResp && !m.GetReject() && !f.stranded && m.GetTerm() == s.raft.term {
		f.acknowledge(entryID{m.GetIndex(), m.GetTerm()})
	}
	if m.GetType() == raftpb.MsgHeartbeatResp && s.raft.leading && !f.stranded && s.anyFull() {
		s.askToAcknowledge(f)
	}
	return !f.full || f.paused == 0 || m.GetType() != raftpb.MsgHeartbeatResp || s.mustSendAppends()
}

// askToAcknowledge has a follower repeat what it has acknowledged while it was stranded, so that those ops can become safe.
func (s *followers) askToAcknowledge(f *follower) {
	match, _ := s.raft.Match(f.member)
	if uint64(match) > max(f.whole.index, s.safe.index) { // Raft answers an append that begins below its commit index with that index
		s.out.sendRaft(&raftpb.Message{Type: raftpb.MsgApp.Enum(), From: new(s.raft.id), To: new(f.member), Term: new(s.raft.term)})
	}
}

// acknowledge ignores an acknowledgement that a later one has overtaken.
func (f *follower) acknowledge(id entryID) {
	if id.term != f.whole.term || id.index > f.whole.index {
		f.whole = id
	}
}

// needFullOne reports whether the leader depends on a follower with a full disk to commit ops.
// That is so if such a follower exists, and the responsive replicas with free space are not a quorum.
func (s *followers) needFullOne() bool {
	return !s.hasQuorum(func(f *follower) bool { return !f.full })
}

// mustSendAppends reports whether no op can commit unless a follower with a full disk takes more messages. Those are in the log,
// or in a snapshot if the leader has compacted the follower's next op.
func (s *followers) mustSendAppends() bool {
	return !s.hasQuorum(func(f *follower) bool {
		match, _ := s.raft.Match(f.member)
		return !f.full || match >= max(s.lastAppend, s.ops.jr.First()-1)
	})
}

// hasQuorum reports whether the leader and the responsive followers that count are a quorum. Without a full follower,
// it always returns true.
func (s *followers) hasQuorum(counts func(*follower) bool) bool {
	if !s.anyFull() {
		return true
	}
	ids := []uint64{s.raft.id}
	for i := range s.list {
		if f := &s.list[i]; counts(f) {
			ids = append(ids, f.member)
		}
	}
	members := s.raft.Members()
	return members.HasQuorum(ids)
}

func (s *followers) anyFull() bool {
	return slices.ContainsFunc(s.list, func(f follower) bool { return f.full })
}

// withhold reports whether the leader drops raft message m because it carries appends and the
// receiver's disk is full. The ops up to releasedUpTo are sent nevertheless.
func (s *followers) withhold(m *raftpb.Message, releasedUpTo func() op.Number) bool {
	f := s.find(m.GetTo())
	if f == nil || !f.full || s.mustSendAppends() {
		return false
	}
	entries, released := m.GetEntries(), releasedUpTo()
	for len(entries) > 0 && s.ops.opOf(op.Number(entries[0].GetIndex())) <= released {
		entries = entries[1:]
	}
	if !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return isAppend(requestOf(e)) }) {
		return false
	}
	f.paused = s.cfg.ElectionTicks / 2
	return true
}

// findSafe lets a leader note that its last committed op is safe, if it is.
func (s *followers) findSafe() {
	commit := s.raft.Status().Commit
	if !s.raft.leading || uint64(commit) <= s.safe.index || s.ops.hasGap() {
		return
	}
	holders, members := []uint64{s.raft.id}, s.raft.Members()
	for _, f := range s.list {
		if f.whole.term == s.raft.term && f.whole.index >= uint64(commit) {
			holders = append(holders, f.member)
		}
	}
	if term, err := s.ops.jr.Term(commit); err == nil && members.HasQuorum(holders) {
		*s.safe = entryID{uint64(commit), term}
	}
}

// handOver makes a leader that needs a snapshot transfer its leadership to a follower that can serve, once that has the whole log.
func (s *followers) handOver() {
	last, members := s.ops.jr.Last(), s.raft.Members()
	if s.raft.Status().Commit < last || s.raft.Transferring() {
		return
	}
	for _, f := range s.list {
		if match, _ := s.raft.Match(f.member); match == last && !f.stranded && members.Voter(f.member) {
			s.raft.HandOver(f.member)
			return
		}
	}
}

// snapshotNeeds returns the op that a snapshot for a full follower must cover: the last one that it has skipped, or else
// its next op. The result full is false for any other member.
func (s *followers) snapshotNeeds(member uint64) (n op.Number, stranded, full bool) {
	f := s.find(member)
	if f == nil || !f.full {
		return 0, false, false
	}
	match, _ := s.raft.Match(member)
	if f.stranded {
		return s.ops.opOf(match), true, true
	}
	return s.ops.opOf(match) + 1, false, true
}
