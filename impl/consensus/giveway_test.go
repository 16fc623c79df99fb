package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/raftlog"
)

// inheritedLog has the ops 2 and 3 of term 2, which are not known to be committed.
func inheritedLog() *memLog {
	log := &memLog{}
	log.Append(&raftlog.State{Term: 2, Commit: 1}, []raftlog.Entry{{Op: 2, Term: 2}, {Op: 3, Term: 2}})
	return log
}

func finishWork(n *Node, log *memLog) (sent []*raftpb.Message) {
	for b, ok := carryOut(n, log); ok; b, ok = carryOut(n, log) {
		sent = append(append(sent, b.Early...), b.Late...)
	}
	return sent
}

// win makes member 1 the leader of the next term.
func win(t *testing.T, n *Node, log *memLog) {
	for n.Status().Role != PreCandidate {
		n.Tick()
	}
	term := n.Status().Term + 1
	for _, kind := range []raftpb.MessageType{raftpb.MsgPreVoteResp, raftpb.MsgVoteResp} {
		finishWork(n, log)
		for _, from := range n.members.Voters[1:] {
			require.NoError(t, n.Step(&raftpb.Message{Type: kind.Enum(), From: &from, To: new(uint64(1)), Term: &term}))
		}
	}
	finishWork(n, log)
	require.Equal(t, Leader, n.Status().Role)
}

// grants reports whether the member would vote in a term for member 3, whose log ends at the given op.
func grants(t *testing.T, n *Node, log *memLog, term, last, lastTerm uint64) bool {
	finishWork(n, log)
	require.NoError(t, n.Step(&raftpb.Message{Type: raftpb.MsgPreVote.Enum(), From: new(uint64(3)), To: &n.id, Term: &term, Index: &last, LogTerm: &lastTerm}))
	sent := finishWork(n, log)
	return len(sent) == 1 && !sent[0].GetReject()
}

func TestLeaderThatGivesWayDefendsInheritedOps(t *testing.T) {
	log := inheritedLog()
	n := start(t, config(1, 3, log))
	win(t, n, log)
	require.NoError(t, n.Propose([]byte("a")))
	require.False(t, grants(t, n, log, 4, 3, 2))
	n.GiveWay()
	require.Equal(t, Follower, n.Status().Role)
	require.True(t, grants(t, n, log, 4, 3, 2))
	require.False(t, grants(t, n, log, 4, 2, 2))

	win(t, n, log)
	require.EqualValues(t, 3, n.Floor(), "no other leader has come between")
}

func TestEvenGroupHasOneSpareVoter(t *testing.T) {
	log, followerLog := inheritedLog(), inheritedLog()
	n, follower := start(t, config(1, 4, log)), start(t, config(2, 4, followerLog))
	win(t, n, log)
	n.GiveWay()
	require.NoError(t, follower.Step(n.Announcements()[0]))
	require.True(t, grants(t, n, log, 4, 1, 1))
	require.False(t, grants(t, n, log, 5, 1, 1), "the leader of term 4 may be the spare voter then")
	require.False(t, grants(t, follower, followerLog, 4, 1, 1))
}

func TestFloorCoversNoLaterTerm(t *testing.T) {
	for term, waives := range map[uint64]bool{1: false, 2: true} {
		log := inheritedLog()
		n := start(t, config(2, 3, log))
		require.NoError(t, n.Step(&raftpb.Message{
			Type: floorType.Enum(), From: new(uint64(1)), To: &n.id, Term: &term, Index: new(uint64(1)), LogTerm: new(uint64(1)),
		}))
		require.Equal(t, waives, grants(t, n, log, 3, 1, 1))
	}
}
