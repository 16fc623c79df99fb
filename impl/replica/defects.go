package replica

import (
	"math"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/replica/internal/rules"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file holds the defects of this package; see package defect. Every hook does nothing,
// or returns false, unless its defect is switched on.

// Requests.

// defectIgnoreIncarnation makes the replica serve requests that are addressed to an earlier
// incarnation, instead of refusing them.
func (r *Replica) defectIgnoreIncarnation() bool { return r.cfg.Defects.Has(defect.IncarnationIgnored) }

// defectMishandleHeld reverses or drops the requests that were held back during a purge, before
// they are proposed.
func (r *Replica) defectMishandleHeld() {
	switch p := &r.proposer; r.cfg.Defects {
	case defect.HeldReordered:
		slices.Reverse(p.held)
	case defect.HeldDropped:
		p.held = p.held[:0]
	}
}

// defectDecideEarly serves injected bugs that compute an offset when a command is proposed, instead
// of when it is applied. It saves that premature offset in the command's field Hint. For an append,
// it is the current end offset. For a poll that also commits the consumer's offset, it is the
// offset to commit.
func (r *Replica) defectDecideEarly(c *command) {
	if r.cfg.Defects == 0 {
		return
	}
	switch c.Request.Kind {
	case op.Append:
		c.Hint = r.eng.Facts().End
	case op.Poll:
		if from, count, refusal, err := rules.PlanPoll(r.eng, &c.Request); err == nil && refusal == nil && count > 0 {
			c.Hint = from + op.Offset(count)
		}
	}
}

// Applying ops.

// defectExecuteRetry reports whether an injected bug executes a retried write again, instead of
// returning the saved reply.
func (r *Replica) defectExecuteRetry(s session.Status) bool {
	return s == session.Retry && r.cfg.Defects.Has(defect.RepeatExecuted)
}

// defectAlterMutation falsifies the client's reply to op n, or the op's effect on stored data, if
// one of the defects that do so is switched on.
func (r *Replica) defectAlterMutation(n op.Number, c *command, reply *op.Reply, eff *engine.Effect) {
	d := r.cfg.Defects
	if d == 0 {
		return
	}
	req, replayed := &c.Request, c.Origin != r.proposer.origin
	store := func(o op.Offset) engine.Effect {
		return engine.Effect{Kind: engine.Store, Key: req.Key, Position: rules.Position(r.eng.Facts(), o)}
	}
	switch {
	case d == defect.OffsetAtProposal && req.Kind == op.Append:
		reply.Position.Offset = c.Hint
	case d == defect.StaleAutoCommit && req.Kind == op.Poll && reply.Code == op.OK && c.Hint > 0:
		*eff = store(c.Hint - 1)
	case d == defect.BookmarkUnbounded && reply.Code == op.InvalidOffset:
		*reply, *eff = op.Reply{}, store(req.At.Offset)
	case d == defect.StartNotStored && eff.Kind == engine.Advance,
		d == defect.StartNotReplayed && eff.Kind == engine.Advance && replayed,
		d == defect.DeletionNotReplayed && eff.Kind == engine.Delete && replayed,
		d == defect.BoundaryOutlives && r.belowInheritedBoundary(n):
		*eff = engine.Effect{}
	}
}

// belowInheritedBoundary reports whether an injected bug would treat the new op n as already purged.
// Raft indexes restart in each incarnation, but op numbers do not. The bug compares n's Raft index with
// the op number of an earlier incarnation's purge, so n appears to precede that purge.
func (r *Replica) belowInheritedBoundary(n op.Number) bool {
	b, l := r.eng.Facts().Boundary, r.lineage
	return n > l.baseLast() && b <= l.baseLast() && l.indexOf(n) <= b
}

// defectLoseSessions is an injected bug that clears the client session table when a purge starts.
func (r *Replica) defectLoseSessions() {
	if r.cfg.Defects.Has(defect.SessionsLostAtPurge) && r.purger.Running() {
		r.sessions = session.NewTable(r.cfg.Sessions)
	}
}

// defectOvertakePurge makes the replica apply committed ops ahead of a purge that precedes them in
// the log.
func (r *Replica) defectOvertakePurge() bool {
	return r.purger.DefectPostponed() && r.applied < r.committed
}

// defectCompactPastCheckpoint treats every applied op as checkpointed, so that compaction drops ops
// that a restart would need.
func (r *Replica) defectCompactPastCheckpoint() {
	if r.cfg.Defects.Has(defect.CompactPastCheckpoint) {
		r.checkpointed(r.applied)
	}
}

// Reads.

// defectSkipReadIndex is an injected bug that lets new reads proceed without confirming that this
// replica still leads. It reports whether the bug is on.
func (r *Replica) defectSkipReadIndex() bool {
	if !r.cfg.Defects.Has(defect.StaleRead) {
		return false
	}
	for _, rd := range r.reads.fresh {
		rd.phase = planning
		r.reads.add(rd)
	}
	r.reads.fresh = nil
	return true
}

// defectEndFromRecords is an injected bug that answers 0 when a client asks for the latest offset
// of an empty partition.
func (r *Replica) defectEndFromRecords(req *op.Request, reply *op.Reply) {
	if !r.cfg.Defects.Has(defect.EndFromRecords) || req.Which != op.LatestOffset {
		return
	}
	if f := r.eng.Facts(); f.Start == f.End && reply.Position.Offset == f.End {
		reply.Position.Offset = 0
	}
}

// defectMoveRead makes a poll below the start offset read from the start offset instead of failing.
func (r *Replica) defectMoveRead(req *op.Request, refusal *op.Reply, from *op.Offset, count *uint32) bool {
	belowStart := req.Strategy == op.AtOffset && refusal.Code == op.OffsetOutOfRange && req.At.Offset < refusal.Start
	if !belowStart || !r.cfg.Defects.Has(defect.ReadMoved) {
		return false
	}
	*from, *count = refusal.Start, uint32(min(op.Offset(req.Max), refusal.End-refusal.Start))
	return true
}

// Recovery.

// defectTrustSyncRetry makes the replica retry a failed fsync of a directory, instead of stopping.
func (c *Config) defectTrustSyncRetry() bool { return c.Defects.Has(defect.SyncRetried) }

// defectKeepFloor reports whether an injected bug keeps the number of the last purged op after a
// power loss has discarded the log. Op numbers then restart, so new ops wrongly count as purged.
func (c *Config) defectKeepFloor() bool { return c.Defects.Has(defect.FloorKeptAcrossSequences) }

// defectIgnoreShortJournal lets a replica start although its journal has lost ops that it had
// already applied.
func (r *Replica) defectIgnoreShortJournal() bool { return r.cfg.Defects.Has(defect.CommitClamped) }

// defectJoinOnce makes a rejoining replica send its join request only once, without retries.
func (r *Replica) defectJoinOnce() {
	if r.cfg.Defects.Has(defect.JoinOnce) {
		r.group.joinDelay = math.MaxInt
	}
}

// State transfer.

// defectOfferStaleState makes a leader that has not applied all committed ops offer its last
// checkpoint as a snapshot, and falsely claim that the snapshot includes those ops.
func (r *Replica) defectOfferStaleState(state *engine.Engine, standing *transfer.Standing) {
	if r.cfg.Defects.Has(defect.EmptyLeaderOverwrites) && r.applied < r.committed {
		*state, standing.Applied = mislabeledEngine{r.eng, r.committed}, r.committed
	}
}

type mislabeledEngine struct {
	engine.Engine
	applied op.Number
}

func (e mislabeledEngine) Export() (engine.Export, error) {
	x, err := e.Engine.Export()
	if err == nil {
		x.Point().Applied = e.applied
	}
	return x, err
}

// defectKeepStaleFetch continues to fetch a snapshot that is no longer offered.
func (r *Replica) defectKeepStaleFetch() bool { return r.cfg.Defects.Has(defect.StalePullKept) }

// defectCompareWithApplied accepts a snapshot that is ahead of the last applied op, even if it is
// not ahead of the last committed op.
func (r *Replica) defectCompareWithApplied(own *transfer.Own) {
	if r.cfg.Defects.Has(defect.JournaledOpsDropped) {
		own.Committed = r.applied
	}
}

// defectIgnoreJournal reports whether an injected bug accepts a snapshot whose last op is already
// in the journal. Installing it discards later entries that this replica may have acknowledged.
func (r *Replica) defectIgnoreJournal() bool {
	return r.cfg.Defects.Has(defect.OlderOfferAccepted, defect.JournaledOpsDropped)
}

// defectSkipFinalCheck installs a snapshot that became obsolete while it was fetched.
func (r *Replica) defectSkipFinalCheck() bool { return r.cfg.Defects.Has(defect.PurgeRacesInstall) }
