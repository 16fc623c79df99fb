package replica

import (
	"purgelab/impl/consensus"
	"purgelab/impl/storage/engine"
)

// Input is one event for Replica.Step to process. It carries the time and exactly one of:
//   - a clock tick, a peer's message or a client request;
//   - purge requests that the metadata plane has committed (Intents);
//   - an order to stop because the incarnation has ended (Seal);
//   - an order to ask the leader for its leadership (Elect);
//   - an order to do one step of pending disk I/O (Work);
//   - the result of an fsync (Sync) or of a call to an external database (Call).
type Input struct {
	Now     int64 // milliseconds; never decreases
	Tick    bool
	Message *Message
	Request *Request
	Intents []Intent
	// Seal ends the incarnation on this replica.
	Seal bool
	Work bool
	Job  Job // the kind of Work; by default the replica chooses
	Sync *SyncResult
	// Call is one of Output.Calls that has run.
	Call *engine.Call
	// Elect makes one attempt to transfer the leadership to this replica.
	Elect bool
}

// Output is what the caller must do after Replica.Step. Its slices are valid until the next step.
type Output struct {
	Messages []Message
	Answers  []Answer
	// Work asks for another Step with Input.Work, after a delay that models the disk.
	// Synced is true if this step called fsync.
	Work, Synced bool
	// Sync, if not nil, fsyncs the journal. The caller runs it, possibly concurrently with
	// other steps, and passes the result as Input.Sync. Nothing that depends on the fsync
	// is sent before then. It is set only with Config.SyncBeside, and one at a time.
	Sync func() error
	// Calls is store I/O; there is none without Config.Engine. The caller runs each call with a
	// deadline, concurrently with other steps and calls, and then passes it as Input.Call.
	Calls []*engine.Call
}

// SyncResult is the result of the fsync that Output.Sync asked the caller to run.
type SyncResult struct{ Err error }

// Step processes one input. After an error the replica must be opened again; everything
// that it acknowledged is on its disk.
func (r *Replica) Step(in Input) (out Output, err error) {
	defer func() {
		if v := recover(); v != nil {
			var node *consensus.Node
			if m := r.member(); m != nil {
				node = m.raft.Node
			}
			out, err = Output{}, r.cfg.fatal(consensus.Recovered(node, v))
		}
	}()
	r.out.begin(in.Now)
	r.calls.Millis = in.Now
	if in.Tick && r.cfg.Engine != nil {
		r.calls.Tick()
	}
	next, err := r.dispatch(&in)
	if next != nil {
		r.enter(next)
	}
	m := r.member()
	if err != nil {
		if m != nil {
			m.flagCorruption(err)
		}
		return Output{}, r.cfg.fatal(err)
	}
	if m != nil {
		m.followRole()
		m.proposeHeld()
		m.purger.Reconcile(purgeHost{m})
	}
	if r.cfg.Engine != nil {
		r.calls.Linger = m != nil && m.storeMayLinger()
		r.out.Calls = r.calls.Take()
	}
	r.out.Work = r.mode.hasWork()
	return r.out.Output, nil
}

// dispatch passes an input to the replica's mode. A call through the interface would move every Input to the heap.
func (r *Replica) dispatch(in *Input) (next mode, err error) {
	switch m := r.mode.(type) {
	case *member:
		return m.step(in)
	case *baseCopy:
		return m.step(in)
	}
	return nil, nil // a sealed replica ignores every input
}

// step processes an input. It returns the mode that follows, or nil if this one continues.
func (m *member) step(in *Input) (next mode, err error) {
	switch {
	case in.Call != nil:
		return nil, m.callFinished(in.Call)
	case in.Seal && m.raft.stage == syncing:
		m.ending = true // the result of the fsync decides what the log holds
	case in.Seal:
		return m.seal()
	case in.Tick:
		return nil, m.tick()
	case in.Elect:
		m.raft.Elect()
	case in.Message != nil:
		return m.receive(in.Message)
	case in.Request != nil:
		m.request(*in.Request)
	case in.Intents != nil:
		m.purger.Learn(in.Intents...)
	case in.Work && in.Job != NextJob:
		return m.do(in.Job)
	case in.Work:
		return m.work()
	case in.Sync != nil:
		if err := m.synced(in.Sync.Err); err != nil || !m.ending {
			return nil, err
		}
		return m.seal()
	}
	return nil, nil
}

func (m *member) receive(msg *Message) (next mode, err error) {
	switch {
	case msg.Incarnation != m.cfg.Incarnation:
		m.cfg.Logger.Debug("dropped a message of another incarnation", "from", msg.From, "incarnation", msg.Incarnation)
		m.download.refuseForeign(msg.Transfer)
	case msg.Transfer != nil:
		return nil, m.receiveTransfer(msg)
	case msg.Base != nil:
		if msg.Base.Segments == nil {
			return nil, m.offers.sendBasePart(msg.From, msg.Base.From)
		}
	case msg.Join != 0:
		return m.receiveJoin(msg.Join)
	default:
		m.receiveRaft(msg)
	}
	return nil, nil
}

func (m *member) tick() error {
	if m.cfg.Engine != nil {
		m.wakePending()
	}
	m.sched.tick(&m.ops, m.store.status().Outage)
	m.followers.tick()
	m.raft.Abstain(m.abstains())
	m.raft.Tick()
	m.reads.tick()
	m.group.tick()
	m.defectCompactPastCheckpoint()
	m.upkeep.tick()
	m.disk.tick()
	if m.raft.leading && m.ops.needsSnapshot() {
		m.followers.handOver()
	}
	m.download.tick(m.raft.Status().Leader)
	m.offers.tick(m.upkeep.durable)
	m.upkeep.resumeCompaction(m.offers.compactable())
	if m.raft.stage != idle || m.cfg.NoIdleSync {
		return nil
	}
	if err := m.upkeep.closeJournalFile(); err != nil {
		return err
	}
	return m.ops.jr.Tick()
}
