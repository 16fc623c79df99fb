package replica

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

// A disk counts as full when only its reserve is free (Config.Space). The reserve is for
// everything but messages, so that reads, elections, purges and deletions keep working:
//
//   - A follower tells the leader in each response whether its disk is full.
//   - The leader refuses an append with StorageError if its own disk lacks the room, or if it
//     could not commit without a follower whose disk is full.
//   - It withholds appends from such a follower, which then lags, unless no removal could commit
//     without them. It does send the ops up to the last deletion, or a snapshot, because those
//     free the follower's disk.
//   - A follower takes only what fits (room.go), and frees the removed messages first (discard.go).
//   - If no majority takes the appends in the log, the leader gives way, or followers skip them (giveway.go).
//
// To raft, a withheld message is a lost one, so none of this affects safety.

const (
	// askTicks is the least time between two requests for a snapshot that the leader has not offered.
	askTicks = 2 * fetchTicks
	// After knownTicks, the replica has freed what it can of the removals that it has applied since its startup.
	knownTicks = 3 * removalTicks
	// A disk that is full for longTicks is not being freed by any removal that the replica has applied.
	longTicks = 300
	// shortageTicks is how long a snapshot that did not fit counts. The leader repeats its offer sooner.
	shortageTicks = 2 * idleTicks
)

// Space is the free space of a disk, in bytes.
type Space struct {
	// Spare is what is free beyond the reserve. It is negative if the disk counts as full.
	Spare   int64
	Reserve int64
}

// diskFullMark is the value that a follower puts in the Vote field of a raft response to tell the
// leader that its disk is full. Raft does not use that field between members, and earlier releases
// ignore it. strandedMark says that the follower also needs a snapshot; see stranded.go.
const (
	diskFullMark = 1
	strandedMark = 2
)

var errDiskFull = errors.New("the disk of the leader, or of a follower that it needs, is full; " + fullDiskAdvice)

// space is what a replica knows about whether its own disk and its followers' disks are full.
type space struct {
	full      bool       // this replica's disk was full at the last tick
	refused   int64      // the spare bytes that the last refused append needed, until the disk has them; otherwise 0
	fullTicks int        // for how long the disk has been full, or has lacked those bytes
	followers []follower // those that have responded within an election timeout

	// On a leader, no entry after the Raft index lastAppend has messages, except those that are not in the journal yet.
	lastAppend     op.Number
	appendProposed bool

	// On a follower.
	incoming  incoming
	askDelay  int    // ticks until it may ask for a snapshot again
	askedTerm uint64 // the term in which it last got a manifest
	shortage  shortage
}

// shortage describes a snapshot that Raft has offered, and that did not fit.
type shortage struct {
	ticks int   // for which it still counts; 0 if there is none
	err   error // nil if the replica has found something to free
}

type follower struct {
	member   uint64
	full     bool
	stranded bool    // implies full
	whole    entryID // the last index that it has acknowledged while it was not stranded, and the leader's term
	silent   int     // ticks since its last response
	paused   int     // ticks for which its heartbeat responses are ignored
}

func (r *Replica) tickSpace() {
	s := &r.space
	spare := int64(math.MaxInt64)
	if r.cfg.Space != nil {
		spare = r.cfg.Space().Spare
	}
	s.full = spare < 0
	s.askDelay, s.shortage.ticks = max(0, s.askDelay-1), max(0, s.shortage.ticks-1)
	if (r.applied == r.lastOp() || r.atImpasse()) && s.incoming.toJournal == 0 {
		s.incoming.toSegments = 0 // it may have counted entries that Raft has rejected
	}
	s.fullTicks++
	if spare >= s.refused {
		s.fullTicks, s.refused = 0, 0
	}
	if s.shortage.ticks > 0 && s.shortage.err == nil {
		r.askForSnapshot(false) // it may fit by now
	}
	r.findForgottenRemovals()
	r.tickDiscarding()
	for i := range s.followers {
		f := &s.followers[i]
		f.silent, f.paused = f.silent+1, max(0, f.paused-1)
	}
	s.followers = slices.DeleteFunc(s.followers, func(f follower) bool { return f.silent > r.cfg.ElectionTicks })
}

// findForgottenRemovals frees, on a full disk, messages whose removal preceded a restart. A replica then does not know
// which ops held them, so it keeps them in its journal, and as leader it does not tell a full follower. It also frees the
// appends that an election has dropped.
func (r *Replica) findForgottenRemovals() {
	s := &r.space
	if s.fullTicks >= knownTicks && r.eng.Facts().Start > 0 {
		r.dropJournalUpTo(r.removal.unsampled)
	}
	if s.fullTicks >= knownTicks && r.jr.HoldsSuperseded() {
		r.dropJournalUpTo(r.applied)
	}
	if s.fullTicks == longTicks {
		r.log.Warn("the disk stays full", "replica", r.cfg.ID, "partition", r.cfg.Partition, "advice", fullDiskAdvice)
	}
	if s.fullTicks >= longTicks && s.askedTerm != r.raft.term {
		r.askForSnapshot(false)
	}
}

// askForSnapshot makes a follower fetch the leader's snapshot, although Raft has not offered it. needed says that
// the log cannot replace it, whatever room the disk gains.
func (r *Replica) askForSnapshot(needed bool) {
	if leader := r.node.Status().Leader; leader != 0 && !r.raft.leading && r.space.askDelay == 0 {
		r.space.askDelay = askTicks
		r.beginFetch(leader)
		r.fetch.needed = r.fetch.needed || needed || r.space.shortage.ticks > 0
	}
}

