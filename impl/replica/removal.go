package replica

import (
	"cmp"
	"slices"

	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// A purge or a deletion frees space in these steps:
//
//	apply ─ checkpoint ─┬─ remove segments, or batches in a store
//	                    └─ compact the journal ─ remove its files
//
// With Config.PromptRemoval the checkpoint follows within removalTicks, and the journal drops
// the ops whose messages are gone, however short it is and whatever Compaction.Keep says.

// removalTicks is the longest delay from a deletion of messages to the next checkpoint. The disk
// space can be freed only after that checkpoint.
const removalTicks = 10

// removal tracks the freeing of the disk space of deleted and purged messages.
type removal struct {
	delay int // ticks until a checkpoint is due for a deletion; 0 if none is

	// The journal drops the ops up to obsolete. None has a message that is still readable, unless the disk
	// was too full for a second copy.
	obsolete  op.Number
	unsampled op.Number // the last op before startup; only the next ones have marks
	marks     []endMark // above obsolete, about one per journal file
	unmarked  int       // bytes of ops applied since the last mark

	deletion op.Number // the last op that deleted messages
	released op.Number // the last deletion that compaction has caught up with

	status  engine.Removal    // of the local files; Bytes is as of the last tick
	backlog engine.Backlogger // nil if the engine does not implement it
}

// endMark records the partition's end offset as of one op. Once the start offset reaches that
// offset, the journal up to that op holds only deleted messages and can be dropped.
type endMark struct {
	op  op.Number
	end op.Offset
}

func (r *Replica) dropsObsolete() bool { return r.cfg.PromptRemoval && r.cfg.Compact.On() }

func (r *Replica) journalFileBytes() int { return cmp.Or(r.cfg.JournalBytes, journal.DefaultFileBytes) }

// noteApplied is called after each applied op, with the size of its log entry. About once per
// journal file, it saves a sample: the op number and the partition's end offset. When deletions
// later move the start offset up to a sample's offset, the journal up to that sample's op holds
// only deleted messages and can be dropped.
func (r *Replica) noteApplied(bytes int) {
	m := &r.removal
	r.upkeep.bytesSinceCheckpoint += int64(bytes)
	r.space.incoming.toSegments = max(0, r.space.incoming.toSegments-int64(bytes))
	if m.unmarked += bytes; !r.dropsObsolete() || m.unmarked < r.journalFileBytes() {
		return
	}
	first := r.lineage.opOf(r.jr.First())
	m.marks = slices.DeleteFunc(m.marks, func(x endMark) bool { return x.op < first })
	m.marks, m.unmarked = append(m.marks, endMark{r.applied, r.eng.Facts().End}), 0
}

// noteDeletion is called after a deletion of records or a purge. The next tick derives from it what is to
// be removed.
func (r *Replica) noteDeletion() {
	r.removal.deletion = r.applied
	if r.findObsolete(); r.keepsDeleted() {
		r.scheduleCompaction() // roll the journal at once, so that new messages go to another file
	}
}

// findObsolete updates r.removal.obsolete, the op up to which the journal holds no message that is
// still readable.
func (r *Replica) findObsolete() {
	if !r.dropsObsolete() {
		return
	}
	m, f := &r.removal, r.eng.Facts()
	if f.Start == f.End {
		m.obsolete, m.marks = r.applied, nil
	}
	for m.obsolete = max(m.obsolete, min(f.Boundary, r.applied)); len(m.marks) > 0 && m.marks[0].end <= f.Start; {
		m.obsolete, m.marks = max(m.obsolete, m.marks[0].op), m.marks[1:]
	}
}

// dropJournalUpTo frees the journal's copy of the messages up to the applied op n, although the segments may still
// need them. It reports whether that frees anything which was not to be freed already.
func (r *Replica) dropJournalUpTo(n op.Number) bool {
	m := &r.removal
	frees := r.dropsObsolete() && n > m.obsolete && r.lineage.indexOf(n) >= r.jr.First()
	if frees {
		m.obsolete = n
	}
	return frees
}

// rollDue reports whether to begin a new journal file so that the current one can be removed. It
// returns true if all messages in the journal are deleted, the file is large enough to be worth
// removing, and no batch is being written.
func (r *Replica) rollDue() bool {
	return r.dropsObsolete() && r.raft.stage == idle && r.lineage.indexOf(r.removal.obsolete) >= r.jr.Last() &&
		r.jr.First() <= r.jr.Last() && r.jr.LastFileBytes() > r.leastRemoval()
}

// keepsDeleted reports whether the partition is empty, while a journal still holds messages that are worth
// removing. Ops without messages, such as that of a new leader, may have followed the deletion.
func (r *Replica) keepsDeleted() bool {
	if !r.dropsObsolete() {
		return false
	}
	n, base := r.removal.deletion, r.lineage.base
	held := r.lineage.opOf(r.jr.First()) <= n && r.jr.Bytes() > r.leastRemoval() || base != nil && base.First() <= min(n, base.Last())
	return held && r.eng.Facts().Start == r.eng.Facts().End
}

// awaitsCheckpoint reports whether prompt removal, or that from a store, needs a checkpoint that has not begun.
func (r *Replica) awaitsCheckpoint() bool {
	m, u := &r.removal, &r.upkeep
	covered := u.durable
	if u.checkpoint != nil {
		covered = u.checkpointOp
	}
	return (r.cfg.PromptRemoval || r.store.remote != nil) && covered < max(m.deletion, m.obsolete)
}

// leastRemoval is the size of a journal file up to which it is not worth removing.
func (r *Replica) leastRemoval() int64 { return int64(r.journalFileBytes() / 64) }

func (r *Replica) tickRemoval() {
	m, u := &r.removal, &r.upkeep
	if r.keepsDeleted() {
		r.findObsolete()
	}
	if !r.awaitsCheckpoint() {
		m.delay = 0
	} else if m.delay == 0 {
		m.delay = removalTicks
	}
	if m.delay == 1 {
		u.opsSinceCheckpoint = max(u.opsSinceCheckpoint, r.cfg.CheckpointOps)
	}
	if m.delay > 0 || m.status.Bytes > 0 || u.reclaim || u.unlink {
		m.status.Bytes = r.jr.BytesUpTo(r.lineage.indexOf(m.obsolete))
		if m.backlog != nil {
			m.status.Bytes += m.backlog.Backlog()
		}
	}
	m.delay = max(0, m.delay-1)
}

// removalFailed records the outcome of an attempt to remove a file; despite the name, err is nil
// after a success. A retryable error schedules another attempt. Any other error is returned.
func (r *Replica) removalFailed(err error) error {
	if r.removal.status.Err = err; err != nil {
		r.removal.status.Failures++
	}
	return r.retryUpkeep(err)
}
