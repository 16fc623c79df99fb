package replica

import (
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// upkeep is the state of background disk work: writing checkpoints, and removing the files that
// they make obsolete.
type upkeep struct {
	cfg     *Config
	dir     *datadir.Dir
	ops     *opLog
	raft    *raftState
	eng     engine.Engine
	backlog engine.Backlogger // nil if the engine does not implement it
	inStore bool              // the messages are in a store
	retry   *backoff
	out     *outbox
	trace   *tracer

	checkpoint           engine.Task // in progress; nil if none is
	checkpointOp         op.Number   // last op that the checkpoint in progress covers
	opsSinceCheckpoint   int         // ops applied since the last checkpoint began
	bytesSinceCheckpoint int64       // total size of those ops
	durable              op.Number   // last op that a durable checkpoint covers
	lastExcess           op.Number   // the result of excess at the last compaction
	holdsOps             bool        // no op is applied until the next checkpoint is durable, which records a discard
	removal              removal
	erasure              erasure

	// Each flag says that there may be work of one kind.
	reclaim bool // remove purged or deleted data
	compact bool // compact the journal
	unlink  bool // remove files that compaction left behind
	verify  bool // verify messages that startup did not read
}

// resume schedules the work that a crash may have interrupted. unread says that startup has left messages to verify.
func (u *upkeep) resume(unread bool) {
	f := u.eng.Facts()
	u.reclaim, u.unlink, u.verify = true, u.ops.reclaimable() != nil, unread
	u.checkpointed(f.Applied)
	u.findObsolete()
	u.removal.marks, u.removal.deletion = []endMark{{f.Applied, f.End}}, u.removal.obsolete
	u.removal.unsampled = f.Applied
	u.noteMessages(f.Applied, discard.Cut{}) // the ops up to the checkpoint are not applied again
}

// hasWork reports whether a checkpoint is in progress, or there may be something to remove or verify.
func (u *upkeep) hasWork() bool {
	return u.checkpoint != nil || u.reclaim || u.compact || u.unlink || u.verify
}

// checkpointDue reports whether enough has been applied since the last checkpoint.
func (u *upkeep) checkpointDue() bool {
	return u.opsSinceCheckpoint >= u.cfg.CheckpointOps || u.cfg.CheckpointBytes > 0 && u.bytesSinceCheckpoint >= u.cfg.CheckpointBytes
}

// requestCheckpoint makes a checkpoint due, unless one is in progress.
func (u *upkeep) requestCheckpoint() {
	if u.checkpoint == nil {
		u.opsSinceCheckpoint = max(u.opsSinceCheckpoint, u.cfg.CheckpointOps)
	}
}

// beginCheckpoint begins a checkpoint of the applied state, with the replica's own part of it.
func (u *upkeep) beginCheckpoint(extra []byte) error {
	if err := u.syncBeforeCheckpoint(u.ops.applied); err != nil {
		return err
	}
	u.bytesSinceCheckpoint = 0
	u.findObsolete()
	u.checkpoint, u.checkpointOp, u.opsSinceCheckpoint = u.eng.Checkpoint(extra), u.ops.applied, 0
	return nil
}

func (u *upkeep) checkpointStep() error {
	done, action, err := u.checkpoint.Step()
	if err != nil {
		return u.retry.after(err)
	}
	u.out.Synced = true
	if done {
		u.checkpoint, u.reclaim, u.holdsOps = nil, true, false
		u.checkpointed(u.checkpointOp)
		u.trace.emit(observe.Event{Action: action, Op: u.checkpointOp})
	}
	return nil
}

// checkpointed notes that a checkpoint has made the applied state as of op n durable.
func (u *upkeep) checkpointed(n op.Number) {
	u.durable = n
	u.scheduleCompaction()
}

// checkpointNeedsSync reports whether the journal must be fsynced before a checkpoint. It must if
// compaction is on and ops are acknowledged before their fsync. Otherwise a power loss could leave
// the checkpoint ahead of the journal, and such a disk is useless for starting a new incarnation.
func (c *Config) checkpointNeedsSync() bool { return c.Compact.On() && c.Policy.acksBeforeSync() }

// canSyncForCheckpoint reports whether a checkpoint may proceed now. It may not if it needs an
// fsync of the journal while an asynchronous one is still running.
func (u *upkeep) canSyncForCheckpoint() bool {
	return u.raft.stage != syncing || !u.cfg.checkpointNeedsSync()
}

// syncBeforeCheckpoint fsyncs the journal up to op n, so that a power loss cannot leave a checkpoint
// ahead of it. It does so only if compaction is on and ops are acknowledged before their fsync.
func (u *upkeep) syncBeforeCheckpoint(n op.Number) error {
	if !u.cfg.checkpointNeedsSync() || u.ops.jr.Synced() >= u.ops.indexOf(n) {
		return nil
	}
	u.out.Synced = true
	return u.ops.jr.Sync()
}

// reclaimStep removes one file or directory of purged or deleted data.
func (u *upkeep) reclaimStep() error {
	did, err := u.eng.Reclaim()
	if stop := u.removalFailed(err); err != nil {
		return stop
	}
	u.reclaim = did.More
	if did.Folder || did.Segment {
		u.trace.emit(observe.Event{Action: observe.Reclaim, Generation: did.Generation, Offset: did.Lowest})
	}
	return nil
}

// verifyStep takes one step of the background scan for corruption, which covers the stored messages
// that startup did not read.
func (u *upkeep) verifyStep() error {
	more, err := u.eng.Check()
	if err != nil {
		return u.retry.after(err)
	}
	u.verify = more
	return nil
}
