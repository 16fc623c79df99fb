package replica

import (
	"cmp"
	"fmt"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/codec"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// upkeep is the state of background disk work: writing checkpoints, and removing the files that
// they make obsolete.
type upkeep struct {
	checkpoint           engine.Task // in progress; nil if none is
	checkpointOp         op.Number   // last op that the checkpoint in progress covers
	opsSinceCheckpoint   int         // ops applied since the last checkpoint began
	bytesSinceCheckpoint int64       // total size of those ops
	durable              op.Number   // last op that a durable checkpoint covers
	excess               op.Number   // Replica.excess at the last compaction

	// Each flag says that there may be work of one kind.
	reclaim bool // remove purged or deleted data
	compact bool // compact the journal
	unlink  bool // remove files that compaction left behind
	oldDirs bool // remove data directories that are no longer in use
	verify  bool // verify messages that startup did not read
}

func (r *Replica) checkpointDue() bool {
	u, c := &r.upkeep, &r.cfg
	due := u.opsSinceCheckpoint >= c.CheckpointOps || c.CheckpointBytes > 0 && u.bytesSinceCheckpoint >= c.CheckpointBytes
	due = due || r.discards.Saved() && r.discards.Record() == nil // the checkpoint is of no use to others
	return due && r.canSyncForCheckpoint() && r.purger.CanCheckpoint()
}

// beginCheckpoint begins a checkpoint of the applied state.
func (r *Replica) beginCheckpoint() error {
	if err := r.syncBeforeCheckpoint(r.applied); err != nil {
		return err
	}
	u := &r.upkeep
	u.bytesSinceCheckpoint = 0
	r.findObsolete()
	u.checkpoint, u.checkpointOp, u.opsSinceCheckpoint = r.eng.Checkpoint(r.encodeExtra()), r.applied, 0
	return nil
}

func (r *Replica) checkpointStep() error {
	u := &r.upkeep
	done, action, err := u.checkpoint.Step()
	if err != nil {
		return r.retryUpkeep(err)
	}
	r.out.Synced = true
	if done {
		u.checkpoint, u.reclaim, r.discarding.unsaved = nil, true, false
		r.checkpointed(u.checkpointOp)
		r.emit(observe.Event{Action: action, Op: u.checkpointOp})
	}
	return nil
}

// checkpointed notes that a checkpoint has made the applied state as of op n durable.
func (r *Replica) checkpointed(n op.Number) {
	r.upkeep.durable = n
	r.scheduleCompaction()
}

// checkpointNeedsSync reports whether the journal must be fsynced before a checkpoint. It must if
// compaction is on and ops are acknowledged before their fsync. Otherwise a power loss could leave
// the checkpoint ahead of the journal, and such a disk is useless for starting a new incarnation.
func (r *Replica) checkpointNeedsSync() bool {
	return r.cfg.Compact.On() && r.cfg.Policy.acksBeforeSync()
}

// canSyncForCheckpoint reports whether a checkpoint may proceed now. It may not if it needs an
// fsync of the journal while an asynchronous one is still running.
func (r *Replica) canSyncForCheckpoint() bool {
	return r.raft.stage != syncing || !r.checkpointNeedsSync()
}

// syncBeforeCheckpoint fsyncs the journal up to op n, so that a power loss cannot leave a checkpoint
// ahead of it. It does so only if compaction is on and ops are acknowledged before their fsync.
func (r *Replica) syncBeforeCheckpoint(n op.Number) error {
	if !r.checkpointNeedsSync() || r.jr.Synced() >= r.lineage.indexOf(n) {
		return nil
	}
	r.out.Synced = true
	return r.jr.Sync()
}

// reclaimStep removes one file or directory of purged or deleted data.
func (r *Replica) reclaimStep() error {
	did, err := r.eng.Reclaim()
	if stop := r.removalFailed(err); err != nil {
		return stop
	}
	r.upkeep.reclaim = did.More
	if did.Folder || did.Segment {
		r.emit(observe.Event{Action: observe.Reclaim, Generation: did.Generation, Offset: did.Lowest})
	}
	return nil
}

// removeOldDirStep removes one file of a data directory that is no longer in use.
func (r *Replica) removeOldDirStep() error {
	done, err := r.dir.RemoveUnused()
	if done {
		r.upkeep.oldDirs = false
		r.sweepStore()
		r.emit(observe.Event{Action: observe.ReclaimOld})
	}
	return r.removalFailed(err)
}

// verifyStep takes one step of the background scan for corruption, which covers the stored messages
// that startup did not read.
func (r *Replica) verifyStep() error {
	more, err := r.eng.Check()
	if err != nil {
		return r.retryUpkeep(err)
	}
	r.upkeep.verify = more
	return nil
}

// extra is the replica's state that is saved in a checkpoint along with the storage engine's:
// client sessions, Raft membership and the history of incarnations.
//
// It has two encodings. The short one is only Sessions, as a CBOR array or null. It is used while
// the membership is unchanged and no earlier incarnation's log was taken over. The full one is the
// byte fullExtraMark followed by the whole struct. The records of evicted producers precede either.
type extra struct {
	_        struct{} `cbor:",toarray"`
	Sessions []*session.Entry
	Members  consensus.Membership
	Starts   []incarnationStart
	Agreed   *op.Position

	full      bool
	discarded *discard.Record // package discard encodes it before the rest
}

// fullExtraMark is a prefix byte in a checkpoint. It shows that Raft membership and the history of
// incarnations are stored along with the client sessions. Without it, only sessions are stored. It
// is CBOR's "undefined" value.
const fullExtraMark = 0xf7

// encodeExtra encodes the replica's own part of a checkpoint: the sessions, the membership and the
// history of incarnations.
func (r *Replica) encodeExtra() []byte {
	x := extra{Members: r.group.applied, Starts: r.lineage.starts, Agreed: r.lineage.agreed, full: r.group.changed || len(r.lineage.spans) > 0}
	x.discarded = r.discards.Record()
	return x.encode(r.sessions)
}

// restoreExtra restores the sessions, the membership and the history of incarnations from b, the
// replica's own part of a checkpoint.
func (r *Replica) restoreExtra(b []byte) error {
	x, sessions, err := r.cfg.decodeExtra(b)
	if err != nil {
		return err
	}
	r.sessions, r.group.applied, r.group.changed = sessions, x.Members, x.full
	r.lineage.restore(x.Starts, x.Agreed)
	return r.discards.Restore(x.discarded)
}

// encode serializes the client sessions, Raft membership and history of incarnations for a
// checkpoint. The sessions come from the given table, not from x.Sessions.
func (x *extra) encode(sessions *session.Table) []byte {
	b := sessions.AppendEvicted(nil)
	if !x.full {
		return discard.Prepend(x.discarded, sessions.Append(b))
	}
	b = sessions.Append(codec.AppendArray(append(b, fullExtraMark), 4))
	b = append(b, codec.Encode(x.Members)...)
	b = append(b, codec.Encode(x.Starts)...)
	return discard.Prepend(x.discarded, append(b, codec.Encode(x.Agreed)...))
}

// decodeExtra parses and validates the client sessions, Raft membership and history of incarnations
// stored in a checkpoint. If b holds only sessions, the membership is the initial one. b is empty
// before the first checkpoint.
func (c *Config) decodeExtra(b []byte) (*extra, *session.Table, error) {
	discarded, b, err := discard.Split(b)
	if err != nil {
		return nil, nil, err
	}
	evicted, b, err := session.CutEvicted(b)
	if err != nil {
		return nil, nil, err
	}
	x := &extra{discarded: discarded}
	if len(b) > 0 && b[0] == fullExtraMark {
		if err = codec.Decode(b[1:], x); err == nil {
			if err = x.Members.Check(); err != nil {
				err = fmt.Errorf("%w: %w", corrupt.ErrCorrupt, err)
			}
		}
		x.full = true
	} else {
		x.Members = c.initialMembers()
		if len(b) > 0 {
			err = codec.Decode(b, &x.Sessions)
		}
	}
	var sessions *session.Table
	if err == nil {
		sessions, err = session.Restore(x.Sessions, c.Sessions)
	}
	if err == nil {
		err = sessions.RestoreEvicted(evicted, cmp.Or(c.Evicted, defaultRetention))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("decode the sessions and members of a checkpoint: %w", err)
	}
	return x, sessions, nil
}
