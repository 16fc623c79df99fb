package sim

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// A replica on a full disk gives up ops and messages. A mistake in that reaches a client only if a read, an election or a new
// incarnation falls into a short window. This file therefore checks what such a replica claims:
//
//   - No op above the floor with which a leader gives way is committed.
//   - The removal for which a replica discards is committed.
//   - A replica that serves can read its first message.
//   - A compacted log that counts as intact has the removal of what the replica has discarded.
//   - If it has, no power loss takes that removal away.

// checkFullReplica runs after each step of a replica whose disk has a capacity.
func (k *inspector) checkFullReplica(m *machine, h int, out []replica.Message) {
	s := &m.members[h]
	for i := range out {
		if x := out[i].Raft; x.GetType() == raftpb.MsgForgetLeader { // this type announces a floor
			k.checkFloor(m, h, x)
		}
	}
	if !s.evidence.discarded {
		return
	}
	v := s.Replica.View()
	if !v.Serving || !v.Discarded || v.Purging || v.Facts.Start == v.Facts.End {
		return
	}
	if _, err := s.Replica.Records(v.Facts.Start, 1); err != nil && !vfs.Failed(err) && !errors.Is(err, corrupt.ErrCorrupt) {
		err = fmt.Errorf("it serves, but cannot read the message at its start, offset %d: %w", v.Facts.Start, err)
		k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: servesDiscarded})
	}
}

// checkFloor checks the first announcement of a floor. A later leader may commit more before the last one.
func (k *inspector) checkFloor(m *machine, h int, announcement *raftpb.Message) {
	s, log := &m.members[h], &k.shards.lines[h].commits
	floor := entryID{s.Incarnation, op.Number(announcement.GetIndex()) + s.Shift, announcement.GetTerm()}
	if floor == s.full.floor {
		return
	}
	s.full.floor = floor
	if log.incarnation == floor.incarnation && log.term <= floor.term && log.last > floor.op {
		err := fmt.Errorf("it gives way, and lets the next leader lack the ops after op %d, but op %d is committed", floor.op, log.last)
		k.report(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: floorBelowCommit})
	}
}

// A removal is what a discard anticipates: the messages below an offset of a generation are gone by some op. If the replica
// has learned that from a snapshot, op is the snapshot's, and an earlier op may already remove them.
type removal struct {
	op         op.Number
	generation op.Generation
	offset     op.Offset
}

func (r removal) appliedIn(f *engine.Facts) bool {
	return f.Generation > r.generation || f.Generation == r.generation && f.Start >= r.offset
}

// followDiscard takes the event of a discard. Only one whose removal is not in the journal excuses the log.
func (k *inspector) followDiscard(e *observe.Event) {
	m, log := &k.machines[e.Replica], &k.shards.lines[e.Partition].commits
	s := &m.members[e.Partition]
	x := &s.evidence
	x.discarded, x.removal = true, removal{e.Op, e.Generation, e.Offset}
	x.lacksRemoval = x.lacksRemoval || !x.holdsCommitted(m.ID, m.Disk, e.Op-s.Shift, log.termOf(x.current().incarnation, e.Op))
	s.probeNext = true
	if committed := max(s.Replica.View().Committed, log.last); e.Op > committed {
		err := fmt.Errorf("it discards the messages that op %d removes, but only op %d is committed", e.Op, committed)
		k.report(Refusal{Replica: e.Replica, Partition: e.Partition, Err: err, check: discardBeforeCommit, action: e.Action})
	}
}

// holdsCommitted reports whether machine id's disk has the committed entry with a Raft index, or has compacted it.
// A term of 0 stands for any term.
func (e *evidence) holdsCommitted(id int, disk *crashfs.Disk, index op.Number, term uint64) bool {
	return anyJournal(id, e.current().shard, disk, func(jr *journal.Journal) bool {
		stored, err := jr.Term(index)
		return index < jr.First() || err == nil && (term == 0 || stored == term)
	})
}

// gaveUp reports whether machine id has given up ops or messages on a full disk, so that no new incarnation can start from its log.
// Its journal then lacked the removal of what it discarded, or has a gap.
func (e *evidence) gaveUp(id int, disk *crashfs.Disk) bool {
	l, hasGap := e.lastWithLog(), func(jr *journal.Journal) bool { return jr.Gap() != "" }
	return e.lacksRemoval || e.discarded && l != nil && anyJournal(id, l.shard, disk, hasGap)
}

// checkRemovalReported returns an error if the report after the checkpoint of a discard counts a log without the removal.
// The log that counts for a joining member is that of its predecessor, which has messages of its own.
func (e *evidence) checkRemovalReported(report replica.Standing, v *replica.View) error {
	last := e.current().base - 1 + report.Evidence.Last
	if !e.discarded || v.Joining || !v.Compacted || !report.Evidence.Intact || report.Copied || last >= e.removal.op || e.removal.appliedIn(&v.Facts) {
		return nil
	}
	return fmt.Errorf("its log counts as intact and ends at op %d, but it has discarded messages that op %d removes", last, e.removal.op)
}
