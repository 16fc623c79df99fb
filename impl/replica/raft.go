package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// raftState is the replica's raft node, and what the replica tracks about it and about the current batch of raft work.
type raftState struct {
	*consensus.Node        // a skip replaces it
	id              uint64 // of this member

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

func (s *raftState) hasWork() bool { return s.stage == written || s.stage == idle && s.HasReady() }

// settled reports whether the journal has everything that Raft has accepted, and no fsync is running.
func (s *raftState) settled() bool { return s.stage == idle && !s.HasReady() }

func (m *member) receiveRaft(from *Message) {
	msg := from.Raft
	if !m.followers.noteResponse(msg) {
		return
	}
	taken := msg
	switch msg.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		if m.states().limitsOn(vote).has(no) {
			return
		}
	case raftpb.MsgApp:
		m.raft.announced = max(m.raft.announced, op.Number(msg.GetCommit()))
		taken = m.disk.takeEntries(msg, m.states)
		if taken == nil {
			return
		}
	case raftpb.MsgSnap:
		m.raft.announced = max(m.raft.announced, op.Number(msg.GetSnapshot().GetMetadata().GetIndex()))
	case raftpb.MsgHeartbeat:
		m.disk.noteHeartbeat(msg)
	}
	// A message that raft rejects, from an unknown sender for example, is not an error of
	// this replica.
	if err := m.raft.Step(taken); err != nil {
		m.cfg.Logger.Debug("rejected a raft message", "from", from.From, "error", err)
	}
	if o, ok := m.raft.Offered(); ok {
		m.download.request(o.From, true)
		m.disk.noteSkipRequest(o, msg.GetSnapshot().GetData())
	}
}

func (m *member) sendRaft(ms []*raftpb.Message) {
	for _, msg := range ms {
		m.disk.mark(msg)
		if !m.followers.withhold(msg, m.upkeep.releasedUpTo) {
			m.out.sendRaft(msg)
		}
	}
}

// consensusStage performs the next of the two stages of a batch of raft work (a Ready). The first
// stage writes the batch to the journal and sends the messages that need no fsync. The second
// fsyncs the journal and sends the votes and acknowledgements. One fsync covers the whole batch
// (group commit).
func (m *member) consensusStage() error {
	if m.raft.stage == idle {
		return m.writeBatch()
	}
	if m.raft.batch.MustSync {
		if err := m.ops.jr.Sync(); err != nil {
			return err
		}
		m.out.Synced = true
	}
	return m.endBatch()
}

func (m *member) writeBatch() error {
	if err := m.upkeep.closeJournalFile(); err != nil { // a busy replica is never between batches at a tick
		return err
	}
	b, ok := m.raft.Ready()
	if !ok {
		return nil
	}
	if err := m.disk.checkRoomToJournal(b.Entries); err != nil {
		return err
	}
	m.raft.batch = b
	m.applier.queueCommitted(&m.ops, b.Committed)
	if b.State != nil || len(b.Entries) > 0 {
		if err := m.ops.jr.Append(b.State, b.Entries); err != nil {
			return err
		}
		if err := m.ops.jr.Append(b.After, nil); err != nil {
			return err
		}
	}
	if m.design.TracesPending && len(b.Entries) > 0 {
		m.trace.emit(observe.Event{Action: observe.Journal, Op: b.Entries[0].Op, Last: m.ops.jr.Last()})
	}
	m.disk.noteJournaled()
	m.followers.noteJournaled()
	m.sendRaft(b.Early)
	switch {
	case !b.MustSync:
		return m.endBatch()
	case m.cfg.SyncBeside:
		m.raft.stage, m.out.Sync = syncing, m.ops.jr.BeginSync()
		m.commitEarlier()
	default:
		m.raft.stage = written
	}
	return nil
}

// commitEarlier lets the replica apply some newly committed entries while the current raft batch is
// still being fsynced: those that an earlier batch already wrote to the journal. It stops at a
// membership change, which takes effect only after the fsync.
func (m *member) commitEarlier() {
	b := &m.raft.batch
	for i := range b.Committed {
		e := &b.Committed[i]
		if e.Type == raftlog.ConfChange || len(b.Entries) > 0 && e.Op >= b.Entries[0].Op {
			return
		}
		m.ops.committed = m.ops.opOf(e.Op)
	}
}

// synced takes the result of the journal fsync that the replica asked its caller to run. It then
// finishes processing the batch of Raft updates that was waiting for that fsync.
func (m *member) synced(err error) error {
	if m.raft.stage != syncing {
		panic("replica: received Input.Sync, but no fsync was requested")
	}
	if err := m.ops.jr.EndSync(err); err != nil {
		return err
	}
	m.sched.localTurn = false // the disk is idle, so the next batch goes first
	return m.endBatch()
}

// endBatch sends the raft messages that waited for the fsync, and releases the committed entries
// for applying.
func (m *member) endBatch() error {
	b := m.raft.batch
	m.raft.stage, m.raft.batch = idle, consensus.Batch{}
	if b.State != nil {
		m.raft.durableTerm = b.State.Term
	}
	m.trace.journalSync(&m.ops)
	m.sendRaft(b.Late)
	if n := len(b.Committed); n > 0 {
		m.ops.committed = m.ops.opOf(b.Committed[n-1].Op)
	}
	for _, rd := range b.Reads {
		m.reads.roundDone(rd.Ctx, m.ops.opOf(rd.Index))
	}
	joined, err := m.group.change(m.raft.Advance(), &m.ops.lineage)
	if joined {
		m.store.sweep()
	}
	return err
}

// followRole reacts to a change of term or role. A former leader drops its pending
// proposals without an answer, because their outcome is unknown.
func (m *member) followRole() {
	st := m.raft.Status()
	leading := st.Role == consensus.Leader
	// Peers can elect a candidate before it has fsynced its term. Until then it sends nothing as leader,
	// and a power loss lets it win the same term again, so the trace must not show the election yet.
	if leading && st.Term == m.raft.durableTerm && st.Term != m.raft.tracedTerm {
		m.raft.tracedTerm = st.Term
		m.trace.emit(observe.Event{Action: observe.BecomeLeader, Term: st.Term})
	}
	if st.Term == m.raft.term && leading == m.raft.leading {
		return
	}
	if leading {
		m.purger.BecomeLeader()
		m.followers.becomeLeader()
		m.disk.becomeLeader()
	}
	if m.raft.leading {
		m.proposer.forget()
		m.disk.stepDown()
		m.purger.StepDown()
		m.reads.stepDown()
		m.refuseHeld()
		m.offers.withdraw()
	}
	m.raft.term, m.raft.leading, m.group.changeTicks = st.Term, leading, 0
}

// readyToLead reports whether this leader has applied an entry of its own term. Only
// then does it know everything that was committed before.
func (m *member) readyToLead() bool {
	own := m.raft.Status().OwnTermEntry
	return m.raft.leading && own > 0 && m.ops.applied >= m.ops.opOf(own)
}

// DropProposals injects a fault for the simulator: from now on, every Raft proposal of this replica
// fails, and the callback dropped is called for each. Passing nil ends the fault.
func (r *Replica) DropProposals(dropped func()) {
	if m := r.member(); m != nil {
		m.raft.DropProposals(dropped)
	}
}
