package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica/internal/design"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// Message is sent from one replica to another. Its field Raft must not be modified after sending.
type Message struct {
	From, To    int
	Partition   op.Partition
	Incarnation op.Incarnation
	Raft        *raftpb.Message
	// Join, if not 0, is the member ID with which the sender asks to join. A leader echoes
	// it to say that this member was removed.
	Join uint64
	// Base is a part of the base, or a request for one.
	Base *BasePart
	// Transfer is a message of a state transfer, sent by the member with ID Member.
	Member   uint64
	Transfer *transfer.Message
}

// Request is a client's operation. Token is an ID that the caller chooses, to match the Answer.
type Request struct {
	Token uint64
	// Incarnation that the client addresses; 0 means any.
	Incarnation op.Incarnation
	Op          *op.Request
}

// Answer is the reply to the request with the same Token. Leader is a hint, 0 if unknown. Op is the
// op number of the mutation that is answered, and 0 for other answers.
type Answer struct {
	Token  uint64
	Reply  op.Reply
	Leader int
	Op     op.Number
}

// Intent is a purge request that the metadata plane has committed. The partition must eventually
// carry it out, supersede it with a later purge, or find that its condition fails.
type Intent = design.Intent
