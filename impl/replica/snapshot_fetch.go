package replica

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file is the receiving side of a state transfer (package transfer). It runs when the
// leader has compacted the ops that this replica needs next.
//
//	leader                         this replica
//	  ── raft's snapshot offer ──►
//	  ◄─ request for a manifest ──   repeated until it is answered
//	  ── manifest ───────────────►   refuses it, or begins a staging directory
//	  ◄─ request for chunks ──────
//	  ── chunks ─────────────────►   stores them, writes the rest, and installs
//	  ◄─ drop ────────────────────   the leader releases the checkpoint
//
// Until the install, this replica is a normal member with its old log and state. It votes,
// and it may catch up in another way, so the snapshot is checked again before the install.
//
// The install creates a journal that starts after the snapshot and holds this member's term
// and vote, and then switches data directories. Both happen in one step, so that no vote is
// cast in between. The replica then starts again from the new directory.

const (
	fetchTicks = 15 // ticks before an unanswered request is repeated
	fetchTries = 12 // unanswered requests until the fetch is abandoned
)

// fetch is the state of this replica's download of a snapshot that the leader has offered.
type fetch struct {
	from   uint64         // the member that made the offer
	needed bool           // Raft has offered it, because the leader lacks the next op
	delay  int            // ticks until the next request
	tries  int            // requests since the last answer
	pull   *transfer.Pull // nil until a manifest is accepted
}

// staged describes the partly downloaded snapshot in the staging directory. It outlives a download
// attempt, so that the next attempt can resume.
type staged struct {
	op         op.Number
	generation op.Generation
}

// offered begins to download the snapshot that the Raft member with ID from has offered, unless a
// download from that member is already in progress.
func (r *Replica) offered(from uint64) {
	r.beginFetch(from)
	r.fetch.needed = true
}

func (r *Replica) beginFetch(from uint64) {
	if r.fetch != nil && r.fetch.from == from {
		return
	}
	r.abandonFetch()
	r.fetch = &fetch{from: from}
	r.requestMissing()
}

// requestMissing requests the offered snapshot's manifest, or its chunks that have not arrived.
func (r *Replica) requestMissing() {
	f := r.fetch
	q := &transfer.Request{}
	if f.pull != nil {
		if q = f.pull.Ask(true); q == nil {
			return // everything has arrived
		}
	}
	f.tries++
	r.sendFetchRequest(memberid.Machine(f.from), q)
}

// requestNext requests the next window of snapshot chunks if all those requested so far have
// arrived.
func (r *Replica) requestNext(to int) {
	if q := r.fetch.pull.Ask(false); q != nil {
		r.sendFetchRequest(to, q)
	}
}

func (r *Replica) sendFetchRequest(to int, q *transfer.Request) {
	r.fetch.delay = fetchTicks
	r.sendTransfer(to, &transfer.Message{Request: q})
}

// abandonFetch ends the snapshot download, if there is one. The data received so far stays on disk
// for the next attempt.
func (r *Replica) abandonFetch() {
	f := r.fetch
	r.fetch = nil
	if f != nil && f.pull != nil {
		f.pull.Close()
		r.emit(observe.Event{Action: observe.DropTransfer, Op: f.pull.Manifest().Point.Applied})
	}
}

// abandonStaleFetch ends the fetch of a snapshot that is no longer offered.
func (r *Replica) abandonStaleFetch() {
	if !r.defectKeepStaleFetch() {
		r.abandonFetch()
	}
}

// tickFetch repeats unanswered requests for parts of a snapshot. It abandons the download if the
// sender stays silent or no longer leads, and discards a partial snapshot that has become obsolete.
func (r *Replica) tickFetch() {
	f := r.fetch
	if f == nil {
		if r.staged != nil && r.obsolete(r.staged) {
			r.discardStaged()
		}
		return
	}
	if lead := r.node.Status().Leader; lead != 0 && lead != f.from || f.tries >= fetchTries {
		r.abandonStaleFetch()
		return
	}
	if f.delay--; f.delay <= 0 {
		r.requestMissing()
	}
}

// receiveTransfer handles a message of a snapshot transfer, whether this replica sends or receives
// the snapshot.
func (r *Replica) receiveTransfer(m *Message) error {
	t, f := m.Transfer, r.fetch
	switch {
	case t.Request != nil:
		return r.serveSnapshot(m, t.Request)
	case t.Drop != nil && r.offers.holds(m.Member, t.Drop.Offer):
		r.offerInstalled(m.Member)
	case f == nil || m.Member != f.from:
	case t.Drop != nil:
		if f.pull != nil && t.Drop.Offer == f.pull.Manifest().ID() { // the sender withdrew it
			r.abandonStaleFetch()
			r.offered(m.Member)
		}
	case t.Offer != nil && f.pull == nil:
		f.tries = 0
		if err := t.CheckOffer(); err != nil {
			return r.fetchFailed(err)
		}
		r.space.askedTerm, r.space.shortage = r.raft.term, shortage{}
		if err := r.checkRoomForSnapshot(t.Offer); err != nil {
			return r.snapshotDoesNotFit(t.Offer, err)
		}
		if err := r.beginPull(t.Offer); err != nil {
			return r.fetchFailed(err)
		}
	case t.Chunk != nil && f.pull != nil:
		if err := r.checkRoomForChunk(t.Chunk); err != nil {
			return r.fetchFailed(err)
		}
		stored, err := f.pull.Take(t.Chunk)
		if err != nil {
			return r.fetchFailed(err)
		}
		if stored {
			f.tries = 0
		}
		r.requestNext(m.From)
	}
	return nil
}

