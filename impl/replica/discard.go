package replica

import (
	"slices"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// A replica never needs room in order to free room. If it cannot reach a committed removal, it discards the
// removed messages ahead of that op (package discard). It learns of the removal in one of two ways:
//
//	an append does not fit     from the committed ops behind it in the journal; see preview.go
//	a snapshot does not fit    from that snapshot's manifest
//
// The discard takes these steps, after which the replica goes on with the log or the snapshot:
//
//	stop serving ─ checkpoint ─ remove segments, and compact the journal
//
// The member keeps its journal's last op, its term and its vote, so Raft is not affected. It cannot win an election
// without the removal in its log, because a majority has that op. Only a new incarnation could start from a log that
// lacks it, so such a log is not reported as intact.
//
// Timestamps are discarded with the messages. A replica therefore evaluates the look-ups by time in its journal first.
// Those after the removal need only the retained messages. That leaves the ones that precede a removal from a manifest, and are
// not in the journal yet. The replica takes such an entry like any other, but is stranded there; see stranded.go.
// Its log is then not intact either, because a new incarnation could never apply that op.

// discarding tracks the replica's attempts to free a full disk.
type discarding struct {
	// offered is the latest removal that a manifest has shown, until discardStep has looked at it.
	offered *discard.Record
	// previewed is the last committed op that was searched for a removal.
	previewed op.Number
	// unsaved is true until a checkpoint records the latest discard. No op is applied meanwhile.
	unsaved bool
	// unanswerable is the first op in the journal whose look-up by time has no result, or 0.
	unanswerable op.Number
}

// awaitsRoom reports whether the replica cannot apply its next op for lack of disk space.
func (r *Replica) awaitsRoom() bool {
	return r.sched.applyErr != nil && is[*NoRoomError](r.sched.applyErr)
}

// needsRemoval reports whether req is a removal, and the replica may be unable to serve again without one.
func (r *Replica) needsRemoval(req *op.Request) bool {
	removes := req.Kind == op.DeleteRecords || req.Kind == op.Purge && !r.design.UsesIntents
	return removes && (r.awaitsRoom() || r.discards.Record() != nil)
}

// looksUpByTime reports whether applying a request needs the timestamps of the messages.
func looksUpByTime(req *op.Request) bool {
	return req.Kind == op.Poll && req.Strategy == op.AtTimestamp && req.Mutates()
}

func entryLooksUpByTime(e *raftlog.Entry) bool {
	return looksUpByTime(requestIn(e.Type == raftlog.Normal, e.Data))
}

// noteLookUp strands the replica if a new entry for op n looks at messages that it has discarded.
func (r *Replica) noteLookUp(n op.Number, req *op.Request) {
	if d := r.discards.Record(); d != nil && n < d.Op && looksUpByTime(req) && !r.stranded() {
		r.discarding.unanswerable = n
	}
}

// makeRoomFor frees what it can for a snapshot that is ahead of the replica: the journal's copy of the applied
// messages, and the messages that the snapshot shows to be removed. It reports whether there is anything to free.
func (r *Replica) makeRoomFor(m *transfer.Manifest) bool {
	p := &m.Point
	cut := discard.Cut{Generation: p.Generation, Offset: p.Start}
	discards := r.discards.CanDiscard() && r.discardedUpTo().Below(cut)
	if discards {
		r.discarding.offered = &discard.Record{Cut: cut, Op: p.Applied, Term: m.Term}
	}
	return r.dropJournalUpTo(r.applied) || discards || r.removal.status.Bytes > 0 || r.skipForSnapshot(m)
}

// discardedUpTo returns the place below which the replica stores no messages, once it has removed their files.
func (r *Replica) discardedUpTo() discard.Cut {
	if d := r.discards.Record(); d != nil {
		return d.Cut
	}
	f := r.eng.Facts()
	return discard.StartOf(&f)
}

// discardDue reports whether discardStep has something to look at, and may do so now.
func (r *Replica) discardDue() bool {
	if r.discarding.offered == nil && !(r.awaitsRoom() && r.discarding.previewed < r.committed) {
		return false
	}
	// The preview must see every entry that Raft has accepted, and the ops of one incarnation.
	return !r.hasConsensusWork() && r.raft.stage == idle && r.applied >= r.lineage.baseLast() &&
		r.upkeep.checkpoint == nil && !r.purger.Running() && r.discards.CanDiscard()
}

// discardStep discards the messages below the latest removal that is known to be committed, if it has any, and
// begins the checkpoint that records the discard.
func (r *Replica) discardStep() error {
	d, settled, err := r.previewJournal()
	if err != nil {
		return r.retryUpkeep(err)
	}
	r.purger.Foresee(settled)
	if o := r.discarding.offered; o != nil && d.Cut.Below(o.Cut) {
		d.Cut, d.Op, d.Term = o.Cut, o.Op, o.Term
	}
	r.discarding.offered, r.discarding.previewed = nil, r.committed
	if !r.discardedUpTo().Below(d.Cut) {
		return nil
	}
	d.LookUps = slices.DeleteFunc(d.LookUps, func(l discard.LookUp) bool { return l.Op > d.Op })
	// A power loss must not take the removal out of the journal, or the ops whose look-ups are recorded.
	if err := r.jr.Sync(); err != nil {
		return err
	}
	r.out.Synced = true
	r.log.Warn("the disk is full, discarding removed messages before the removal is applied",
		"replica", r.cfg.ID, "partition", r.cfg.Partition, "generation", d.Cut.Generation, "offset", d.Cut.Offset)
	r.discards.Discard(d)
	r.serving, r.discarding.unsaved = false, true
	r.emit(observe.Event{Action: observe.Discard, Op: d.Op, Generation: d.Cut.Generation, Offset: d.Cut.Offset})
	r.dropJournalUpTo(r.applied)
	return r.beginCheckpoint()
}

// tickDiscarding frees the journal's copy of the ops that the replica has applied since a discard, if it runs out of
// room again before it reaches the removal.
func (r *Replica) tickDiscarding() {
	if r.awaitsRoom() && r.discards.Record() != nil {
		r.dropJournalUpTo(r.applied)
	}
}

// lacksRemoval reports whether the replica has discarded messages, and its journal lacks the op that removes them.
func (r *Replica) lacksRemoval() bool {
	d := r.discards.Record()
	return d != nil && !datadir.HoldsRemoval(r.jr, r.lineage.shift, r.applied, d)
}
