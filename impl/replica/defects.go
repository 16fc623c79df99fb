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
func (c *Config) defectIgnoreIncarnation() bool { return c.Defects.Has(defect.IncarnationIgnored) }

// defectMishandleHeld reverses or drops the requests that were held back during a purge, before
// they are proposed.
func (p *proposer) defectMishandleHeld(defects defect.Set) {
	switch defects {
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
func (x *executor) defectDecideEarly(c *command) {
	if x.defects == 0 {
		return
	}
	switch c.Request.Kind {
	case op.Append:
		c.Hint = x.eng.Facts().End
	case op.Poll:
		if from, count, refusal, err := rules.PlanPoll(x.eng, &c.Request); err == nil && refusal == nil && count > 0 {
			c.Hint = from + op.Offset(count)
		}
	}
}

// Applying ops.

// defectExecuteRetry reports whether an injected bug executes a retried write again, instead of
// returning the saved reply.
func (x *executor) defectExecuteRetry(s session.Status) bool {
	return s == session.Retry && x.defects.Has(defect.RepeatExecuted)
}

// defectAlterMutation falsifies the client's reply to op n, or the op's effect on stored data, if
// one of the defects that do so is switched on.
func (x *executor) defectAlterMutation(n op.Number, c *command, reply *op.Reply, eff *engine.Effect) {
	d := x.defects
	if d == 0 {
		return
	}
	req, replayed := &c.Request, c.Origin != x.origin
	store := func(o op.Offset) engine.Effect {
		return engine.Effect{Kind: engine.Store, Key: req.Key, Position: rules.Position(x.eng.Facts(), o)}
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
		d == defect.BoundaryOutlives && x.belowInheritedBoundary(n):
		*eff = engine.Effect{}
	}
}

// belowInheritedBoundary reports whether an injected bug would treat the new op n as already purged.
// Raft indexes restart in each incarnation, but op numbers do not. The bug compares n's Raft index with
// the op number of an earlier incarnation's purge, so n appears to precede that purge.
func (x *executor) belowInheritedBoundary(n op.Number) bool {
	b, l := x.eng.Facts().Boundary, x.lineage
	return n > l.baseLast() && b <= l.baseLast() && l.indexOf(n) <= b
}

// defectLoseSessions is an injected bug that clears the client session table when a purge starts.
func (m *member) defectLoseSessions() {
	if m.cfg.Defects.Has(defect.SessionsLostAtPurge) && m.purger.Running() {
		m.sessions = session.NewTable(m.cfg.Sessions)
	}
}

// defectOvertakePurge makes the replica apply committed ops ahead of a purge that precedes them in
// the log.
func (m *member) defectOvertakePurge() bool {
	return m.purger.DefectPostponed() && m.ops.applied < m.ops.committed
}

// defectCompactPastCheckpoint treats every applied op as checkpointed, so that compaction drops ops
// that a restart would need.
func (m *member) defectCompactPastCheckpoint() {
	if m.cfg.Defects.Has(defect.CompactPastCheckpoint) {
		m.upkeep.checkpointed(m.ops.applied)
	}
}

// Reads.

// defectSkipReadIndex is an injected bug that lets new reads proceed without confirming that this
// replica still leads. It reports whether the bug is on.
func (q *reads) defectSkipReadIndex() bool {
	if !q.cfg.Defects.Has(defect.StaleRead) {
		return false
	}
	for _, rd := range q.fresh {
		rd.phase = planning
		q.add(rd)
	}
	q.fresh = nil
	return true
}

// defectEndFromRecords is an injected bug that answers 0 when a client asks for the latest offset
// of an empty partition.
func (q *reads) defectEndFromRecords(req *op.Request, reply *op.Reply) {
	if !q.cfg.Defects.Has(defect.EndFromRecords) || req.Which != op.LatestOffset {
		return
	}
	if f := q.eng.Facts(); f.Start == f.End && reply.Position.Offset == f.End {
		reply.Position.Offset = 0
	}
}

// defectMoveRead makes a poll below the start offset read from the start offset instead of failing.
func (q *reads) defectMoveRead(req *op.Request, refusal *op.Reply, from *op.Offset, count *uint32) bool {
	belowStart := req.Strategy == op.AtOffset && refusal.Code == op.OffsetOutOfRange && req.At.Offset < refusal.Start
	if !belowStart || !q.cfg.Defects.Has(defect.ReadMoved) {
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
func (c *Config) defectIgnoreShortJournal() bool { return c.Defects.Has(defect.CommitClamped) }

// defectJoinOnce makes a rejoining replica send its join request only once, without retries.
func (g *membership) defectJoinOnce() {
	if g.cfg.Defects.Has(defect.JoinOnce) {
		g.joinDelay = math.MaxInt
	}
}

// State transfer.

// defectOfferStaleState makes a leader that has not applied all committed ops offer its last
// checkpoint as a snapshot, and falsely claim that the snapshot includes those ops.
func (s *supplier) defectOfferStaleState(defects defect.Set) {
	if committed := s.standing.Must; defects.Has(defect.EmptyLeaderOverwrites) && s.standing.Applied < committed {
		s.state, s.standing.Applied = mislabeledEngine{s.state, committed}, committed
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
func (d *download) defectKeepStaleFetch() bool { return d.cfg.Defects.Has(defect.StalePullKept) }

// defectCompareWithApplied accepts a snapshot that is ahead of the last applied op, even if it is
// not ahead of the last committed op.
func (d *download) defectCompareWithApplied(own *transfer.Own) {
	if d.cfg.Defects.Has(defect.JournaledOpsDropped) {
		own.Committed = d.ops.applied
	}
}

// defectIgnoreJournal reports whether an injected bug accepts a snapshot whose last op is already
// in the journal. Installing it discards later entries that this replica may have acknowledged.
func (d *download) defectIgnoreJournal() bool {
	return d.cfg.Defects.Has(defect.OlderOfferAccepted, defect.JournaledOpsDropped)
}

// defectSkipFinalCheck installs a snapshot that became obsolete while it was fetched.
func (d *download) defectSkipFinalCheck() bool { return d.cfg.Defects.Has(defect.PurgeRacesInstall) }