// snapshotDoesNotFit ends a fetch whose snapshot has no room, and makes room for the next attempt if it can.
func (r *Replica) snapshotDoesNotFit(m *transfer.Manifest, noRoom error) error {
	if err := r.checkFresh(m); err != nil {
		return r.fetchFailed(err)
	}
	if r.staged != nil {
		return r.fetchFailed(noRoom) // discards the partial snapshot, which may make room
	}
	needed := r.fetch.needed
	r.abandonFetch()
	if r.makeRoomFor(m) {
		noRoom = nil
	} else {
		r.warnRetry("cannot catch up", noRoom)
	}
	if needed {
		r.space.shortage = shortage{shortageTicks, noRoom}
	}
	return nil
}

// otherIncarnation drops a message from another incarnation of the partition. If the message offers
// a snapshot, the refusal is traced.
func (r *Replica) otherIncarnation(m *Message) {
	r.log.Debug("dropped a message of another incarnation", "from", m.From, "incarnation", m.Incarnation)
	if t := m.Transfer; t != nil && t.Offer != nil && t.CheckOffer() == nil {
		own := r.ownState()
		if reason, ok := transfer.Refused(own.Fresh(t.Offer)); ok {
			r.emit(refusalEvent(reason))
		}
	}
}

// ownState returns this replica's state, for deciding whether an offered snapshot is newer.
func (r *Replica) ownState() transfer.Own {
	own := transfer.Own{Incarnation: r.cfg.Incarnation, Committed: r.reachable(), Facts: r.eng.Facts(), Agrees: r.design.LogsPurges, Defects: r.cfg.Defects}
	r.defectCompareWithApplied(&own)
	return own
}

// checkFresh refuses a snapshot that is not ahead of this replica. It also refuses one whose
// last op is in the journal, even uncommitted: installing it would discard later entries that
// this replica may have acknowledged.
func (r *Replica) checkFresh(m *transfer.Manifest) error {
	own := r.ownState()
	if err := own.Fresh(m); err != nil || r.defectIgnoreJournal() {
		return err
	}
	if held := r.heldUpTo(m); held >= m.Point.Applied {
		return &transfer.Refusal{
			Reason: transfer.NotAbove, What: fmt.Sprintf("last op of the snapshot (term %d)", m.Term),
			Want: fmt.Sprintf("an op beyond the local log, which ends at %d", held), Got: m.Point.Applied,
		}
	}
	return nil
}

// heldUpTo returns the last op that this replica must not lose by installing snapshot m. A snapshot
// that ends at or before that op is refused. Normally it is the last committed op. If the local log
// already contains m's last op, it is the end of the log, so m is always refused. A stranded
// replica needs such a snapshot, and keeps the later entries.
func (r *Replica) heldUpTo(m *transfer.Manifest) op.Number {
	if r.stranded() {
		return r.reachable()
	}
	n := m.Point.Applied - r.lineage.shift
	if term, err := r.jr.Term(n); err == nil && term == m.Term && n <= r.jr.Last() {
		return r.lastOp()
	}
	return r.committed
}

// beginPull accepts the manifest of a snapshot and begins the download. It reuses the staging
// directory of an earlier attempt.
func (r *Replica) beginPull(m *transfer.Manifest) error {
	if err := r.checkFresh(m); err != nil {
		return err
	}
	if err := r.checkExtra(m); err != nil {
		return err
	}
	resume := r.staged != nil
	r.staged = &staged{m.Point.Applied, m.Point.Generation}
	if err := r.dir.BeginStaging(resume); err != nil {
		return err
	}
	p, err := transfer.Begin(r.pullOptions(r.dir.Staging), m, r.ownState())
	if err != nil {
		return err
	}
	r.fetch.pull = p
	kind, peer := "begun", memberid.Machine(r.fetch.from)
	if resume && p.Left() < m.Bytes()-segment.FirstByte {
		kind = "resumed"
	}
	r.emit(observe.Event{
		Action: observe.StageManifest, Op: m.Point.Applied, Term: m.Term, Generation: m.Point.Generation, Boundary: m.Point.Boundary,
		Kind: kind, Count: int(p.Left()), Last: r.heldUpTo(m), Key: r.dir.Staging, Peer: peer,
	})
	r.requestNext(peer)
	return nil
}

// checkExtra refuses a snapshot whose sessions and members this replica cannot decode. It could not
// start from such a snapshot.
func (r *Replica) checkExtra(m *transfer.Manifest) error {
	if _, _, err := r.cfg.decodeExtra(m.Point.Extra); err != nil {
		return &transfer.Refusal{Reason: transfer.Contradiction, What: "metadata of the snapshot", Want: "sessions and members", Got: err}
	}
	return nil
}

