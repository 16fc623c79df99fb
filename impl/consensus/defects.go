package consensus

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/defect"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect.

// Violations of Raft's rules. The library has no switches for them, so the defects edit its
// messages.

// defectIgnoreCandidateLog makes the log of every candidate look up to date, so that this member
// votes for candidates that lack committed entries.
func (n *Node) defectIgnoreCandidateLog(m *raftpb.Message) {
	if !n.defects.Has(defect.AnyoneLeads) {
		return
	}
	if t := m.GetType(); t == raftpb.MsgVote || t == raftpb.MsgPreVote {
		m.LogTerm = proto.Uint64(math.MaxUint64)
	}
}

// defectWithholdFirstEntry makes a new leader omit the first entry of its term from every message
// in which that entry is the last. Followers then get it only together with a later entry.
func (n *Node) defectWithholdFirstEntry(ms []*raftpb.Message) {
	if !n.defects.Has(defect.NoFirstEntry) {
		return
	}
	for _, m := range ms {
		if k := len(m.Entries) - 1; k >= 0 && op.Number(m.Entries[k].GetIndex()) == n.ownTerm {
			m.Entries = m.Entries[:k]
		}
	}
}

// Replies that are sent before the fsync.

// defectNoteCarried is part of an injected bug that acknowledges entries from an earlier Raft term
// before their fsync. If the bug is on, it sets n.carried when the first of the given entries is
// from an earlier term. defectAckEarly then sends the early acknowledgement.
func (n *Node) defectNoteCarried(es []*raftpb.Entry) {
	n.carried = n.defects.Has(defect.AckCarried) && len(es) > 0 && es[0].GetTerm() < n.term
}

// defectAckEarly makes a member acknowledge the entries of the current batch before it fsyncs them.
func (n *Node) defectAckEarly() bool { return n.carried || n.defects.Has(defect.AckBeforeSync) }

// defectVoteEarly makes a member send its vote before it has fsynced that vote.
func (n *Node) defectVoteEarly() bool { return n.defects.Has(defect.VoteBeforeSync) }

// Running a member that may have lost acknowledged writes, which must not run at all.

// defectRunsAsSuspect reports whether an injected bug lets a member start although it may have lost
// acknowledged writes.
func (c *Config) defectRunsAsSuspect() bool {
	return c.Forgot && c.Defects.Has(defect.SuspectVotes, defect.SuspectAcks, defect.CommitClamped)
}

// defectClampCommit hides a loss of data at startup: if the log ends before the applied or the
// committed op, it lowers them to the end of the log instead of letting the startup fail.
func (c *Config) defectClampCommit(applied, commit *op.Number) {
	if c.Defects.Has(defect.CommitClamped) {
		*applied, *commit = min(*applied, c.Log.Last()), min(*commit, c.Log.Last())
	}
}

// defectOnlyAcks reports whether a defect lets this member, which may have lost data, acknowledge
// entries. Such a member still takes no part in elections.
func (n *Node) defectOnlyAcks() bool { return n.forgot && n.defects.Has(defect.SuspectAcks) }

// defectMute is part of two injected bugs that keep a Raft member running after it has lost data. In
// one the member wrongly votes, and in the other it wrongly acknowledges entries. defectMute drops
// the other kind of outgoing message, so that each bug is tested in isolation.
func (n *Node) defectMute(ms []*raftpb.Message) []*raftpb.Message {
	if !n.forgot {
		return ms
	}
	return slices.DeleteFunc(slices.Clone(ms), func(m *raftpb.Message) bool {
		switch m.GetType() {
		case raftpb.MsgAppResp:
			return n.defects.Has(defect.SuspectVotes)
		case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
			return n.defectOnlyAcks()
		}
		return false
	})
}
