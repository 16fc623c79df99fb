package replica

import (
	"cmp"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// A checkpoint serves as raft's snapshot, so the journal may drop the ops that it covers.
// The size of the journal and the time to replay it then depend only on the ops since the
// last checkpoint.
//
// The base log is compacted too, all at once, when a checkpoint covers its last op. A
// machine therefore holds at most one base log, however many incarnations there were.

// scheduleCompaction has the limits of Config.Compact checked, and the journal compacted as far as possible.
func (u *upkeep) scheduleCompaction() { u.compact = u.cfg.Compact.On() }

// resumeCompaction schedules a compaction if one would now achieve something. A snapshot on offer, a
// follower that catches up, a running fsync or a kept log can each hold a compaction back. It runs at
// every tick and looks only at the state, so none of them has to restart it.
func (u *upkeep) resumeCompaction(limit op.Number) {
	if !u.compact && u.cfg.Compact.On() {
		n, due := u.compactionPoint(limit)
		u.compact = due && u.ops.jr.CanCompact(n) || u.baseCovered() || u.rollDue()
	}
}

// compactStep takes one step of log compaction. It compacts the journal, drops this replica's copy
// of the previous incarnation's log, or removes one obsolete file.
func (u *upkeep) compactStep(limit op.Number) error {
	switch {
	case !u.compact:
		return u.unlinkStep()
	case u.baseCovered():
		if err := u.ops.base.Clear(); err != nil {
			return u.retry.after(err)
		}
		u.unlink, u.out.Synced = true, true
		return nil
	case u.rollDue():
		u.out.Synced = true
		return u.ops.jr.Roll()
	}
	u.lastExcess = u.excess()
	if n, due := u.compactionPoint(limit); due {
		first := u.ops.jr.First()
		dropped, err := u.ops.jr.Compact(n)
		if err != nil {
			return u.retry.after(err)
		}
		u.unlink, u.out.Synced = u.unlink || dropped, dropped
		if u.ops.jr.First() > first { // otherwise only files without ops were dropped
			u.trace.emit(observe.Event{Action: observe.Compact, Op: u.ops.opOf(u.ops.jr.First() - 1)})
		}
	}
	if m := &u.removal; u.durable >= m.deletion {
		m.released = m.deletion
	}
	u.compact = false
	return nil
}

// excess returns the raft index up to which the limits of Config.Compact ask to drop ops, or 0.
func (u *upkeep) excess() (n op.Number) {
	c, durable := &u.cfg.Compact, u.ops.indexOf(u.durable)
	if c.Ops > 0 && int(u.ops.jr.Last()-u.ops.jr.First())+1 > c.Ops || c.Bytes > 0 && u.ops.jr.Bytes() > c.Bytes {
		if n = durable - min(durable, op.Number(c.Keep)); c.Bytes > 0 {
			n = max(n, u.ops.jr.Below(c.Bytes/2))
		}
	}
	return n
}

// compactionPoint returns the raft index up to which the journal may be compacted, and
// whether there is anything to drop. Entries that raft needs are kept, and so are those after limit, which state transfers need.
func (u *upkeep) compactionPoint(limit op.Number) (n op.Number, due bool) {
	n = min(max(u.lastExcess, u.ops.indexOf(u.removal.obsolete)), u.ops.indexOf(u.durable), limit)
	// The replica may apply and checkpoint a batch's committed entries during its fsync. Raft counts them
	// as unapplied until the batch ends, and reads them before it campaigns.
	if es := u.raft.batch.Committed; len(es) > 0 {
		n = min(n, es[0].Op-1)
	}
	return n, n >= u.ops.jr.First()
}

func (u *upkeep) unlinkStep() error {
	_, err := cmp.Or(u.ops.reclaimable(), u.ops.jr).Reclaim()
	if stop := u.removalFailed(err); err != nil {
		return stop
	}
	u.unlink = u.ops.reclaimable() != nil
	return nil
}

// baseCovered reports whether the replica can drop its copy of the previous incarnation's log, from
// which it started. It can if the copy is not empty and a checkpoint covers all its ops.
func (u *upkeep) baseCovered() bool {
	l := &u.ops.lineage
	return l.base != nil && u.dir.Member.Kept == "" && u.cfg.Compact.On() && u.durable >= l.baseLast() && l.base.First() <= l.base.Last()
}
