package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// A candidate asks for votes before its term is durable. After a power loss it campaigns in that term
// again, and the delayed votes can elect it before it has written the term. If it sent entries at once,
// a second power loss would let it send different entries with the same index and term.
func TestLeaderSendsNothingBeforeItsTermIsDurable(t *testing.T) {
	log := &memLog{}
	n := start(t, config(1, 3, log))
	grant := func(kind raftpb.MessageType) {
		for _, from := range []uint64{2, 3} {
			require.NoError(t, n.Step(&raftpb.Message{Type: kind.Enum(), From: &from, To: new(uint64(1)), Term: new(uint64(2))}))
		}
	}
	appends := func(ms []*raftpb.Message) (count int) {
		for _, m := range ms {
			if m.GetType() == raftpb.MsgApp {
				count++
			}
		}
		return count
	}
	for n.Status().Role != PreCandidate {
		n.Tick()
	}
	carryOut(n, log)
	grant(raftpb.MsgPreVoteResp)
	grant(raftpb.MsgVoteResp)
	require.Equal(t, Leader, n.Status().Role)
	require.Less(t, log.State().Term, n.Status().Term)

	b, _ := carryOut(n, log)
	require.True(t, b.MustSync)
	require.Zero(t, appends(b.Early))
	require.Equal(t, 2, appends(b.Late))
}

func TestElect(t *testing.T) {
	g := newGroup(t, 3)
	var request, order *raftpb.Message
	g.lose = func(m *raftpb.Message) bool {
		switch m.GetType() {
		case raftpb.MsgTransferLeader:
			request = m
		case raftpb.MsgTimeoutNow:
			order = m
		}
		return false
	}
	g.nodes[2].Elect()
	g.run()
	require.Equal(t, Leader, g.nodes[2].Status().Role)
	require.ErrorIs(t, g.nodes[2].Step(order), ErrRefused, "a duplicate")
	request.Term = new(g.nodes[0].Status().Term)
	require.ErrorIs(t, g.nodes[0].Step(request), ErrRefused, "a follower does not forward the request")

	g.nodes[1].Elect()
	g.nodes[1].Abstain(true)
	g.run()
	require.Equal(t, Follower, g.nodes[1].Status().Role)
	require.ErrorIs(t, g.nodes[2].Propose([]byte("a")), ErrDropped)
	for range electionTicks {
		g.nodes[2].Tick()
		g.run()
	}
	require.NoError(t, g.nodes[2].Propose([]byte("a")), "the leader has given the transfer up")
}
