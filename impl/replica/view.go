package replica

import (
	"purgelab/impl/consensus"
	"purgelab/impl/evidence"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// View is a read-only summary of a replica, for invariants, reports and drivers that wait
// for a group to become idle.
type View struct {
	ID          int
	Member      uint64 // member ID in the raft group
	Joining     bool   // the member is not a voter yet
	Home        string // name of the active data directory; an install changes it
	Incarnation op.Incarnation
	// BaseCopied is the last op of its base that a replica has while Copying is true.
	BaseCopied op.Number
	// Sealed is true if the replica has stopped for good, and Copying if it has no base yet.
	// In both cases Home and the fields below are zero.
	Sealed, Copying bool
	// Base is the last op of the earlier incarnations, or 1 if there are none. Op numbers
	// count on across incarnations.
	Base      op.Number
	Role      consensus.Role
	Term      uint64
	Committed op.Number
	Last      op.Number // end of the journal
	Serving   bool
	Purging   bool
	Facts     engine.Facts
	// Leader is the machine that leads in Term, or 0 if it is unknown.
	Leader int
	// LeaderCommitted is the last op that the leader is known to have committed. It exceeds Committed
	// while this replica lacks some of those ops.
	LeaderCommitted op.Number
	// Offers is the op of the oldest snapshot on offer, or 0.
	Offers op.Number
	// Staging is the name of the directory that holds a partly received snapshot, or "".
	Staging string
	// JournalFile is the number of the oldest journal file that is in use, or 0.
	JournalFile uint32
	// Compacted is true if the journal has dropped ops. A dropped file may have held only a vote.
	Compacted bool
	// Kept is the last op in the kept log of the renounced member, or 0.
	Kept op.Number
	// Agreeing is true if consensus has work to do, and Syncing if that work is an fsync.
	Agreeing, Syncing bool
	// Idle is true if no work is ready or waiting for a retry.
	Idle bool
	// Fencing is true until the replica has checked its store and become its only writer.
	Fencing bool
	// Outage, if not nil, is why requests are refused with StorageError.
	Outage error
	// DiskFull is true if this replica's disk is full, or if it leads and needs a follower whose disk is.
	DiskFull bool
	// NoRoom, if not nil, says which retained messages do not fit on this replica's disk, and what an operator can do.
	NoRoom error
	// AwaitsRoom is true if the replica cannot catch up, because its next op or the leader's snapshot has no room.
	AwaitsRoom bool
	// Discarded is true from when a full disk makes the replica free messages ahead of their removal, until it has
	// applied that op and written a checkpoint. Records may fail meanwhile.
	Discarded bool
	// Skips is true from when a full disk makes the replica decide to skip committed ops, until a snapshot has replaced them.
	Skips bool
	// Stranded is true while only a snapshot can get the replica past a look-up by time in its journal.
	Stranded bool
	// Removal is the progress of freeing the space of deleted messages.
	Removal engine.Removal
	// Erasing is true while Config.PromptRemoval has yet to drop a journal file that may hold removed messages.
	Erasing bool
}

// View returns a summary of the replica.
func (r *Replica) View() View {
	own := &r.mode.opened().dir.Member
	v := View{ID: r.cfg.ID, Member: own.ID, Incarnation: r.cfg.Incarnation, Joining: own.Joining}
	switch m := r.mode.(type) {
	case *baseCopy:
		v.Copying = true
		if m.jr != nil {
			v.BaseCopied = m.jr.Last()
		}
	case *sealedReplica:
		v.Sealed, v.Copying = true, m.withoutBase
	case *member:
		m.describe(&v)
	}
	return v
}

func (m *member) describe(v *View) {
	st := m.raft.Status()
	v.Home, v.Base = m.dir.Member.DataDir, m.ops.baseLast()
	v.Role, v.Term, v.Committed, v.Last = st.Role, st.Term, m.ops.opOf(st.Commit), m.ops.last()
	v.Serving, v.Purging, v.Facts = m.serving, m.purger.Running(), m.eng.Facts()
	v.Leader, v.LeaderCommitted = memberid.Machine(st.Leader), m.ops.opOf(max(st.Commit, m.raft.announced))
	v.Offers, _ = m.offers.lowest()
	v.Staging, v.JournalFile = m.dir.Staging, m.ops.jr.FirstFile()
	v.Compacted = m.ops.jr.First() > journal.Bootstrap+1
	if e := m.dir.Member.KeptLog; m.dir.Member.Joining && e.Worth() == evidence.Counts {
		v.Kept = m.ops.opOf(e.Last)
	}
	v.Agreeing, v.Syncing = m.raft.hasWork(), m.raft.stage == written && m.raft.batch.MustSync
	v.Idle = !m.hasWork() && !m.sched.delayed() && len(m.answers.unsent) == 0
	store := m.store.status()
	v.Fencing, v.Outage, v.Removal = !store.Fenced, store.Outage, store.Removal.Add(m.upkeep.removal.status)
	v.DiskFull = m.disk.full || m.ops.needsSnapshot() || !m.raft.leading && m.disk.reportsFull() || m.raft.leading && m.followers.needFullOne()
	v.AwaitsRoom = m.ops.awaitsRoom() || m.disk.shortage.ticks > 0 || m.ops.needsSnapshot()
	v.NoRoom, v.Discarded = m.disk.noRoom(), m.discards.Record() != nil || m.discards.Saved()
	v.Erasing = m.upkeep.erasure.ticks > 0 || m.upkeep.erasure.closing > 0
	v.Skips = m.disk.skipping.target != nil || m.ops.hasGap()
	v.Stranded = m.ops.unanswerable > m.ops.applied
}

// TransfersLeadership reports whether the replica is handing its leadership to another. It cannot
// propose until the other takes over or an election timeout has passed.
func (r *Replica) TransfersLeadership() bool {
	m := r.member()
	return m != nil && m.raft.Transferring()
}

// Bookmarks returns the bookmarks of the current generation, sorted by key.
func (r *Replica) Bookmarks() []engine.BookmarkEntry {
	m := r.member()
	if m == nil {
		return nil
	}
	return m.eng.Bookmarks()
}

// Records reads up to max applied messages, starting at offset from, for comparison with other
// replicas.
func (r *Replica) Records(from op.Offset, max int) ([]op.Record, error) {
	m := r.member()
	if m == nil {
		return nil, nil
	}
	if m.store.remote != nil {
		return m.store.remote.ReadNow(from, max)
	}
	return m.eng.Read(from, max)
}
