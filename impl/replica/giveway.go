package replica

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/model/op"
)

// A leader cannot know that its followers will have room for an append, because another partition or program may take
// that room first. If they refuse the append, no later op can commit, not even the removal that would free their disks.
//
// A leader whose log no majority can store therefore gives way. It stops leading and campaigning, so that a replica with
// a shorter log is elected, which drops the appends. Their clients get no answer, as after any change of leader.
// spec/SpaceGroup.tla specifies the rule.

// yieldTimeouts is for how many election timeouts a replica that has given way waits for another one to commit an op. That is
// long enough for the next leader to give way too, and for the election after that.
const yieldTimeouts = 10

// givingWay is the state of that rule. It starts over whenever the commit index advances.
type givingWay struct {
	commit  op.Number // that index
	blocked int       // ticks for which this leader's next op has waited, while a follower's disk was full
	left    int       // ticks for which the replica still gives way; 0 if it does not
	term    uint64    // in which it led
}

// tickGivingWay makes a leader give way once its next op has waited for an election timeout, if another replica could take over.
func (r *Replica) tickGivingWay() {
	g, st := &r.givingWay, r.node.Status()
	if st.Commit != g.commit {
		*g = givingWay{commit: st.Commit}
	}
	g.left = max(0, g.left-1)
	if !r.raft.leading || g.left > 0 || st.Commit == r.jr.Last() || !r.space.anyFollowerFull() {
		g.blocked = 0
		return
	}
	g.blocked++
	if g.blocked < r.cfg.ElectionTicks {
		return
	}
	successor, possible := r.successor()
	if !possible {
		return
	}
	r.log.Warn("no majority has room for the next op, giving up leadership", "replica", r.cfg.ID, "partition", r.cfg.Partition)
	g.left, g.term = yieldTimeouts*r.cfg.ElectionTicks, st.Term
	if successor != 0 { // it campaigns at once; Raft's own transfer would wait until it has the whole log
		r.send(datadir.MachineOf(successor), Message{Raft: &raftpb.Message{
			Type: raftpb.MsgTimeoutNow.Enum(), From: new(r.dir.Member.ID), To: &successor, Term: &st.Term,
		}})
	}
}

// successor reports whether the responsive followers could elect a leader with a shorter log. It also returns one that holds
// exactly the committed ops, or 0 if this leader has committed none, and so does not know which those are.
func (r *Replica) successor() (member uint64, possible bool) {
	st, members := r.node.Status(), r.node.Members()
	knowsCommitted := st.OwnTermEntry > 0 && st.Commit >= st.OwnTermEntry
	var voters []uint64
	for _, f := range r.space.followers {
		if f.silent > r.cfg.ElectionTicks/2 { // its failure may be why the op waits
			continue
		}
		match, _ := r.node.Match(f.member)
		if !knowsCommitted || match <= st.Commit {
			voters = append(voters, f.member)
		}
		if match == st.Commit && members.Voter(f.member) {
			member = f.member
		}
	}
	if !knowsCommitted {
		return 0, members.HasQuorum(voters)
	}
	return member, member != 0 && members.HasQuorum(append(voters, r.dir.Member.ID))
}

// waiveUncommitted lets a replica that gives way vote as if it lacked its own uncommitted ops. Without its vote, the others may
// be no majority. It returns m, or a copy of that request for a vote in which the candidate has those ops.
//
// That is as safe as a crash before they were fsynced. Only their leader commits ops by counting their copies, and it ceases to
// lead when it votes. A later leader commits them only with an op of its own term, which this waiver does not cover.
func (r *Replica) waiveUncommitted(m *raftpb.Message) *raftpb.Message {
	g := &r.givingWay
	if g.left == 0 || m.GetLogTerm() != g.term {
		return m
	}
	// The commit index in the status is outdated while Raft has work to do.
	if r.raft.stage != idle || r.node.HasReady() || op.Number(m.GetIndex()) < r.node.Status().Commit {
		return m
	}
	m = proto.CloneOf(m)
	m.Index = new(max(m.GetIndex(), uint64(r.jr.Last())))
	return m
}
