package replica

import (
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
func (r *Replica) scheduleCompaction() { r.upkeep.compact = r.cfg.Compact.On() }

// resumeCompaction schedules a compaction if one would now achieve something. A snapshot on offer, a
// follower that catches up, a running fsync or a kept log can each hold a compaction back. It runs at
// every tick and looks only at the state, so none of them has to restart it.
func (r *Replica) resumeCompaction() {
	if u := &r.upkeep; !u.compact && r.cfg.Compact.On() {
		n, due := r.compactionPoint()
		u.compact = due && r.jr.CanCompact(n) || r.baseCovered() || r.rollDue()
	}
}

// compactStep takes one step of log compaction. It compacts the journal, drops this replica's copy
// of the previous incarnation's log, or removes one obsolete file.
func (r *Replica) compactStep() error {
	u := &r.upkeep
	switch {
	case !u.compact:
		return r.unlinkStep()
	case r.baseCovered():
		if err := r.lineage.base.Clear(); err != nil {
			return r.retryUpkeep(err)
		}
		u.unlink, r.out.Synced = true, true
		return nil
	case r.rollDue():
		r.out.Synced = true
		return r.jr.Roll()
	}
	u.excess = r.excess()
	if n, due := r.compactionPoint(); due {
		first := r.jr.First()
		dropped, err := r.jr.Compact(n)
		if err != nil {
			return r.retryUpkeep(err)
		}
		u.unlink, r.out.Synced = u.unlink || dropped, dropped
		if r.jr.First() > first { // otherwise only files without ops were dropped
			r.emit(observe.Event{Action: observe.Compact, Op: r.lineage.opOf(r.jr.First() - 1)})
		}
	}
	if m := &r.removal; u.durable >= m.deletion {
		m.released = m.deletion
	}
	u.compact = false
	return nil
}

// excess returns the raft index up to which the limits of Config.Compact ask to drop ops, or 0.
func (r *Replica) excess() (n op.Number) {
	c, durable := &r.cfg.Compact, r.lineage.indexOf(r.upkeep.durable)
	if c.Ops > 0 && int(r.jr.Last()-r.jr.First())+1 > c.Ops || c.Bytes > 0 && r.jr.Bytes() > c.Bytes {
		if n = durable - min(durable, op.Number(c.Keep)); c.Bytes > 0 {
			n = max(n, r.jr.Below(c.Bytes/2))
		}
	}
	return n
}

// compactionPoint returns the raft index up to which the journal may be compacted, and
// whether there is anything to drop. Entries that raft or a state transfer needs are kept.
func (r *Replica) compactionPoint() (n op.Number, due bool) {
	n = min(max(r.upkeep.excess, r.lineage.indexOf(r.removal.obsolete)), r.lineage.indexOf(r.upkeep.durable))
	// The replica may apply and checkpoint a batch's committed entries during its fsync. Raft counts them
	// as unapplied until the batch ends, and reads them before it campaigns.
	if es := r.raft.batch.Committed; len(es) > 0 {
		n = min(n, es[0].Op-1)
	}
	if low, ok := r.offers.lowest(); ok {
		n = min(n, r.lineage.indexOf(low))
	}
	for _, x := range r.offers.catchingUp {
		n = min(n, x.has)
	}
	return n, n >= r.jr.First()
}

func (r *Replica) unlinkStep() error {
	log := r.jr
	if !log.Reclaimable() && r.baseReclaimable() {
		log = r.lineage.base
	}
	_, err := log.Reclaim()
	if stop := r.removalFailed(err); err != nil {
		return stop
	}
	r.upkeep.unlink = r.jr.Reclaimable() || r.baseReclaimable()
	return nil
}

// baseCovered reports whether the replica can drop its copy of the previous incarnation's log, from
// which it started. It can if the copy is not empty and a checkpoint covers all its ops.
func (r *Replica) baseCovered() bool {
	l := r.lineage
	return l.base != nil && r.dir.Member.Kept == "" && r.cfg.Compact.On() && r.upkeep.durable >= l.baseLast() && l.base.First() <= l.base.Last()
}

func (r *Replica) baseReclaimable() bool {
	return r.lineage.base != nil && r.lineage.base.Reclaimable()
}
