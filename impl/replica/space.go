package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A disk counts as full when only its reserve is free (Config.Space). The reserve is for
// everything but messages, so that reads, elections, purges and deletions keep working:
//
//   - A follower tells the leader in each response whether its disk is full.
//   - The leader refuses an append with StorageError if its own disk lacks the room, or if it
//     could not commit without a follower whose disk is full.
//   - Otherwise it withholds appends from such a follower, which then lags. It does send the
//     ops up to the last deletion, or a snapshot, because those free the follower's disk.
//   - A follower does not fetch a snapshot that would take more than half of its reserve.
//
// To raft, a withheld message is a lost one, so none of this affects safety.

// Space is the free space of a disk, in bytes.
type Space struct {
	// Spare is what is free beyond the reserve. It is negative if the disk counts as full.
	Spare   int64
	Reserve int64
}

// diskFullMark is the value that a follower puts in the Vote field of a raft response to tell the
// leader that its disk is full. Raft does not use that field between members, and earlier releases
// ignore it.
const diskFullMark = 1

var errDiskFull = errors.New("the disk of the leader, or of a follower that it needs, is full")

// space is what a replica knows about whether its own disk and its followers' disks are full.
type space struct {
	full      bool       // this replica's disk was full at the last tick
	followers []follower // those that have responded within an election timeout
}

type follower struct {
	member uint64
	full   bool
	silent int // ticks since its last response
	paused int // ticks for which its heartbeat responses are ignored
}

func (r *Replica) tickSpace() {
	s := &r.space
	s.full = r.cfg.Space != nil && r.cfg.Space().Spare < 0
	for i := range s.followers {
		f := &s.followers[i]
		f.silent, f.paused = f.silent+1, max(0, f.paused-1)
	}
	s.followers = slices.DeleteFunc(s.followers, func(f follower) bool { return f.silent > r.cfg.ElectionTicks })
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
	f.full, f.silent = m.GetVote() == diskFullMark, 0
	return !f.full || f.paused == 0 || m.GetType() != raftpb.MsgHeartbeatResp || r.needsFullFollower()
}

// needsFullFollower reports whether the leader depends on a follower with a full disk to commit ops.
// That is so if such a follower exists, and the responsive replicas with free space are not a quorum.
func (r *Replica) needsFullFollower() bool {
	s := &r.space
	if !slices.ContainsFunc(s.followers, func(f follower) bool { return f.full }) {
		return false
	}
	quorum := func(voters []uint64) bool {
		n := 0
		for _, id := range voters {
			if f := s.follower(id); id == r.dir.Member.ID || f != nil && !f.full {
				n++
			}
		}
		return len(voters) == 0 || 2*n > len(voters)
	}
	members := r.node.Members()
	return !quorum(members.Voters) || !quorum(members.Outgoing)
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
	return r.cfg.Space().Spare < 2*bytes
}

// withholds reports whether the leader drops raft message m because it carries appends and the
// receiver's disk is full.
func (r *Replica) withholds(m *raftpb.Message) bool {
	f := r.space.follower(m.GetTo())
	if f == nil || !f.full || r.needsFullFollower() {
		return false
	}
	for _, e := range m.GetEntries() {
		n := r.lineage.opOf(op.Number(e.GetIndex()))
		if n > r.removal.released && e.GetType() == raftpb.EntryNormal && isAppend(n, e.GetData()) {
			f.paused = r.cfg.ElectionTicks / 2
			return true
		}
	}
	return false
}

func isAppend(n op.Number, data []byte) bool {
	c, err := decodeCommand(n, data)
	return err == nil && c.Request.Kind == op.Append
}

// checkRoom returns vfs.ErrNoSpace if a snapshot does not fit beside the current data directory.
func (r *Replica) checkRoom(m *transfer.Manifest) error {
	if r.cfg.Space == nil || r.store.remote != nil || m.Bytes() == 0 {
		return nil
	}
	if s := r.cfg.Space(); m.Bytes() > s.Spare+s.Reserve/2 {
		return fmt.Errorf("%w for a snapshot of %d bytes", vfs.ErrNoSpace, m.Bytes())
	}
	return nil
}