// reportsFull reports whether a follower tells the leader that its disk is full. It also does so if it has room, but
// not for the appends or the snapshot that it needs next, because the leader cannot count on it.
func (s *space) reportsFull() bool { return s.full || s.refused > 0 || s.shortage.ticks > 0 }

// noRoom returns the reason why the replica cannot store the retained messages, or nil.
func (r *Replica) noRoom() error {
	switch s := &r.space; {
	case r.awaitsRoom():
		return r.sched.applyErr
	case s.shortage.ticks > 0:
		return s.shortage.err
	case s.fullTicks >= longTicks:
		return fmt.Errorf("the disk is full; %s", fullDiskAdvice)
	}
	return nil
}

// noteJournaled is called when the journal holds every entry that Raft has accepted.
func (r *Replica) noteJournaled() {
	s := &r.space
	s.incoming.toJournal = 0
	if s.appendProposed {
		s.lastAppend, s.appendProposed = r.jr.Last(), false
	}
}

func isResponse(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp || m.GetType() == raftpb.MsgHeartbeatResp
}

func (s *space) follower(member uint64) *follower {
	if i := slices.IndexFunc(s.followers, func(f follower) bool { return f.member == member }); i >= 0 {
		return &s.followers[i]
	}
	return nil
}

// noteSpace records whether the follower that sent Raft response m has a full disk, and reports
// whether to pass m to Raft.
//
// The leader pauses replication to a full follower. During the pause, its heartbeat responses are
// dropped. Raft would react to each by reading the follower's missing entries from disk, which is
// wasted work.
func (r *Replica) noteSpace(m *raftpb.Message) (deliver bool) {
	if !isResponse(m) {
		return true
	}
	s := &r.space
	f := s.follower(m.GetFrom())
	if f == nil {
		s.followers = append(s.followers, follower{member: m.GetFrom()})
		f = &s.followers[len(s.followers)-1]
	}
	f.stranded, f.silent = m.GetVote() == strandedMark, 0
	f.full = f.stranded || m.GetVote() == diskFullMark
	if m.GetType() == raftpb.MsgAppResp && !m.GetReject() && !f.stranded && m.GetTerm() == r.raft.term {
		f.acknowledge(entryID{m.GetIndex(), m.GetTerm()})
	}
	return !f.full || f.paused == 0 || m.GetType() != raftpb.MsgHeartbeatResp || r.mustSendAppends()
}

// acknowledge ignores an acknowledgement that a later one has overtaken.
func (f *follower) acknowledge(id entryID) {
	if id.term != f.whole.term || id.index > f.whole.index {
		f.whole = id
	}
}

// needsFullFollower reports whether the leader depends on a follower with a full disk to commit ops.
// That is so if such a follower exists, and the responsive replicas with free space are not a quorum.
func (r *Replica) needsFullFollower() bool {
	return !r.hasQuorum(func(f *follower) bool { return !f.full })
}

// mustSendAppends reports whether no op can commit unless a follower with a full disk takes more messages. Those are in the log,
// or in a snapshot if the leader has compacted the follower's next op.
func (r *Replica) mustSendAppends() bool {
	return !r.hasQuorum(func(f *follower) bool {
		match, _ := r.node.Match(f.member)
		return !f.full || match >= max(r.space.lastAppend, r.jr.First()-1)
	})
}

// hasQuorum reports whether the leader and the responsive followers that count are a quorum. Without a full follower,
// it always returns true.
func (r *Replica) hasQuorum(counts func(*follower) bool) bool {
	s := &r.space
	if !s.anyFollowerFull() {
		return true
	}
	ids := []uint64{r.dir.Member.ID}
	for i := range s.followers {
		if f := &s.followers[i]; counts(f) {
			ids = append(ids, f.member)
		}
	}
	members := r.node.Members()
	return members.HasQuorum(ids)
}

func (s *space) anyFollowerFull() bool {
	return slices.ContainsFunc(s.followers, func(f follower) bool { return f.full })
}

// lacksRoom reports whether the leader must refuse a request for lack of disk space, on its own
// disk or on a follower that it needs for a quorum. The request and the pending proposals count
// twice, because messages are written both to the journal and to a segment.
func (r *Replica) lacksRoom(req *op.Request) bool {
	if req.Kind != op.Append {
		return false
	}
	if r.needsFullFollower() {
		return true
	}
	if r.cfg.Space == nil {
		return false
	}
	bytes := r.proposer.pendingBytes
	for _, p := range req.Payloads {
		bytes += int64(len(p))
	}
	r.space.refused = 0
	if r.cfg.Space().Spare >= 2*bytes {
		return false
	}
	r.space.refused = max(1, 2*bytes)
	return true
}

// releasedUpTo returns the last op that a full follower gets although appends precede it. In a partition that has stayed
// empty since its last deletion, those had no effect, and no further deletion would release them.
func (r *Replica) releasedUpTo() op.Number {
	if f, m := r.eng.Facts(), &r.removal; f.Start == f.End && m.released == m.deletion {
		return r.applied
	}
	return r.removal.released
}

// withholds reports whether the leader drops raft message m because it carries appends and the
// receiver's disk is full.
func (r *Replica) withholds(m *raftpb.Message) bool {
	f := r.space.follower(m.GetTo())
	if f == nil || !f.full || r.mustSendAppends() {
		return false
	}
	entries, released := m.GetEntries(), r.releasedUpTo()
	for len(entries) > 0 && r.lineage.opOf(op.Number(entries[0].GetIndex())) <= released {
		entries = entries[1:]
	}
	if !slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return isAppend(requestOf(e)) }) {
		return false
	}
	f.paused = r.cfg.ElectionTicks / 2
	return true
}
