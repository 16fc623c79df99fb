package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// raftState is what the replica tracks about its raft node and the current batch of raft work.
type raftState struct {
	// At most one batch is between Ready and Advance.
	batch consensus.Batch
	stage stage
	// The term and the role as of the end of the previous step.
	term    uint64
	leading bool
	// durableTerm is the term of the last finished batch that wrote one, and tracedTerm that of the last
	// BecomeLeader event.
	durableTerm, tracedTerm uint64
	// announced is the highest commit index that a leader has sent with entries or with a snapshot.
	announced op.Number
}

// stage says how far the replica has come in writing and fsyncing the current batch of raft work.
type stage uint8

const (
	idle    stage = iota // there is no batch
	written              // it is in the journal, not yet fsynced
	syncing              // the caller is running Output.Sync
)

func (r *Replica) receiveRaft(m *Message) {
	if !r.noteSpace(m.Raft) {
		return
	}
	taken := m.Raft
	switch m.Raft.GetType() {
	case raftpb.MsgApp:
		r.raft.announced = max(r.raft.announced, op.Number(m.Raft.GetCommit()))
		taken = r.takeEntries(m.Raft)
		if taken == nil {
			return
		}
	case raftpb.MsgSnap:
		r.raft.announced = max(r.raft.announced, op.Number(m.Raft.GetSnapshot().GetMetadata().GetIndex()))
	case raftpb.MsgHeartbeat:
		r.skipping.learn(entryID{m.Raft.GetIndex(), m.Raft.GetLogTerm()})
		// The leader may withhold appends that a snapshot has brought meanwhile, and then gets no other acknowledgement.
		if r.space.reportsFull() {
			r.node.AcknowledgeCommitted(m.Raft)
		}
	}
	// A message that raft rejects, from an unknown sender for example, is not an error of
	// this replica.
	if err := r.node.Step(taken); err != nil {
		r.log.Debug("rejected a raft message", "from", m.From, "error", err)
	}
	if o, ok := r.node.Offered(); ok {
		r.offered(o.From)
		r.noteSkipRequest(o, m.Raft.GetSnapshot().GetData())
	}
}

func (r *Replica) sendRaft(ms []*raftpb.Message) {
	for _, m := range ms {
		switch {
		case m.GetType() == raftpb.MsgHeartbeat:
			r.skipping.addSafe(m)
		case isResponse(m) && r.stranded():
			m.Vote = new(uint64(strandedMark))
		case isResponse(m) && r.space.reportsFull():
			m.Vote = new(uint64(diskFullMark))
		}
		if !r.withholds(m) {
			r.send(memberid.Machine(m.GetTo()), Message{Raft: m})
		}
	}
}

func (r *Replica) hasConsensusWork() bool {
	return r.raft.stage == written || r.raft.stage == idle && r.node.HasReady()
}

// consensusStage performs the next of the two stages of a batch of raft work (a Ready). The first
// stage writes the batch to the journal and sends the messages that need no fsync. The second
// fsyncs the journal and sends the votes and acknowledgements. One fsync covers the whole batch
// (group commit).
func (r *Replica) consensusStage() error {
	if r.raft.stage == idle {
		return r.writeBatch()
	}
	if r.raft.batch.MustSync {
		if err := r.jr.Sync(); err != nil {
			return err
		}
		r.out.Synced = true
	}
	return r.endBatch()
}

func (r *Replica) writeBatch() error {
	b, ok := r.node.Ready()
	if !ok {
		return nil
	}
	if err := r.checkRoomToJournal(b.Entries); err != nil {
		return err
	}
	r.raft.batch = b
	r.queueCommitted(b.Committed)
	if b.State != nil || len(b.Entries) > 0 {
		if err := r.jr.Append(b.State, b.Entries); err != nil {
			return err
		}
		if err := r.jr.Append(b.After, nil); err != nil {
			return err
		}
		r.traceJournal(b.Entries)
	}
	r.noteJournaled()
	r.sendRaft(b.Early)
	switch {
	case !b.MustSync:
		return r.endBatch()
	case r.cfg.SyncBeside:
		r.raft.stage, r.out.Sync = syncing, r.jr.BeginSync()
		r.commitEarlier()
	default:
		r.raft.stage = written
	}
	return nil
}

// commitEarlier lets the replica apply some newly committed entries while the current raft batch is
// still being fsynced: those that an earlier batch already wrote to the journal. It stops at a
// membership change, which takes effect only after the fsync.
func (r *Replica) commitEarlier() {
	b := &r.raft.batch
	for i := range b.Committed {
		e := &b.Committed[i]
		if e.Type == raftlog.ConfChange || len(b.Entries) > 0 && e.Op >= b.Entries[0].Op {
			return
		}
		r.committed = r.lineage.opOf(e.Op)
	}
}

// synced takes the result of the journal fsync that the replica asked its caller to run. It then
// finishes processing the batch of Raft updates that was waiting for that fsync.
func (r *Replica) synced(err error) error {
	if r.raft.stage != syncing {
		panic("replica: received Input.Sync, but no fsync was requested")
	}
	if err := r.jr.EndSync(err); err != nil {
		return err
	}
	r.sched.localTurn = false // the disk is idle, so the next batch goes first
	return r.endBatch()
}

// endBatch sends the raft messages that waited for the fsync, and releases the committed entries
// for applying.
func (r *Replica) endBatch() error {
	b := r.raft.batch
	r.raft.stage, r.raft.batch = idle, consensus.Batch{}
	if b.State != nil {
		r.raft.durableTerm = b.State.Term
	}
	r.sendRaft(b.Late)
	if n := len(b.Committed); n > 0 {
		r.committed = r.lineage.opOf(b.Committed[n-1].Op)
	}
	for _, rd := range b.Reads {
		r.readRoundDone(rd.Ctx, r.lineage.opOf(rd.Index))
	}
	return r.membershipChanged(r.node.Advance())
}

// followRole reacts to a change of term or role. A former leader drops its pending
// proposals without an answer, because their outcome is unknown.
func (r *Replica) followRole() {
	st := r.node.Status()
	leading := st.Role == consensus.Leader
	// Peers can elect a candidate before it has fsynced its term. Until then it sends nothing as leader,
	// and a power loss lets it win the same term again, so the trace must not show the election yet.
	if leading && st.Term == r.raft.durableTerm && st.Term != r.raft.tracedTerm {
		r.raft.tracedTerm = st.Term
		r.emit(observe.Event{Action: observe.BecomeLeader, Term: st.Term})
	}
	if st.Term == r.raft.term && leading == r.raft.leading {
		return
	}
	if leading {
		r.purger.BecomeLeader()
		r.space.lastAppend, r.space.refused, r.space.shortage = r.jr.Last(), 0, shortage{}
	}
	if r.raft.leading {
		r.proposer.forget()
		r.space.refused = 0
		r.purger.StepDown()
		r.failReads()
		r.refuseHeld()
		r.withdrawOffers()
	}
	r.raft.term, r.raft.leading, r.group.changeTicks = st.Term, leading, 0
}

// readyToLead reports whether this leader has applied an entry of its own term. Only
// then does it know everything that was committed before.
func (r *Replica) readyToLead() bool {
	own := r.node.Status().OwnTermEntry
	return r.raft.leading && own > 0 && r.applied >= r.lineage.opOf(own)
}

// DropProposals injects a fault for the simulator: from now on, every Raft proposal of this replica
// fails, and the callback dropped is called for each. Passing nil ends the fault.
func (r *Replica) DropProposals(dropped func()) {
	if r.node != nil {
		r.node.DropProposals(dropped)
	}
}
