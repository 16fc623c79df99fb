package replica

import (
	"errors"
	"slices"

	"purgelab/impl/consensus"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/replica/internal/discard"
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
	cfg      *Config
	ops      *opLog
	eng      engine.Engine
	bounded  engine.BoundedReader // nil if the engine does not implement it
	discards *discard.Engine
	purger   *design.Purger
	erases   bool // see design.Traits
	answers  *answers
	log      *logger
	trace    *tracer

	base, round uint64      // a round's context is base+round; base is unique to this run
	fresh       []*read     // waiting for the next round
	rounds      []readRound // requested and not yet confirmed
	active      []*read     // confirmed
}

type readRound struct {
	ctx   uint64
	reads []*read
	age   int // ticks since it was requested
}

// readRetryTicks is the number of ticks after which an unanswered ReadIndex request counts as lost.
const readRetryTicks = 10

// begin makes a read wait for the next round.
func (q *reads) begin(rd *read) { q.fresh = append(q.fresh, rd) }

// wake retries the reads that wait for the store.
func (q *reads) wake() {
	for _, rd := range q.active {
		rd.pending = false
	}
}

func (q *reads) add(rd *read) { q.active = append(q.active, rd) }

// beginRound sends one ReadIndex request for all reads that arrived since the previous one.
func (q *reads) beginRound(node *consensus.Node) {
	if len(q.fresh) == 0 || q.defectSkipReadIndex() {
		return
	}
	q.round++
	ctx := q.base + q.round
	q.rounds = append(q.rounds, readRound{ctx: ctx, reads: q.fresh})
	q.fresh = nil
	_ = node.ReadIndex(ctx) // only a follower refuses, and stepDown has left it no reads
}

