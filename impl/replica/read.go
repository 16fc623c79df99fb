package replica

import (
	"errors"
	"slices"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/rules"
	"purgelab/impl/storage/engine"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// phase is the progress of a client's read. A read first waits until the leader has confirmed its
// leadership (raft's ReadIndex) and has applied every op that was committed when the read arrived.
// It then chooses its offset range, reads the records and answers, in three separate steps, so a
// purge or a deletion can fall between any two. If that removes the chosen range, the read chooses
// again. An auto-commit poll has already committed its range, so it fails with the code Gone
// instead.
type phase uint8

const (
	waiting phase = iota
	planning
	reading
	completing
)

type read struct {
	token      uint64
	req        *op.Request
	phase      phase
	index      op.Number     // the op that must be applied first
	generation op.Generation // in which the range was planned
	reply      op.Reply
	op         op.Number // of an auto-commit poll; 0 for other reads
	planned    op.Number // last applied op when the read was planned
	pending    bool      // the read waits for the store
	unlinked   bool      // the purge in progress has removed a file that the read needs
	stale      bool      // the request targets an earlier incarnation and is only refused
}

// fixed reports whether the read's offset range can no longer change, as for an auto-commit poll
// whose op was applied.
func (rd *read) fixed() bool { return rd.op != 0 }

// reads holds the reads in progress. One round of ReadIndex serves all that arrived since
// the previous round.
type reads struct {
	base, round uint64      // a round's context is base+round; base is unique to this run
	fresh       []*read     // waiting for the next round
	rounds      []readRound // requested and not yet confirmed
	active      []*read     // confirmed

	bounded engine.BoundedReader // nil if the engine does not implement it
}

type readRound struct {
	ctx   uint64
	reads []*read
	age   int // ticks since it was requested
}

// readRetryTicks is the number of ticks after which an unanswered ReadIndex request counts as lost.
const readRetryTicks = 10

func (q *reads) add(rd *read) { q.active = append(q.active, rd) }

// Look starts a read at once, without confirming leadership or waiting for committed ops to be
// applied. It is for test drivers that replay steps generated from the TLA+ specification.
func (r *Replica) Look(q Request) {
	r.reads.add(&read{token: q.Token, req: q.Op, phase: planning, index: r.applied})
}

// beginReadRound sends one ReadIndex request for all reads that arrived since the previous one.
func (r *Replica) beginReadRound() {
	q := &r.reads
	if len(q.fresh) == 0 || r.defectSkipReadIndex() {
		return
	}
	q.round++
	ctx := q.base + q.round
	q.rounds = append(q.rounds, readRound{ctx: ctx, reads: q.fresh})
	q.fresh = nil
	_ = r.node.ReadIndex(ctx) // only a follower refuses, and failReads has left it no reads
}

// readRoundDone handles the answer to the ReadIndex request ctx. The reads that waited for it may
// proceed once the op at index is applied.
func (r *Replica) readRoundDone(ctx uint64, index op.Number) {
	q := &r.reads
	for i, round := range q.rounds {
		if round.ctx != ctx {
			continue
		}
		for _, rd := range round.reads {
			rd.index, rd.phase = index, planning
			q.add(rd)
		}
		q.rounds = slices.Delete(q.rounds, i, i+1)
		return
	}
}

// retryReads handles ReadIndex requests that have timed out. It queues their reads again, so that
// the next ReadIndex request covers them.
func (r *Replica) retryReads() {
	q := &r.reads
	for i := 0; i < len(q.rounds); i++ {
		round := &q.rounds[i]
		if round.age++; round.age >= readRetryTicks {
			q.fresh = append(q.fresh, round.reads...)
			q.rounds = slices.Delete(q.rounds, i, i+1)
			i--
		}
	}
}

// failReads refuses the pending reads when the replica stops leading. Reads have no effect, so
// clients can safely retry. A poll whose auto-commit was already applied continues.
func (r *Replica) failReads() {
	q := &r.reads
	for _, rd := range q.fresh {
		r.refuse(rd.token, op.NotLeader)
	}
	for _, round := range q.rounds {
		for _, rd := range round.reads {
			r.refuse(rd.token, op.NotLeader)
		}
	}
	kept := q.active[:0]
	for _, rd := range q.active {
		if rd.fixed() {
			kept = append(kept, rd)
		} else {
			r.refuse(rd.token, op.NotLeader)
		}
	}
	q.fresh, q.rounds, q.active = nil, nil, kept
}

// canAdvance reports whether a read waits for nothing: not for an op to be applied, for the store, or
// for a removal whose messages are gone already.
func (r *Replica) canAdvance(rd *read) bool {
	removing := r.erasing() || rd.unlinked && r.purger.Exclusive() || r.discards.Record() != nil
	return rd.index <= r.applied && !rd.pending && !removing
}

func (r *Replica) erasing() bool { return r.design.Erases && r.purger.Started() }

// hasReadWork reports whether any client read in progress can advance to its next phase.
func (r *Replica) hasReadWork() bool {
	return slices.ContainsFunc(r.reads.active, r.canAdvance) || len(r.reads.fresh) > 0
}

// readStep advances each client read by one phase, unless it has to wait.
func (r *Replica) readStep() error {
	kept := r.reads.active[:0]
	for i, rd := range r.reads.active {
		done := false
		if r.canAdvance(rd) {
			var err error
			if done, err = r.advanceRead(rd); errors.Is(err, engine.ErrPending) {
				rd.pending = true
			} else if errors.Is(err, vfs.ErrNotExist) && r.purger.Exclusive() {
				rd.unlinked = true // it is planned again in the new generation
			} else if err != nil {
				if !datadir.Retryable(err) {
					r.reads.active = append(kept, r.reads.active[i:]...)
					return err
				}
				r.readFailed(rd, err)
				done = true
			}
		}
		if !done {
			kept = append(kept, rd)
		}
	}
	r.reads.active = kept
	return nil
}

func (r *Replica) advanceRead(rd *read) (done bool, err error) {
	switch {
	case rd.phase == planning:
		return r.planRead(rd)
	case r.lostRange(rd):
		return r.replan(rd), nil
	case rd.phase == reading:
		if rd.reply.Records, err = r.readRecords(rd); err != nil {
			return false, err
		}
		rd.phase, rd.reply.Count = completing, uint32(len(rd.reply.Records))
		return false, nil
	}
	r.served(rd, rd.reply)
	return true, nil
}

// readRecords reads the offset range that a poll has chosen, or only its beginning if the poll
// limits the size of the reply.
func (r *Replica) readRecords(rd *read) ([]op.Record, error) {
	from, count := rd.reply.Position.Offset, int(rd.reply.Count)
	if rd.req.MaxBytes == 0 || rd.fixed() || r.reads.bounded == nil {
		return r.eng.Read(from, count)
	}
	return r.reads.bounded.ReadBytes(from, count, int(rd.req.MaxBytes))
}

// planRead chooses the offset range of a poll. If the read needs no records or must be refused,
// planRead answers it instead.
func (r *Replica) planRead(rd *read) (done bool, err error) {
	f := r.eng.Facts()
	rd.planned = r.applied
	if rd.stale {
		r.answer(rd.token, rules.Refusal(f, op.StaleIncarnation), 0)
		return true, nil
	}
	if rd.req.Kind != op.Poll {
		reply, err := rules.LookUp(r.eng, rd.req)
		if err != nil {
			return false, err
		}
		r.defectEndFromRecords(rd.req, &reply)
		r.served(rd, reply)
		return true, nil
	}
	from, count, refusal, err := rules.PlanPoll(r.eng, rd.req)
	if err != nil {
		return false, err
	}
	if refusal != nil && !r.defectMoveRead(rd.req, refusal, &from, &count) {
		r.served(rd, *refusal)
		return true, nil
	}
	rd.phase, rd.generation, rd.reply = reading, f.Generation, op.Reply{Position: rules.Position(f, from), Count: count}
	if count == 0 {
		r.served(rd, rd.reply)
	}
	return count == 0, nil
}

// lostRange reports whether a purge or a deletion has removed the offset range that a poll chose.
func (r *Replica) lostRange(rd *read) bool {
	f := r.eng.Facts()
	return rd.generation != f.Generation || rd.reply.Position.Generation != f.Generation || rd.reply.Position.Offset < f.Start
}

// replan restarts a read whose messages were deleted while it was in progress, so that it chooses a
// new offset range. An auto-commit poll that has already committed its offset cannot choose again,
// and gets the error Gone.
func (r *Replica) replan(rd *read) (done bool) {
	rd.reply.Records = nil
	if !rd.fixed() {
		rd.phase = planning
		return false
	}
	rd.reply.Code = op.Gone
	r.served(rd, rd.reply)
	return true
}

// readFailed ends a read after a disk error. An auto-commit poll has already moved its bookmark, so
// its client gets no answer rather than an error. The client then retries with the same sequence
// number, and gets the same offset range.
func (r *Replica) readFailed(rd *read, err error) {
	r.warnRetry("failed to read messages", err)
	switch {
	case rd.fixed():
	case errors.Is(err, engine.ErrUnavailable):
		r.refuse(rd.token, op.StorageError)
	default:
		r.refuse(rd.token, op.Transient)
	}
}

// served answers a client's read, and emits a trace event with the reply.
func (r *Replica) served(rd *read, reply op.Reply) {
	r.answerOnceStored(unsentAnswer{Answer: Answer{Token: rd.token, Reply: reply, Op: rd.op}, needs: rd.planned, read: !rd.fixed()})
	r.traceAnswer(rd.req, &reply)
}
