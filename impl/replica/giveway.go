package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/memberid"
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

// givingWay is the state of that rule. It starts over whenever the commit index advances.
type givingWay struct {
	commit  op.Number // that index
	blocked int       // ticks for which this leader's next op has waited, while a follower's disk was full
	left    int       // ticks for which the replica still gives way; 0 if it does not
}

// tickBlocked acts once a leader's next op has waited for an election timeout.
func (r *Replica) tickBlocked() {
	g, st := &r.givingWay, r.node.Status()
	if st.Commit != g.commit {
		*g = givingWay{commit: st.Commit}
	}
	g.left = max(0, g.left-1)
	if g.left > 0 && g.left%r.cfg.HeartbeatTicks == 0 {
		r.sendRaft(r.node.Announcements()) // the last ones may be lost
	}
	if !r.raft.leading || st.Commit == r.jr.Last() || !r.space.anyFollowerFull() {
		g.blocked = 0
		return
	}
	g.blocked++
	// The commit index in the status is outdated while Raft has work to do.
	if g.blocked < r.cfg.ElectionTicks || r.raft.stage != idle || r.node.HasReady() || r.raft.durableTerm != st.Term {
		return
	}
	// A leader that has committed nothing does not know what its followers lack, so it lets them try to skip first.
	knowsCommitted := st.Commit >= st.OwnTermEntry
	if successor, possible := r.successor(knowsCommitted); possible && (knowsCommitted || g.blocked >= 2*r.cfg.ElectionTicks) {
		r.giveWay(successor)
	} else {
		r.askToSkip()
	}
}

// successor reports whether the responsive replicas could elect a leader with a shorter log. It also returns a follower whose log
// ends at the floor, or 0.
func (r *Replica) successor(knowsCommitted bool) (member uint64, possible bool) {
	members := r.node.Members()
	var voters []uint64
	if knowsCommitted || r.node.WaivesInherited() {
		voters = append(voters, r.dir.Member.ID)
	}
	for _, f := range r.space.followers {
		if f.silent > r.cfg.ElectionTicks/2 { // its failure may be why the op waits
			continue
		}
		voters = append(voters, f.member)
		if match, _ := r.node.Match(f.member); match == r.node.Floor() && members.Voter(f.member) {
			member = f.member
		}
	}
	return member, members.HasQuorum(voters) && (member != 0 || !knowsCommitted)
}

func (r *Replica) giveWay(successor uint64) {
	r.log.Warn("no majority has room for the next op, giving up leadership", "replica", r.cfg.ID, "partition", r.cfg.Partition)
	term := r.node.Status().Term
	r.givingWay.left = yieldTimeouts * r.cfg.ElectionTicks
	r.node.GiveWay()
	r.sendRaft(r.node.Announcements())
	if successor != 0 { // it campaigns at once; Raft's own transfer would wait until it has the whole log
		r.send(memberid.Machine(successor), Message{Raft: &raftpb.Message{
			Type: raftpb.MsgTimeoutNow.Enum(), From: new(r.dir.Member.ID), To: &successor, Term: &term,
		}})
	}
}
