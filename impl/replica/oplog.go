package replica

import (
	"errors"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// opLog is the log of a running replica, which is the base and the journal, and how far the replica has come in it.
type opLog struct {
	lineage
	jr *journal.Journal

	committed op.Number // highest op that consensus has handed over
	applied   op.Number // == eng.Facts().Applied, cached because it is read often

	applyErr     error     // the disk error of the last attempt to apply or purge, or nil
	unanswerable op.Number // the first op in the journal whose look-up by time has no result, or 0
}

// last returns the number of the last op.
func (l *opLog) last() op.Number { return l.opOf(l.jr.Last()) }

// entries reads the committed log entries in the op range [from, to). It may return only a prefix
// of the range, but at least one entry.
func (l *opLog) entries(from, to op.Number) ([]raftlog.Entry, error) {
	if last := l.baseLast(); from <= last && l.base != nil {
		return l.base.Entries(from, min(to, last+1), applyBytes)
	}
	es, err := l.jr.Entries(from-l.shift, to-l.shift, applyBytes)
	if l.shift > 0 {
		for i := range es {
			es[i].Op += l.shift
		}
	}
	return es, err
}

// holdsEntry reports whether the journal has the entry with a Raft index and term, or has dropped it.
func (l *opLog) holdsEntry(index, term uint64) bool {
	n := op.Number(index)
	if n > l.jr.Last() {
		return false
	}
	held, err := l.jr.Term(max(n, l.jr.First()-1))
	return n < l.jr.First() || err == nil && held == term
}

// reclaimable returns a journal that has files to remove, or nil.
func (l *opLog) reclaimable() *journal.Journal {
	switch {
	case l.jr.Reclaimable():
		return l.jr
	case l.base != nil && l.base.Reclaimable():
		return l.base
	}
	return nil
}

// awaitsRoom reports whether the next op cannot be applied for lack of disk space.
func (l *opLog) awaitsRoom() bool { return l.applyErr != nil && is[*NoRoomError](l.applyErr) }

// applicable returns the last committed op, or the last applied one if the next has no room.
func (l *opLog) applicable() op.Number {
	if l.awaitsRoom() {
		return l.applied
	}
	return l.committed
}

// hasGap reports whether the journal lacks the op after the last applied one.
func (l *opLog) hasGap() bool { return l.indexOf(l.applied)+1 < l.jr.First() }

// needsSnapshot reports whether only a snapshot gets the replica past an op. It has skipped that op (skip.go), or the op
// looks up messages by time that it has discarded (discard.go).
//
// Such a replica still takes every entry without messages, so that a removal can commit. It keeps asking for a snapshot,
// and the install keeps the entries after that snapshot. It may have to lead, because no other replica has those entries.
func (l *opLog) needsSnapshot() bool { return l.hasGap() || l.unanswerable > l.applied }

// atImpasse reports whether the replica needs a snapshot to get past its next op.
func (l *opLog) atImpasse() bool { return l.hasGap() || l.unanswerable == l.applied+1 }

// reachable returns the last op that a snapshot cannot usefully end at.
func (l *opLog) reachable() op.Number {
	if l.needsSnapshot() {
		return max(l.applied, l.opOf(l.jr.First()-1)-1)
	}
	return l.committed
}

func (l *opLog) close() (err error) {
	for _, jr := range []*journal.Journal{l.jr, l.base} {
		if jr != nil {
			err = errors.Join(err, jr.Close())
		}
	}
	l.base = nil
	return err
}
