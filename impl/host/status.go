package host

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Leader returns the replica among 1 to n that leads in the latest incarnation and
// term, or 0. view returns the zero View for a replica that is down.
func Leader(n int, view func(id int) replica.View) int {
	leader, incarnation, term := 0, op.Incarnation(0), uint64(0)
	for id := 1; id <= n; id++ {
		v := view(id)
		if v.Role == consensus.Leader && (v.Incarnation > incarnation || v.Incarnation == incarnation && v.Term > term) {
			leader, incarnation, term = id, v.Incarnation, v.Term
		}
	}
	return leader
}

// ViewOf returns the read-only summary of replica r's state, or the zero View if r is nil.
func ViewOf(r *replica.Replica) replica.View {
	if r == nil {
		return replica.View{}
	}
	return r.View()
}

// CaughtUp returns an error unless the replica with view v serves clients and has applied the whole
// of the leader's log.
func CaughtUp(v, leader replica.View) error {
	if v.Joining || v.Sealed || v.Copying {
		return fmt.Errorf("replica %d has not rejoined its group", v.ID)
	}
	if !v.Serving || v.Purging || v.Facts.Applied != v.Committed || v.Committed != leader.Committed || v.Last != leader.Last {
		return fmt.Errorf("replica %d has not caught up: applied op %d, committed op %d, last journaled op %d; the leader has committed op %d",
			v.ID, v.Facts.Applied, v.Committed, v.Last, leader.Committed)
	}
	return nil
}

// Acknowledges reports whether m acknowledges log entries, and up to which raft index.
// m may be nil.
func Acknowledges(m *raftpb.Message) (op.Number, bool) {
	return op.Number(m.GetIndex()), m.GetType() == raftpb.MsgAppResp && !m.GetReject()
}

// IncarnationReply builds the reply for an op.NewIncarnation entry in a client history. No client
// sends that operation: it tells the checker that the partition began a new incarnation. e is the
// trace event that announced the incarnation.
func IncarnationReply(e *observe.Event) op.Reply {
	agreed, err := op.ParsePosition(e.Key)
	if err != nil {
		panic(err) // the replica formatted the key with Position.String
	}
	return op.Reply{
		Position: op.Position{Incarnation: op.Incarnation(e.Count), Generation: e.Generation, Offset: -1},
		Start:    e.Start, End: e.End, Agreed: agreed,
	}
}
