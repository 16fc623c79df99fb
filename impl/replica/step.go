package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/model/op"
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
type Intent struct {
	Generation op.Generation
	// Previous is the preceding intent of this partition; 0 if there is none or it is not known.
	Previous op.Generation
	// Expected, if not nil, is the end position that the partition must have.
	Expected *op.Position
}

// Step processes one input. After an error the replica must be opened again; everything
// that it acknowledged is on its disk.
func (r *Replica) Step(in Input) (out Output, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = Output{}, r.cfg.fatal(consensus.Recovered(r.node, v))
		}
	}()
	r.now, r.dir.Calls.Millis = in.Now, in.Now
	r.out = Output{Messages: r.out.Messages[:0], Answers: r.out.Answers[:0]}
	if err := r.dispatch(&in); err != nil {
		r.flagCorruption(err)
		return Output{}, r.cfg.fatal(err)
	}
	if r.running() {
		r.followRole()
		r.release()
		r.purger.Reconcile(purgeHost{r})
	}
	if r.cfg.Engine != nil {
		r.out.Calls = r.takeCalls()
	}
	r.out.Work = r.hasWork()
	return r.out, nil
}

// running reports whether the replica is in its normal mode: its incarnation has not ended, and it
// is not copying the log inherited from the previous one.
func (r *Replica) running() bool { return r.sealed == nil && r.copy == nil }

func (r *Replica) dispatch(in *Input) error {
	if in.Tick && r.cfg.Engine != nil {
		r.tickStore()
	}
	switch {
	case r.sealed != nil:
	case in.Call != nil:
		return r.callFinished(in.Call)
	case in.Seal && r.raft.stage == syncing:
		r.ending = true // the result of the fsync decides what the log holds
	case in.Seal:
		return r.seal()
	case r.copy != nil:
		return r.stepCopy(in)
	case in.Tick:
		return r.tick()
	case in.Elect:
		r.node.Elect()
	case in.Message != nil:
		return r.receive(in.Message)
	case in.Request != nil:
		r.request(*in.Request)
	case in.Intents != nil:
		r.learnIntents(in.Intents)
	case in.Work && in.Job != NextJob:
		return r.do(in.Job)
	case in.Work:
		return r.work()
	case in.Sync != nil:
		if err := r.synced(in.Sync.Err); err != nil || !r.ending {
			return err
		}
		return r.seal()
	}
	return nil
}

func (r *Replica) receive(m *Message) error {
	switch {
	case m.Incarnation != r.cfg.Incarnation:
		r.otherIncarnation(m)
	case m.Transfer != nil:
		return r.receiveTransfer(m)
	case m.Base != nil:
		if m.Base.Segments == nil {
			return r.sendBasePart(m.From, m.Base.From)
		}
	case m.Join != 0:
		return r.receiveJoin(m.Join)
	default:
		r.receiveRaft(m)
	}
	return nil
}

func (r *Replica) tick() error {
	r.tickSkipping()
	r.tickScheduler()
	r.node.Tick()
	r.retryReads()
	r.tickMembership()
	r.defectCompactPastCheckpoint()
	r.tickRemoval()
	r.tickSpace()
	r.tickStranded()
	r.tickFetch()
	r.tickOffers()
	r.resumeCompaction()
	if r.raft.stage != idle || r.cfg.NoIdleSync {
		return nil
	}
	return r.jr.Tick()
}

// send addresses m to a machine and adds it to the output.
func (r *Replica) send(to int, m Message) {
	m.From, m.To, m.Partition, m.Incarnation = r.cfg.ID, to, r.cfg.Partition, r.cfg.Incarnation
	r.out.Messages = append(r.out.Messages, m)
}

// answer sends a reply to the client request identified by token. When messages are kept in an
// external database instead of segment files, the reply may be delayed until the database has
// stored all applied ops. For a write, n is its op number; otherwise n is 0.
func (r *Replica) answer(token uint64, reply op.Reply, n op.Number) {
	r.answerOnceStored(unsentAnswer{Answer: Answer{Token: token, Reply: reply, Op: n}, needs: r.applied})
}

// refuse answers a request that had no effect.
func (r *Replica) refuse(token uint64, code op.Code) {
	r.sendAnswer(Answer{Token: token, Reply: op.Reply{Code: code}})
}

func (r *Replica) sendAnswer(a Answer) {
	a.Leader = memberid.Machine(r.node.Status().Leader)
	r.out.Answers = append(r.out.Answers, a)
}
