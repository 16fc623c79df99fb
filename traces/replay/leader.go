package replay

import (
	"reflect"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file plays the leader of a single replica. Each new leader has a new term, and may
// lack uncommitted ops.

// firstTerm is the Raft term of the first simulated leader. Term 1 belongs to the log entry that
// creates the partition.
const firstTerm = 2

// A proposal is an op of the leader's log, with its term.
type proposal struct {
	op.Request
	term uint64
}

// notDiverged stands in for the op number after which the replica's journal differs from the leader's
// log, when there is no such op. It is the largest int.
const notDiverged = int(^uint(0) >> 1)

// propose appends an op to the simulated leader's log.
func (d *driver) propose(r op.Request) { d.log = append(d.log, proposal{r, d.term}) }

// replaceLeader simulates the election of a new leader whose log ends at op n. The replica keeps its
// own ops above n until the new leader sends it different ones.
func (d *driver) replaceLeader(n int) {
	d.log, d.divergedAt = d.log[:n], min(d.divergedAt, n)
	d.term++
}

// commitAs records request r as committed op n in the log of the fake leader, which the test uses to
// feed a single real follower. If that log has a different, uncommitted op at n, commitAs simulates
// the election of a new leader that overwrites it.
func (d *driver) commitAs(n int, r op.Request) error {
	switch same := n <= len(d.log) && reflect.DeepEqual(d.log[n-1].Request, r); {
	case n <= d.committed && !same:
		return errCommitted
	case n > len(d.log):
		d.propose(r)
	case !same:
		d.replaceLeader(n - 1)
		d.propose(r)
	}
	d.committed = max(d.committed, n)
	return nil
}

// shared returns the last op on which the journal of the follower under test matches the leader's
// log. The leader is not a real replica: the test keeps its log in d.log.
func (d *driver) shared() int { return min(int(d.Replica.View().Last)-1, d.divergedAt) }

// commit informs the replica that op n is committed, and sends it the op if necessary.
func (d *driver) commit(n int) error {
	if err := d.runConsensus(); err != nil {
		return err
	}
	d.committed = max(d.committed, min(n, len(d.log)))
	if v := d.Replica.View(); d.shared() < n {
		return d.deliver(n, n)
	} else if int(v.Committed) >= n+1 {
		return nil
	}
	return d.fromLeader(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Commit: new(uint64(n + 1))})
}

// deliver sends the replica the ops up to n that it lacks, with the given commit index.
func (d *driver) deliver(n, committed int) error {
	from := d.shared()
	if from > len(d.log) {
		return errLeads
	}
	if n > from {
		if err := d.checkOp(n, 0); err != nil {
			return err
		}
	}
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), Index: new(uint64(from + 1)), LogTerm: new(d.termOf(op.Number(from + 1))), Commit: new(uint64(committed + 1))}
	for i := from; i < n; i++ {
		e := &d.log[i]
		m.Entries = append(m.Entries, &raftpb.Entry{Index: new(uint64(i + 2)), Term: new(e.term), Type: raftpb.EntryNormal.Enum(), Data: replica.Command(&e.Request, 1)})
	}
	if n > d.divergedAt {
		d.divergedAt = notDiverged
	}
	d.cut = 0
	return d.fromLeader(m)
}

// takeCut performs the TLA+ action Cut, a log truncation. It simulates the election of a new leader
// whose log ends at op a.N. That leader will overwrite the replica's later ops.
func takeCut(d *driver, a *localAct) error {
	n, last := a.N, int(d.Replica.View().Last)-1
	held := n < d.divergedAt && n < len(d.log) // the leader's log has the ops to be cut
	switch {
	case n >= last:
		return d.checkOp(n, -1)
	case held && n < d.committed:
		return errCommitted
	case held:
		d.replaceLeader(n)
	}
	d.cut = last - n
	return nil
}

// nextTerm increments the Raft term of the fake leader, as if it had been re-elected without losing
// any ops. It sends a heartbeat so that the follower under test learns the new term.
func (d *driver) nextTerm() error {
	d.term++
	return d.heartbeat()
}

func (d *driver) heartbeat() error {
	return d.fromLeader(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), Commit: new(uint64(0))})
}

// fromLeader delivers a Raft message to the replica, in the simulated leader's current term.
func (d *driver) fromLeader(m *raftpb.Message) error {
	m.Term = new(d.term)
	return d.deliverRaft(m)
}

// termOf returns the term of op n in the simulated leader's log. n is in the implementation's
// numbering.
func (d *driver) termOf(n op.Number) uint64 {
	if n <= 1 {
		return firstTerm - 1
	}
	return d.log[n-2].term
}
