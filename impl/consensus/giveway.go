package consensus

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/model/op"
)

// A leader whose log no majority can store gives way to a member with a shorter log, whose election drops the rest. That
// member may need the votes of those with the longer log, which raft would refuse.
//
// Only a leader commits the entries of its term, so it knows a floor above which nothing is committed. It announces that
// floor after it has stepped down. A member whose log ends in no later term then votes as if its log ended at the floor.
// spec/SpaceGroup.tla specifies the rule.

// floorType is the type of the message that announces a floor. Raft sends none, and earlier releases refuse it.
const floorType = raftpb.MsgForgetLeader

// floor says that no leader up to term has committed an op after last, or after this member's commit index.
type floor struct {
	term uint64 // 0 if no floor is known
	last op.Number
	// Once the floor is announced, last includes the leader's commit index, and lastTerm is the term of that op.
	announcer uint64
	lastTerm  uint64
}

// inherit sets the floor of a new leader, whose log ended at op last. An earlier leader may have committed any of those
// ops, unless a known floor covers them.
func (n *Node) inherit(last op.Number) {
	if n.termOf(last) <= n.floor.term {
		last = min(last, n.floor.last)
	}
	n.floor = floor{term: n.term, last: last}
}

func (n *Node) termOf(i op.Number) uint64 {
	term, err := n.log.Term(uint64(i))
	if err != nil {
		panic(err) // as raft does; see Recovered
	}
	return term
}

// Floor returns the last op of this leader's log that may be committed. Status.OwnTermEntry must be set.
func (n *Node) Floor() op.Number { return max(n.floor.last, n.hard.Commit) }

// WaivesInherited reports whether this leader, once it has given way, would vote for a member that lacks inherited ops.
func (n *Node) WaivesInherited() bool { return n.Floor()+1 < n.ownTerm || n.hasSpareVoter() }

// hasSpareVoter reports whether the group is even. Half of it then has a member of every majority, so one further voter
// need not compare logs.
func (n *Node) hasSpareVoter() bool {
	return len(n.members.Voters)%2 == 0 && len(n.members.Outgoing)%2 == 0
}

// GiveWay makes this leader step down and announce its floor. Its term must be durable, or it could lead that term
// again. No batch may be outstanding or ready.
func (n *Node) GiveWay() {
	last := n.Floor()
	n.floor = floor{term: n.term, last: last, announcer: n.id, lastTerm: n.termOf(last)}
	for range 2 { // the first check marks every follower as silent
		_ = n.raw.Step(&raftpb.Message{Type: raftpb.MsgCheckQuorum.Enum(), From: new(raft.LocalAppendThread)})
	}
	n.changed()
	n.timer.reset(true)
}

// Announcements returns the messages that tell the other voters of the floor with which this member has given way.
func (n *Node) Announcements() (ms []*raftpb.Message) {
	f := n.floor
	if f.announcer != n.id {
		return nil
	}
	voters := slices.Concat(n.members.Voters, n.members.Outgoing)
	slices.Sort(voters)
	for _, to := range slices.Compact(voters) {
		if to != n.id {
			ms = append(ms, &raftpb.Message{Type: floorType.Enum(), From: new(n.id), To: &to, Term: &f.term, Index: new(uint64(f.last)), LogTerm: &f.lastTerm})
		}
	}
	return ms
}

// announcesFloor reports whether m is one of the Announcements of another member.
func (n *Node) announcesFloor(m *raftpb.Message) bool {
	return m.GetType() == floorType && m.GetTo() == n.id && m.GetIndex() > 0 && m.GetFrom() != n.id && n.members.Has(m.GetFrom())
}

func (n *Node) learnFloor(m *raftpb.Message) {
	if m.GetTerm() > n.floor.term && n.role != Leader {
		n.floor = floor{term: m.GetTerm(), last: op.Number(m.GetIndex()), announcer: m.GetFrom(), lastTerm: m.GetLogTerm()}
	}
}

// waive returns a request for a vote as raft should see it. If the candidate has every op up to the floor, it counts as
// having every op up to the floor's term.
func (n *Node) waive(m *raftpb.Message) *raftpb.Message {
	f := &n.floor
	if f.announcer == 0 || m.GetLogTerm() > f.term {
		return m
	}
	last := op.Number(m.GetIndex())
	reachesFloor := m.GetLogTerm() > f.lastTerm || m.GetLogTerm() == f.lastTerm && last >= f.last
	// A term has one leader, so the next election has one spare voter.
	spare := f.announcer == n.id && m.GetTerm() == f.term+1 && n.hasSpareVoter() && last >= n.hard.Commit
	if !reachesFloor && !spare {
		return m
	}
	m = proto.CloneOf(m)
	m.LogTerm, m.Index = new(f.term), new(uint64(math.MaxUint64))
	return m
}
