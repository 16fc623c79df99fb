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
// not in the journal yet. The replica takes such an entry like any other, but is stranded there.
// Its log is then not intact either, because a new incarnation could never apply that op.

// discarding tracks the replica's attempts to free a full disk.
type discarding struct {
	// offered is the latest removal that a manifest has shown, until discard has looked at it.
	offered *discard.Record
	// previewed is the last committed op that was searched for a removal.
	previewed op.Number
}

// looksUpByTime reports whether applying a request needs the timestamps of the messages.
func looksUpByTime(req *op.Request) bool {
	return req.Kind == op.Poll && req.Strategy == op.AtTimestamp && req.Mutates()
}

func entryLooksUpByTime(e *raftlog.Entry) bool {
	return looksUpByTime(requestIn(e.Type == raftlog.Normal, e.Data))
}

// noteLookUp strands the replica if a new entry for op n looks at messages that it has discarded.
func (d *fullDisk) noteLookUp(n op.Number, req *op.Request) {
	if rec := d.discards.Record(); rec != nil && n < rec.Op && looksUpByTime(req) && !d.ops.needsSnapshot() {
		d.ops.unanswerable = n
	}
}

// makeRoomFor frees what it can for a snapshot that is ahead of the replica: the journal's copy of the applied
// messages, and the messages that the snapshot shows to be removed.
func (d *fullDisk) makeRoomFor(m *transfer.Manifest, noRoom error, needed bool) {
	p := &m.Point
	cut := discard.Cut{Generation: p.Generation, Offset: p.Start}
	discards := d.discards.CanDiscard() && d.discardedUpTo().Below(cut)
	if discards {
		d.discarding.offered = &discard.Record{Cut: cut, Op: p.Applied, Term: m.Term}
	}
	if d.journal.dropJournalUpTo(d.ops.applied) || discards || d.journal.freeing() || d.skipForSnapshot(m) {
		noRoom = nil
	} else {
		d.log.warnRetry("cannot catch up", noRoom)
	}
	if needed {
		d.shortage = shortage{shortageTicks, noRoom}
	}
}

// discardedUpTo returns the place below which the replica stores no messages, once it has removed their files.
func (d *fullDisk) discardedUpTo() discard.Cut {
	if rec := d.discards.Record(); rec != nil {
		return rec.Cut
	}
	f := d.discards.Facts()
	return discard.StartOf(&f)
}

// mayDiscard reports whether discard has something to look at.
func (d *fullDisk) mayDiscard() bool {
	return d.discarding.offered != nil || d.ops.awaitsRoom() && d.discarding.previewed < d.ops.committed
}

// discard discards the messages below the latest removal that is known to be committed, and reports whether there were any.
// rec is the result of a preview. The caller must then stop serving, and record the discard in a checkpoint.
func (d *fullDisk) discard(rec discard.Record) (bool, error) {
	if o := d.discarding.offered; o != nil && rec.Cut.Below(o.Cut) {
		rec.Cut, rec.Op, rec.Term = o.Cut, o.Op, o.Term
	}
	d.discarding = discarding{previewed: d.ops.committed}
	if !d.discardedUpTo().Below(rec.Cut) {
		return false, nil
	}
	rec.LookUps = slices.DeleteFunc(rec.LookUps, func(l discard.LookUp) bool { return l.Op > rec.Op })
	// A power loss must not take the removal out of the journal, or the ops whose look-ups are recorded.
	if err := d.ops.jr.Sync(); err != nil {
		return false, err
	}
	d.log.warn("the disk is full, discarding removed messages before the removal is applied",
		"generation", rec.Cut.Generation, "offset", rec.Cut.Offset)
	d.discards.Discard(rec)
	d.trace.emit(observe.Event{Action: observe.Discard, Op: rec.Op, Generation: rec.Cut.Generation, Offset: rec.Cut.Offset})
	d.journal.dropJournalUpTo(d.ops.applied)
	return true, nil
}

// lacksRemoval reports whether the replica has discarded messages, and its journal lacks the op that removes them.
func (d *fullDisk) lacksRemoval() bool {
	rec := d.discards.Record()
	return rec != nil && !datadir.HoldsRemoval(d.ops.jr, d.ops.shift, d.ops.applied, rec)
}
