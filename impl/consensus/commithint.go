package consensus

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

// A membership change takes effect on a member when it learns of the commit, and in raft only a leader tells it. If the
// leader fails first, the member with the longest log may campaign among the old voters, or not at all, and refuse its
// vote to everyone who knows the new ones. The messages of an election therefore carry the sender's commit index in the
// field Commit, and that entry's term in RejectHint. Raft and earlier releases ignore both fields there.
//
// spec/CommitHint.tla specifies the rule.

func isElection(t raftpb.MessageType) bool {
	return t == raftpb.MsgPreVote || t == raftpb.MsgPreVoteResp || t == raftpb.MsgVote || t == raftpb.MsgVoteResp
}

// addCommit puts this member's commit index into the outgoing messages of an election.
func (n *Node) addCommit(ms []*raftpb.Message) {
	for _, m := range ms {
		if !isElection(m.GetType()) {
			continue
		}
		if term, err := n.log.Term(uint64(n.hard.Commit)); err == nil {
			m.Commit, m.RejectHint = new(uint64(n.hard.Commit)), &term
		}
	}
}

// learnCommit adopts the commit index in a message of an election, if this member has no leader to learn it from and
// it covers a membership change.
func (n *Node) learnCommit(m *raftpb.Message) {
	if n.leader != raft.None || n.out || op.Number(m.GetCommit()) <= n.hard.Commit || !n.changesUpTo(m.GetCommit()) {
		return
	}
	// Raft commits after an empty append if its log has that entry. The reply goes to this member, which ignores it.
	// A candidate becomes a follower even if the entry has another term.
	_ = n.raw.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: &n.id, To: &n.id, Term: new(n.term), Index: m.Commit, LogTerm: m.RejectHint, Commit: m.Commit,
	})
	_ = n.raw.ForgetLeader()
	n.changed()
}

// changesUpTo reports whether the log reaches op last, and has an uncommitted membership change up to there.
func (n *Node) changesUpTo(last uint64) bool {
	if op.Number(last) > n.log.log.Last() {
		return false
	}
	es, err := n.log.Entries(uint64(n.hard.Commit)+1, last+1, math.MaxUint64)
	if err != nil {
		panic(err) // as raft does; see Recovered
	}
	return slices.ContainsFunc(es, func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal })
}
