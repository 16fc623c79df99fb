package replica

import (
	"cmp"
	"errors"

	"purgelab/impl/consensus"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// openMember opens the replica under the Raft ID that is stored on its disk. On an error it leaves
// no file open. The member emits no trace event before member.start.
func (s *startup) openMember() (mode, error) {
	m := &member{opening: s.opening(), cause: s.cause, trace: tracer{cfg: &s.cfg, out: &s.out}}
	m.raft.id, m.ops.own, m.ops.current = s.dir.Member.ID, s.cfg.Incarnation, s.cfg.Incarnation
	for _, stage := range []func() error{m.openStorage, m.validateStorage, m.startConsensus, m.download.findStaged, m.dir.RecordOpened} {
		if err := stage(); err != nil {
			return nil, errors.Join(err, m.release())
		}
	}
	return m, nil
}

// openStorage opens the journal, the log inherited from the previous incarnation, and the storage
// engine.
func (m *member) openStorage() (err error) {
	cfg := &m.cfg
	if cfg.Volatile() {
		// An interrupted wipe leaves a journal that looks corrupt, so this check comes first.
		if err := m.dir.CheckShutdown(cfg.BootID); err != nil {
			return publicError(err)
		}
	}
	if err := m.dir.CheckJournal(); err != nil {
		return err
	}
	m.ops.jr, m.report.Journal, err = journal.Open(journal.Options{
		FS: cfg.FS, Dir: m.dir.JournalPath(), Identity: m.dir.Identity, FileBytes: cfg.JournalBytes, Room: cfg.JournalRoom,
		Defects: cfg.Defects, Logger: cfg.Logger,
	})
	if err != nil {
		return err
	}
	if cfg.Policy.acksBeforeSync() {
		if err := m.dir.RecordBoot(cfg.BootID, m.report.Journal.Frames > 0); err != nil {
			return publicError(err)
		}
	}
	if cfg.Base != nil {
		if err := m.ops.open(&m.dir); err != nil {
			return err
		}
	}
	o := m.dir.EngineOptions(m.dir.Member.DataDir)
	o.HighestOp = m.ops.last
	if m.eng, m.report.Engine, err = m.design.Storage.Open(o); err != nil {
		return err
	}
	for _, torn := range []*corrupt.Error{m.report.Engine.Segments.Torn, m.report.Engine.Bookmarks.Torn} {
		if torn != nil {
			m.log.warn("truncated a torn write, which the journal restores", "error", torn)
		}
	}
	m.store.remote, _ = m.eng.(engine.Remote)
	m.upkeep.backlog, _ = m.eng.(engine.Backlogger)
	m.reads.bounded, _ = m.eng.(engine.BoundedReader)
	if err := m.dir.VerifyIfFlagged(m.eng); err != nil {
		return err
	}
	m.discards = discard.Wrap(m.eng)
	m.eng = m.discards
	if cfg.Base != nil {
		m.eng = &inheritedEngine{Engine: m.eng, lineage: &m.ops.lineage}
	}
	m.connectParts()
	return nil
}

// validateStorage restores the state in the checkpoint, and checks that the checkpoint is
// consistent with the log: both the journal and the ops copied from earlier incarnations.
func (m *member) validateStorage() error {
	f := m.eng.Facts()
	if f.Front > m.ops.last() && !m.cfg.defectIgnoreShortJournal() {
		return &ForgottenError{Front: f.Front, Last: m.ops.last()}
	}
	if err := m.restoreExtra(m.eng.Extra()); err != nil {
		return err
	}
	// The op that made this member a voter may have arrived inside a snapshot.
	joined, err := m.group.checkJoined(m.group.applied)
	if err != nil {
		return err
	}
	if joined {
		m.store.sweep()
	}
	if base := m.ops.base; base != nil && f.Applied < base.First()-1 {
		return &StatelessError{Used: m.report.Journal.Frames > 0, Applied: f.Applied, Base: base.First() - 1}
	}
	return m.checkMarker(&f)
}

func (m *member) startConsensus() error {
	cfg, l, f := &m.cfg, &m.ops.lineage, m.eng.Facts()
	l.announced = f.Applied > l.baseLast()
	m.ops.applied = f.Applied
	m.proposer = proposer{origin: cfg.Rand.Uint64(), waiting: map[uint64]uint64{}}
	m.reads.base = cfg.Rand.Uint64() &^ 0xffffffff
	m.executor = executor{defects: cfg.Defects, origin: m.proposer.origin, eng: m.eng, lineage: l}
	if d := m.discards.Record(); d != nil {
		var err error
		if m.ops.unanswerable, err = m.dir.FirstUnanswerable(m.ops.jr, m.ops.shift, f.Applied, d); err != nil {
			return err
		}
	}
	return m.startNode()
}

// startNode starts Raft on the journal.
func (m *member) startNode() error {
	cfg, l := &m.cfg, &m.ops.lineage
	after, members, err := m.ops.resumePoint(m.group.applied)
	if err != nil {
		return err
	}
	m.ops.committed = l.opOf(after) // the whole base counts as committed
	committed := m.eng.Facts().Front
	if d := m.discards.Record(); d != nil && !m.disk.lacksRemoval() {
		committed = max(committed, d.Op)
	}
	m.raft.Node, err = consensus.New(consensus.Config{
		ID: m.dir.Member.ID, Members: members, Log: bootLog{m.ops.jr, l.indexOf(committed)}, Applied: after,
		Persisted: cfg.Policy.persisted(), Forgot: m.dir.Forgot, Rand: cfg.Rand,
		HeartbeatTicks: cfg.HeartbeatTicks, ElectionTicks: cfg.ElectionTicks, Defects: cfg.Defects, Logger: cfg.Logger,
	})
	return err
}

// start is called when the member has become the replica's mode. It schedules the disk work that a crash may have
// interrupted, and emits the trace events of the startup.
func (m *member) start() {
	f := m.eng.Facts()
	m.upkeep.resume(m.report.Engine.Segments.Unread > 0)
	m.report.Suspect, m.report.Unusable = m.suspect, m.cause.unusable
	if in := m.cause.installed; in != nil {
		n, term := in.manifest.Point.Applied, in.manifest.Term
		m.trace.emit(observe.Event{Action: observe.CommitInstall, Op: n, Term: term, Last: in.held, Key: m.dir.Member.DataDir})
		drop := &transfer.Message{Drop: &transfer.Drop{Offer: in.manifest.ID()}}
		m.out.send(memberid.Machine(in.from), Message{Member: m.raft.id, Transfer: drop})
	}
	// A new member may have crashed after writing its record, before its first startup. A member
	// that has replayed ops of its base has started before, although its journal is empty. If the
	// last of them was a purge in place, the engine has just finished it, so Front no longer shows that.
	replayed := f.Front > f.Applied || m.report.Engine.Resumed != nil
	unused := m.report.Journal.Frames == 0 && !replayed
	if !datadir.FromTransfer(m.dir.Member.DataDir) && (m.suspect != nil || m.dir.Member.Joining && unused) {
		m.trace.emit(observe.Event{Action: observe.Rejoin, Err: m.suspect})
	}
	m.traceStartup()
	m.trace.journalSync(&m.ops)
	if f.Resetting > 0 {
		m.purger.Learn(Intent{Generation: f.Resetting})
	}
	m.ops.advanceLineage(m.eng, &m.trace)
	m.checkServing()
	m.purger.Adopt(&m.intents) // only now, so that a member that is reopened serves as early as one that has restarted
	m.cause.installed = nil    // its manifest may be large
}

// bootLog wraps the journal that Raft reads at startup, to correct the saved commit index, which
// may be stale. It raises that index to the last op whose changes are in the storage engine, or for
// which messages were discarded. That is safe because only committed ops have such effects.
type bootLog struct {
	*journal.Journal
	front op.Number
}

func (l bootLog) State() raftlog.State {
	s := l.Journal.State()
	s.Commit = max(s.Commit, l.front)
	return s
}

// traceStartup emits trace events for the state that startup found on the disk, and for the steps of
// an interrupted purge that startup completed.
func (m *member) traceStartup() {
	if !m.trace.on() {
		return
	}
	f, found := m.eng.Facts(), &m.report.Engine
	if m.cause.baseSnapshot && f.Applied > journal.Bootstrap {
		m.trace.emit(observe.Event{Action: observe.CopyState, Op: f.Applied})
	}
	e := observe.Event{Action: observe.Boot, Kind: found.Marker.State.String(), Op: f.Boundary, Count: len(m.eng.Bookmarks()), Front: f.Front}
	if f.Pending != nil {
		e.Op = f.Pending.Boundary
	}
	if name := m.dir.Member.DataDir; datadir.FromTransfer(name) {
		e.Key = name
	}
	m.purger.DescribeBoot(&e, found, m.ops.jr.Last())
	before := cmp.Or(found.Resumed, &f)
	m.trace.emitIn(before, e)
	for _, action := range found.Did {
		if action == observe.PurgeComplete {
			before = &f
		}
		m.trace.emitIn(before, observe.Event{Action: action, Op: f.Boundary, Generation: f.Generation})
	}
	if m.cause.baseSnapshot {
		m.ops.traceStartsAtSnapshot(&m.trace)
	}
}
