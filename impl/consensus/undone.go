package consensus

import (
	"math"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/model/op"
)

// This file is how defects undo rules of raft.

// flatter makes the log of whoever asks for a vote the best there is.
func flatter(m *raftpb.Message) {
	if t := m.GetType(); t == raftpb.MsgVote || t == raftpb.MsgPreVote {
		m.LogTerm = proto.Uint64(math.MaxUint64)
	}
}

// withholdFirst takes the first entry of a leader's term off the messages that end with it.
func (n *Node) withholdFirst(ms []*raftpb.Message) {
	for _, m := range ms {
		if k := len(m.Entries) - 1; k >= 0 && op.Number(m.Entries[k].GetIndex()) == n.ownTerm {
			m.Entries = m.Entries[:k]
		}
	}
}