// pullOptions returns the options for writing a snapshot into the named data directory.
func (r *Replica) pullOptions(dataDir string) transfer.PullOptions {
	return transfer.PullOptions{Engine: r.dir.EngineOptions(dataDir), Import: r.design.Storage.Import, Window: r.cfg.Transfer.Window}
}

// fetchFailed handles a refused snapshot, or a disk error during its download. After a disk error
// the staging directory is discarded, and the replica stops if it is unknown what is durable.
func (r *Replica) fetchFailed(err error) error {
	if reason, ok := transfer.Refused(err); ok {
		r.logError(hclog.Debug, "refused a snapshot", err)
		r.emit(refusalEvent(reason))
		if !reason.Again() {
			r.abandonFetch()
		}
		return nil
	}
	r.abandonFetch()
	r.discardStaged()
	return r.retryUpkeep(err)
}

// obsolete reports whether the partly downloaded snapshot s is no longer useful, because this
// replica has reached its last op or a later generation.
func (r *Replica) obsolete(s *staged) bool {
	return r.reachable() >= s.op || r.eng.Facts().Generation > s.generation
}

func (r *Replica) discardStaged() { r.staged, r.dir.Staging, r.upkeep.oldDirs = nil, "", true }

// findStaged looks at startup for a partial snapshot that is still useful.
func (r *Replica) findStaged() error {
	found, err := r.dir.FindLeftovers()
	if err != nil {
		return err
	}
	r.upkeep.oldDirs = r.cfg.Compact.On() || found.Any
	if m := found.Manifest; m != nil {
		if s := (&staged{m.Point.Applied, m.Point.Generation}); !r.obsolete(s) {
			r.staged, r.dir.Staging = s, found.Name
		}
	}
	return nil
}

// fetched reports whether all messages of a snapshot have arrived.
func (r *Replica) fetched() bool {
	return r.fetch != nil && r.fetch.pull != nil && r.fetch.pull.Left() == 0
}

// stageStep takes one step of writing the bookmarks and the checkpoint of a fetched snapshot.
func (r *Replica) stageStep() (done bool, err error) {
	done, action, err := r.fetch.pull.Step()
	if errors.Is(err, engine.ErrPending) {
		return false, r.retryUpkeep(err)
	}
	if err != nil {
		return false, r.fetchFailed(err)
	}
	r.out.Synced = true
	if action != "" {
		r.emit(observe.Event{Action: action, Op: r.fetch.pull.Manifest().Point.Applied})
	}
	return done, nil
}

// installStep takes one step of writing a downloaded snapshot to disk, and installs the snapshot
// once it is complete.
func (r *Replica) installStep() error {
	if done, err := r.stageStep(); !done || err != nil || r.raft.stage != idle {
		return err
	}
	m := r.fetch.pull.Manifest()
	if err := r.checkFresh(m); err != nil && !r.defectSkipFinalCheck() {
		r.discardStaged()
		return r.fetchFailed(err)
	}
	return r.install(m)
}

// install installs the downloaded snapshot m: it makes the download directory the replica's data
// directory, and reopens the replica from it. Once that switch has begun, any error stops the
// replica, and the next startup finds out which directory is in use.
func (r *Replica) install(m *transfer.Manifest) error {
	f, held := r.fetch, r.heldUpTo(m)
	state := r.jr.State()
	state.Commit = m.Point.Applied - r.lineage.shift
	if m.Term > state.Term { // this member cannot have voted in a term that it has not seen
		state.Term, state.Vote = m.Term, 0
	}
	f.pull.Close()
	err := r.dir.BeginStagedJournal(state.Commit, m.Term, state)
	if err == nil {
		err = r.stageTail(m)
	}
	if errors.Is(err, record.ErrNotSynced) {
		return err
	} else if err != nil {
		return r.fetchFailed(err)
	}
	s := startup{cfg: r.cfg}
	if s.dir, err = r.dir.SwitchToStaged(); err != nil {
		return fmt.Errorf("install the snapshot of op %d: %w", m.Point.Applied, err)
	}
	if err := r.Release(); err != nil {
		return err
	}
	var startupEvents eventBuffer // they follow CommitInstall in the trace
	if r.cfg.Sink != nil {
		s.cfg.Sink = &startupEvents
	}
	next, err := s.openMember()
	if err != nil {
		return fmt.Errorf("open the installed snapshot of op %d: %w", m.Point.Applied, err)
	}
	next.report.Suspect, next.cfg.Sink, next.upkeep.oldDirs = r.report.Suspect, r.cfg.Sink, true
	next.skipping.safe = r.skipping.safe
	r.replaceWith(next)
	r.emit(observe.Event{Action: observe.CommitInstall, Op: m.Point.Applied, Term: m.Term, Last: held, Key: r.dir.Member.DataDir})
	for _, e := range startupEvents {
		e.Time = r.now
		r.cfg.Sink.Observe(e)
	}
	r.sendTransfer(memberid.Machine(f.from), &transfer.Message{Drop: &transfer.Drop{Offer: m.ID()}})
	return nil
}
