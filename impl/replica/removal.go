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
	// was too full for a second copy, or its file also holds removed ones (erase.go).
	obsolete  op.Number
	unsampled op.Number // the last op before startup; only the next ones have marks
	marks     []endMark // above obsolete, about one per journal file
	unmarked  int       // bytes of ops applied since the last mark

	deletion op.Number // the last op that deleted messages
	released op.Number // the last deletion that compaction has caught up with

	status engine.Removal // of the local files; Bytes is as of the last tick
}

// endMark records the partition's end offset as of one op. Once the start offset reaches that
// offset, the journal up to that op holds only deleted messages and can be dropped.
type endMark struct {
	op  op.Number
	end op.Offset
}

func (c *Config) dropsObsolete() bool { return c.PromptRemoval && c.Compact.On() }

func (c *Config) journalFileBytes() int { return cmp.Or(c.JournalBytes, journal.DefaultFileBytes) }

// noteApplied is called after each applied op, with the size of its log entry. About once per
// journal file, it saves a sample: the op number and the partition's end offset. When deletions
// later move the start offset up to a sample's offset, the journal up to that sample's op holds
// only deleted messages and can be dropped.
func (u *upkeep) noteApplied(bytes int) {
	m := &u.removal
	u.bytesSinceCheckpoint += int64(bytes)
	m.unmarked += bytes
	if !u.cfg.dropsObsolete() || m.unmarked < u.cfg.journalFileBytes() {
		return
	}
	first := u.ops.opOf(u.ops.jr.First())
	m.marks = slices.DeleteFunc(m.marks, func(x endMark) bool { return x.op < first })
	m.marks, m.unmarked = append(m.marks, endMark{u.ops.applied, u.eng.Facts().End}), 0
}

// noteDeletion is called after a deletion of records or a purge. The next tick derives from it what is to
// be removed.
func (u *upkeep) noteDeletion() {
	u.removal.deletion = u.ops.applied
	u.findObsolete()
	if u.keepsDeleted() {
		u.scheduleCompaction() // roll the journal at once, so that new messages go to another file
	}
}

// notePurge is called after a purge. If the design logs purges, its last step has made a checkpoint of the purge's op.
func (u *upkeep) notePurge(checkpointed bool) {
	u.reclaim = true
	if checkpointed {
		u.opsSinceCheckpoint, u.bytesSinceCheckpoint = 0, 0
		u.checkpointed(u.ops.applied)
	}
	u.removal.marks = nil // their offsets are of the purged generation
	u.noteDeletion()
}

// findObsolete updates removal.obsolete, the op up to which the journal holds no message that is
// still readable.
func (u *upkeep) findObsolete() {
	if !u.cfg.dropsObsolete() {
		return
	}
	m, f := &u.removal, u.eng.Facts()
	if f.Start == f.End {
		m.obsolete, m.marks = u.ops.applied, nil
	}
	m.obsolete = max(m.obsolete, min(f.Boundary, u.ops.applied))
	for len(m.marks) > 0 && m.marks[0].end <= f.Start {
		m.obsolete, m.marks = max(m.obsolete, m.marks[0].op), m.marks[1:]
	}
}

// dropJournalUpTo frees the journal's copy of the messages up to the applied op n, although the segments may still
// need them. It reports whether that frees anything which was not to be freed already.
func (u *upkeep) dropJournalUpTo(n op.Number) bool {
	m := &u.removal
	frees := u.cfg.dropsObsolete() && n > m.obsolete && u.ops.indexOf(n) >= u.ops.jr.First()
	if frees {
		m.obsolete = n
	}
	return frees
}

// dropUnsampled frees the journal's copy of the ops before the last startup, of which it is unknown whether their messages
// are removed.
func (u *upkeep) dropUnsampled() { u.dropJournalUpTo(u.removal.unsampled) }

// freeing reports whether removed messages still take space that is about to be freed.
func (u *upkeep) freeing() bool { return u.removal.status.Bytes > 0 }

// releasedUpTo returns the last op that a full follower gets although appends precede it. In a partition that has stayed
// empty since its last deletion, those had no effect, and no further deletion would release them.
func (u *upkeep) releasedUpTo() op.Number {
	if f, m := u.eng.Facts(), &u.removal; f.Start == f.End && m.released == m.deletion {
		return u.ops.applied
	}
	return u.removal.released
}

// rollDue reports whether to begin a new journal file so that the current one can be removed. It
// returns true if all messages in the journal are deleted, the file is large enough to be worth
// removing, and no batch is being written.
func (u *upkeep) rollDue() bool {
	return u.cfg.dropsObsolete() && u.raft.stage == idle && u.ops.indexOf(u.removal.obsolete) >= u.ops.jr.Last() &&
		u.ops.jr.First() <= u.ops.jr.Last() && u.ops.jr.LastFileBytes() > u.cfg.leastRemoval()
}

// keepsDeleted reports whether the partition is empty, while a journal still holds messages that are worth
// removing. Ops without messages, such as that of a new leader, may have followed the deletion.
func (u *upkeep) keepsDeleted() bool {
	if !u.cfg.dropsObsolete() {
		return false
	}
	n, base := u.removal.deletion, u.ops.base
	held := u.ops.opOf(u.ops.jr.First()) <= n && u.ops.jr.Bytes() > u.cfg.leastRemoval() || base != nil && base.First() <= min(n, base.Last())
	return held && u.eng.Facts().Start == u.eng.Facts().End
}

// awaitsCheckpoint reports whether prompt removal, or that from a store, needs a checkpoint that has not begun.
func (u *upkeep) awaitsCheckpoint() bool {
	m := &u.removal
	covered := u.durable
	if u.checkpoint != nil {
		covered = u.checkpointOp
	}
	return (u.cfg.PromptRemoval || u.inStore) && covered < max(m.deletion, m.obsolete)
}

// leastRemoval is the size of a journal file up to which it is not worth removing.
func (c *Config) leastRemoval() int64 { return int64(c.journalFileBytes() / 64) }

func (u *upkeep) tick() {
	m := &u.removal
	u.tickErasure()
	if u.keepsDeleted() {
		u.findObsolete()
	}
	if !u.awaitsCheckpoint() {
		m.delay = 0
	} else if m.delay == 0 {
		m.delay = removalTicks
	}
	if m.delay == 1 {
		u.opsSinceCheckpoint = max(u.opsSinceCheckpoint, u.cfg.CheckpointOps)
	}
	if m.delay > 0 || m.status.Bytes > 0 || u.reclaim || u.unlink {
		m.status.Bytes = u.ops.jr.BytesUpTo(u.ops.indexOf(m.obsolete))
		if u.backlog != nil {
			m.status.Bytes += u.backlog.Backlog()
		}
	}
	m.delay = max(0, m.delay-1)
}

// removalFailed records the outcome of an attempt to remove a file; despite the name, err is nil
// after a success. A retryable error schedules another attempt. Any other error is returned.
func (u *upkeep) removalFailed(err error) error {
	u.removal.status.Err = err
	if err != nil {
		u.removal.status.Failures++
	}
	return u.retry.after(err)
}
