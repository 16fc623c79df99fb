package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/internal/raftlog"
)

// These tests compare a member with TakeHint and Acknowledges in spec/CommitHint.tla.

// candidateWithChange returns member 1 as a candidate of term 3. It has the uncommitted ops 2 to 4 of term 2, and
// op 3 replaces voter 3 with member 4.
func candidateWithChange(t *testing.T) (*Node, *memLog) {
	change, err := proto.Marshal(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{
		{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(uint64(4))},
		{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(3))},
	}})
	require.NoError(t, err)
	log := &memLog{}
	log.Append(&raftlog.State{Term: 2, Commit: 1}, []raftlog.Entry{
		{Op: 2, Term: 2}, {Op: 3, Term: 2, Type: raftlog.ConfChange, Data: change}, {Op: 4, Term: 2},
	})
	n := start(t, config(1, 3, log))
	for n.Status().Role != PreCandidate {
		n.Tick()
	}
	finishWork(n, log)
	require.NoError(t, n.Step(&raftpb.Message{Type: raftpb.MsgPreVoteResp.Enum(), From: new(uint64(2)), To: &n.id, Term: new(uint64(3))}))
	finishWork(n, log)
	require.Equal(t, Candidate, n.Status().Role)
	return n, log
}

// hint delivers member 2's request for a pre-vote in term 9, which says that it has committed an op of the given term.
func hint(t *testing.T, n *Node, log *memLog, commit, term uint64) {
	require.NoError(t, n.Step(&raftpb.Message{
		Type: raftpb.MsgPreVote.Enum(), From: new(uint64(2)), To: &n.id, Term: new(uint64(9)),
		Index: &commit, LogTerm: &term, Commit: &commit, RejectHint: &term,
	}))
	finishWork(n, log)
}

func TestCommitHint(t *testing.T) {
	ignored := Status{Role: Candidate, Term: 3, Commit: 1}
	for _, c := range []struct {
		name         string
		commit, term uint64
		want         Status
	}{
		{"the change", 3, 2, Status{Role: Follower, Term: 3, Commit: 3}},
		{"an op after the change", 4, 2, Status{Role: Follower, Term: 3, Commit: 4}},
		{"an op of another term", 3, 5, Status{Role: Follower, Term: 3, Commit: 1}},
		{"an op before the change", 2, 2, ignored},
		{"an op beyond the log", 5, 2, ignored},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, log := candidateWithChange(t)
			hint(t, n, log, c.commit, c.term)
			require.Equal(t, c.want, n.Status())
			require.Equal(t, c.want.Commit >= 3, n.members.Joint())
			require.Equal(t, n.id, n.vote)
		})
	}
}

// The leader of term 3 cannot commit with this acknowledgement, because a majority is in a later term.
func TestMemberAcknowledgesAHintedOpToADeposedLeader(t *testing.T) {
	n, log := candidateWithChange(t)
	hint(t, n, log, 3, 2)
	require.NoError(t, n.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(uint64(2)), To: &n.id, Term: new(uint64(3)),
		Index: new(uint64(2)), LogTerm: new(uint64(2)), Entries: []*raftpb.Entry{{Index: new(uint64(3)), Term: new(uint64(3))}},
	}))
	sent := finishWork(n, log)
	require.Len(t, sent, 1)
	require.False(t, sent[0].GetReject())
	require.EqualValues(t, 3, sent[0].GetIndex())
	require.EqualValues(t, 2, n.termOf(3))
}
