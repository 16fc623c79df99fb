package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// A leader cannot know that a majority will have room for an append. Another partition or program may take that room first,
// or the follower that had it may fail. No later op could then commit, not even the removal that would free the disks.
//
// No op therefore waits for an append whose outcome is known:
//
//	it is not committed   The leader gives way: it stops leading and campaigning, so that a replica with a shorter
//	                      log is elected, which drops the append. Its client gets no answer. See package consensus.
//	it is committed       The follower skips it; see skip.go.
//
// spec/SpaceGroup.tla specifies the rule, and explains why none can help if the outcome is unknown.

// yieldTimeouts is for how many election timeouts a replica that has given way waits for another one to commit an op. That is
// long enough for the next leader to give way too, and for the election after that.
const yieldTimeouts = 10

// yielding is the state of that rule. It starts over whenever the commit index advances.
type yielding struct {
	commit  op.Number // that index
	blocked int       // ticks for which this leader's next op has waited, while a follower's disk was full
	left    int       // ticks for which the replica still gives way; 0 if it does not
}

// tickBlocked acts once a leader's next op has waited for an election timeout.
func (s *followers) tickBlocked() {
	g, st := &s.givingWay, s.raft.Status()
	if st.Commit != g.commit {
		*g = yielding{commit: st.Commit}
	}
	g.left = max(0, g.left-1)
	if g.left > 0 && g.left%s.cfg.HeartbeatTicks == 0 {
		s.out.sendRaft(s.raft.Announcements()...) // the last ones may be lost
	}
	if !s.raft.leading || st.Commit == s.ops.jr.Last() || !s.anyFull() {
		g.blocked = 0
		return
	}
	g.blocked++
	// The commit index in the status is outdated while Raft has work to do.
	if g.blocked < s.cfg.ElectionTicks || !s.raft.settled() || s.raft.durableTerm != st.Term {
		return
	}
	// A leader that has committed nothing does not know what its followers lack, so it lets them try to skip first.
	knowsCommitted := st.Commit >= st.OwnTermEntry
	if successor, possible := s.successor(knowsCommitted); possible && (knowsCommitted || g.blocked >= 2*s.cfg.ElectionTicks) {
		s.giveWay(successor)
	} else {
		s.askToSkip()
	}
}

// successor reports whether the responsive replicas could elect a leader with a shorter log. It also returns a follower whose log
// ends at the floor, or 0.
func (s *followers) successor(knowsCommitted bool) (member uint64, possible bool) {
	members := s.raft.Members()
	var voters []uint64
	if knowsCommitted || s.raft.WaivesInherited() {
		voters = append(voters, s.raft.id)
	}
	for _, f := range s.list {
		if f.silent > s.cfg.ElectionTicks/2 { // its failure may be why the op waits
			continue
		}
		voters = append(voters, f.member)
		if match, _ := s.raft.Match(f.member); match == s.raft.Floor() && members.Voter(f.member) {
			member = f.member
		}
	}
	return member, members.HasQuorum(voters) && (member != 0 || !knowsCommitted)
}

func (s *followers) giveWay(successor uint64) {
	s.log.warn("no majority has room for the next op, giving up leadership")
	term := s.raft.Status().Term
	s.givingWay.left = yieldTimeouts * s.cfg.ElectionTicks
	s.raft.GiveWay()
	s.out.sendRaft(s.raft.Announcements()...)
	if successor != 0 { // it campaigns at once; Raft's own transfer would wait until it has the whole log
		s.out.sendRaft(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: new(s.raft.id), To: &successor, Term: &term})
	}
}

// askToSkip asks the full followers to skip the committed ops, if nothing can commit without them. The request is an offer of
// a snapshot, whose data is the membership. A follower that has the op already acknowledges it.
func (s *followers) askToSkip() {
	index := s.ops.indexOf(s.ops.committed)
	term, err := s.ops.jr.Term(index)
	if err != nil || s.skipDelay > 0 || !s.mustSendAppends() {
		return
	}
	s.skipDelay = s.cfg.HeartbeatTicks
	for _, f := range s.list {
		if match, _ := s.raft.Match(f.member); f.full && match < index {
			m := s.raft.OfferOf(f.member, index, term)
			m.Snapshot.Data = codec.Encode(s.raft.Members())
			s.out.sendRaft(m)
		}
	}
}

// noteTransfer is called when a chunk of a snapshot is sent. The next op may only be waiting for that transfer.
func (s *followers) noteTransfer() { s.givingWay.blocked = 0 }
