package consensus

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

func TestChangeIsDroppedWhileTooMuchIsUncommitted(t *testing.T) {
	g := newGroup(t, 3)
	leader, change := g.nodes[0], Change{Add: 4, Learner: true}
	require.NoError(t, leader.Propose(make([]byte, maxUncommittedBytes)))
	require.ErrorIs(t, leader.ProposeChange(change), ErrDropped)
	g.run()
	require.Empty(t, leader.Members().Learners)
}

func TestResponseThatRaftRefuses(t *testing.T) {
	leader := newGroup(t, 3).nodes[0]
	leader.members.Learners = []uint64{4} // of which raft knows nothing
	before := leader.Status()
	err := leader.Step(&raftpb.Message{Type: raftpb.MsgHeartbeatResp.Enum(), From: proto.Uint64(4), To: proto.Uint64(1), Term: new(before.Term + 1)})
	require.ErrorIs(t, err, ErrRefused)
	require.Equal(t, before, leader.Status())
}

func TestMalformedChangeIsNotApplied(t *testing.T) {
	log := &memLog{}
	log.Append(&raftlog.State{Term: 2, Commit: 2}, []raftlog.Entry{{Op: 2, Term: 2, Type: raftlog.ConfChange, Data: []byte{0xff}}})
	n := start(t, config(1, 3, log))
	defer func() { require.Contains(t, recover(), "invalid membership change at op 2") }()
	carryOut(n, log)
}

var errUnreadable = errors.New("unreadable")

// termless is a compacted log whose terms cannot be read.
type termless struct{ *memLog }

func (termless) First() op.Number               { return 5 }
func (termless) Term(op.Number) (uint64, error) { return 0, errUnreadable }

// Raft panics on an error of its storage, so the storage keeps the error for Recovered.
func TestSnapshotOfAnUnreadableLog(t *testing.T) {
	s := newStorage(termless{&memLog{}}, raftlog.State{}, Membership{})
	_, err := s.Snapshot()
	require.ErrorIs(t, err, errUnreadable)
	require.Equal(t, err, s.err)
}