// roundDone handles the answer to the ReadIndex request ctx. The reads that waited for it may
// proceed once the op at index is applied.
func (q *reads) roundDone(ctx uint64, index op.Number) {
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

// tick handles ReadIndex requests that have timed out. It queues their reads again, so that
// the next ReadIndex request covers them.
func (q *reads) tick() {
	for i := 0; i < len(q.rounds); i++ {
		round := &q.rounds[i]
		round.age++
		if round.age >= readRetryTicks {
			q.fresh = append(q.fresh, round.reads...)
			q.rounds = slices.Delete(q.rounds, i, i+1)
			i--
		}
	}
}

// stepDown refuses the pending reads when the replica stops leading. Reads have no effect, so
// clients can safely retry. A poll whose auto-commit was already applied continues.
func (q *reads) stepDown() {
	for _, rd := range q.fresh {
		q.answers.refuse(rd.token, op.NotLeader)
	}
	for _, round := range q.rounds {
		for _, rd := range round.reads {
			q.answers.refuse(rd.token, op.NotLeader)
		}
	}
	kept := q.active[:0]
	for _, rd := range q.active {
		if rd.fixed() {
			kept = append(kept, rd)
		} else {
			q.answers.refuse(rd.token, op.NotLeader)
		}
	}
	clear(q.active[len(kept):])
	q.fresh, q.rounds, q.active = nil, nil, kept
}

// canAdvance reports whether a read waits for nothing: not for an op to be applied, for the store, or
// for a removal whose messages are gone already.
func (q *reads) canAdvance(rd *read) bool {
	removing := q.erases && q.purger.Started() || rd.unlinked && q.purger.Exclusive() || q.discards.Record() != nil
	return rd.index <= q.ops.applied && !rd.pending && !removing
}

// hasWork reports whether any client read in progress can advance to its next phase.
func (q *reads) hasWork() bool {
	return slices.ContainsFunc(q.active, q.canAdvance) || len(q.fresh) > 0
}

// step advances each client read by one phase, unless it has to wait.
func (q *reads) step() error {
	kept := q.active[:0]
	for i, rd := range q.active {
		done := false
		if q.canAdvance(rd) {
			var err error
			if done, err = q.advance(rd); errors.Is(err, engine.ErrPending) {
				rd.pending = true
			} else if errors.Is(err, vfs.ErrNotExist) && q.purger.Exclusive() {
				rd.unlinked = true // it is planned again in the new generation
			} else if err != nil {
				if !datadir.Retryable(err) {
					q.active = append(kept, q.active[i:]...)
					return err
				}
				q.fail(rd, err)
				done = true
			}
		}
		if !done {
			kept = append(kept, rd)
		}
	}
	clear(q.active[len(kept):]) // frees the records of finished reads
	q.active = kept
	return nil
}

func (q *reads) advance(rd *read) (done bool, err error) {
	switch {
	case rd.phase == planning:
		return q.plan(rd)
	case q.lostRange(rd):
		return q.replan(rd), nil
	case rd.phase == reading:
		if rd.reply.Records, err = q.readRecords(rd); err != nil {
			return false, err
		}
		rd.phase, rd.reply.Count = completing, uint32(len(rd.reply.Records))
		return false, nil
	}
	q.served(rd, rd.reply)
	return true, nil
}

// readRecords reads the offset range that a poll has chosen, or only its beginning if the poll
// limits the size of the reply.
func (q *reads) readRecords(rd *read) ([]op.Record, error) {
	from, count := rd.reply.Position.Offset, int(rd.reply.Count)
	if rd.req.MaxBytes == 0 || rd.fixed() || q.bounded == nil {
		return q.eng.Read(from, count)
	}
	return q.bounded.ReadBytes(from, count, int(rd.req.MaxBytes))
}

// plan chooses the offset range of a poll. If the read needs no records or must be refused,
// plan answers it instead.
func (q *reads) plan(rd *read) (done bool, err error) {
	f := q.eng.Facts()
	rd.planned = q.ops.applied
	if rd.stale {
		q.answers.reply(rd.token, rules.Refusal(f, op.StaleIncarnation), 0)
		return true, nil
	}
	if rd.req.Kind != op.Poll {
		reply, err := rules.LookUp(q.eng, rd.req)
		if err != nil {
			return false, err
		}
		q.defectEndFromRecords(rd.req, &reply)
		q.served(rd, reply)
		return true, nil
	}
	from, count, refusal, err := rules.PlanPoll(q.eng, rd.req)
	if err != nil {
		return false, err
	}
	if refusal != nil && !q.defectMoveRead(rd.req, refusal, &from, &count) {
		q.served(rd, *refusal)
		return true, nil
	}
	rd.phase, rd.generation, rd.reply = reading, f.Generation, op.Reply{Position: rules.Position(f, from), Count: count}
	if count == 0 {
		q.served(rd, rd.reply)
	}
	return count == 0, nil
}

// lostRange reports whether a purge or a deletion has removed the offset range that a poll chose.
func (q *reads) lostRange(rd *read) bool {
	f := q.eng.Facts()
	return rd.generation != f.Generation || rd.reply.Position.Generation != f.Generation || rd.reply.Position.Offset < f.Start
}

// replan restarts a read whose messages were deleted while it was in progress, so that it chooses a
// new offset range. An auto-commit poll that has already committed its offset cannot choose again,
// and gets the error Gone.
func (q *reads) replan(rd *read) (done bool) {
	rd.reply.Records = nil
	if !rd.fixed() {
		rd.phase = planning
		return false
	}
	rd.reply.Code = op.Gone
	q.served(rd, rd.reply)
	return true
}

// fail ends a read after a disk error. An auto-commit poll has already moved its bookmark, so
// its client gets no answer rather than an error. The client then retries with the same sequence
// number, and gets the same offset range.
func (q *reads) fail(rd *read, err error) {
	q.log.warnRetry("failed to read messages", err)
	switch {
	case rd.fixed():
	case errors.Is(err, engine.ErrUnavailable):
		q.answers.refuse(rd.token, op.StorageError)
	default:
		q.answers.refuse(rd.token, op.Transient)
	}
}

// served answers a client's read, and emits a trace event with the reply.
func (q *reads) served(rd *read, reply op.Reply) {
	q.answers.sendOnceStored(unsentAnswer{Answer: Answer{Token: rd.token, Reply: reply, Op: rd.op}, needs: rd.planned, read: !rd.fixed()})
	q.trace.answer(rd.req, &reply)
}

// Look starts a read at once, without confirming leadership or waiting for committed ops to be
// applied. It is for test drivers that replay steps generated from the TLA+ specification.
func (r *Replica) Look(q Request) {
	m := r.member()
	m.reads.add(&read{token: q.Token, req: q.Op, phase: planning, index: m.ops.applied})
}
