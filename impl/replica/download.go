package replica

import (
	"fmt"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/engine"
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
// and it may catch up in another way, so the snapshot is checked again before the install (install.go).

const (
	fetchTicks = 15 // ticks before an unanswered request is repeated
	fetchTries = 12 // unanswered requests until the fetch is abandoned
)

// download fetches snapshots into a staging directory.
type download struct {
	cfg   *Config
	dir   *datadir.Dir
	ops   *opLog
	eng   engine.Engine
	room  snapshotRoom
	retry *backoff
	out   *outbox
	log   *logger
	trace *tracer

	fetch   *fetch  // nil if no snapshot is being fetched
	staged  *staged // nil if no partial snapshot is on disk
	oldDirs bool    // there may be data directories that are no longer in use
}

// snapshotRoom is what download needs of the rules for a full disk. Each check returns a *NoRoomError, or nil.
type snapshotRoom interface {
	checkRoomForSnapshot(*transfer.Manifest) error
	checkRoomForChunk(*transfer.Chunk) error
	checkRoomToJournal([]raftlog.Entry) error
	// makeRoomFor frees what it can for a snapshot that has failed with noRoom. needed says that the log cannot replace it.
	makeRoomFor(m *transfer.Manifest, noRoom error, needed bool)
}

// fetch is the state of this replica's download of a snapshot that the leader has offered.
type fetch struct {
	from   uint64            // the member that made the offer
	needed bool              // Raft has offered it, because the leader lacks the next op
	delay  int               // ticks until the next request
	tries  int               // requests since the last answer
	pull   *transfer.Pull    // nil until a manifest is accepted
	parts  transfer.Assembly // of a large manifest
}

// staged describes the partly downloaded snapshot in the staging directory. It outlives a download
// attempt, so that the next attempt can resume.
type staged struct {
	op         op.Number
	generation op.Generation
}

// request begins to download the snapshot of the Raft member with ID from, unless a download from that
// member is already in progress. needed says that the log cannot replace that snapshot.
func (d *download) request(from uint64, needed bool) {
	if d.fetch == nil || d.fetch.from != from {
		d.abandon()
		d.fetch = &fetch{from: from}
		d.requestMissing()
	}
	d.fetch.needed = d.fetch.needed || needed
}

// pulling reports whether a manifest is accepted, and its snapshot is not installed yet.
func (d *download) pulling() bool { return d.fetch != nil && d.fetch.pull != nil }

// bytesLeft returns the bytes of the snapshot in progress that have yet to arrive.
func (d *download) bytesLeft() int64 {
	if !d.pulling() {
		return 0
	}
	return d.fetch.pull.Left()
}

// requestMissing requests the offered snapshot's manifest, or its chunks that have not arrived.
func (d *download) requestMissing() {
	f := d.fetch
	q := f.parts.Ask()
	if f.pull != nil {
		q = f.pull.Ask(true)
		if q == nil {
			return // everything has arrived
		}
	}
	f.tries++
	d.sendRequest(q)
}

// requestNext requests the next window of snapshot chunks if all those requested so far have
// arrived.
func (d *download) requestNext() {
	if !d.pulling() {
		return
	}
	if q := d.fetch.pull.Ask(false); q != nil {
		d.sendRequest(q)
	}
}

func (d *download) sendRequest(q *transfer.Request) {
	d.fetch.delay = fetchTicks
	d.out.send(memberid.Machine(d.fetch.from), Message{Member: d.dir.Member.ID, Transfer: &transfer.Message{Request: q}})
}

// abandon ends the snapshot download, if there is one. The data received so far stays on disk
// for the next attempt.
func (d *download) abandon() {
	f := d.fetch
	d.fetch = nil
	if f != nil && f.pull != nil {
		f.pull.Close()
		d.trace.emit(observe.Event{Action: observe.DropTransfer, Op: f.pull.Manifest().Point.Applied})
	}
}

// abandonStale ends the fetch of a snapshot that is no longer offered.
func (d *download) abandonStale() {
	if !d.defectKeepStaleFetch() {
		d.abandon()
	}
}

// tick repeats unanswered requests for parts of a snapshot. It abandons the download if the
// sender stays silent or no longer leads, and discards a partial snapshot that has become obsolete.
func (d *download) tick(leader uint64) {
	f := d.fetch
	if f == nil {
		if d.staged != nil && d.obsolete(d.staged) {
			d.discardStaged()
		}
		return
	}
	if leader != 0 && leader != f.from || f.tries >= fetchTries {
		d.abandonStale()
		return
	}
	f.delay--
	if f.delay <= 0 {
		d.requestMissing()
	}
}

// receive handles a message of the replica that sends the snapshot.
func (d *download) receive(m *Message) error {
	t, f := m.Transfer, d.fetch
	switch {
	case f == nil || m.Member != f.from:
	case t.Drop != nil:
		if f.pull != nil && t.Drop.Offer == f.pull.Manifest().ID() { // the sender withdrew it
			d.abandonStale()
			d.request(m.Member, true)
		}
	case t.Part != nil && f.pull == nil:
		return d.receivePart(t.Part)
	case t.Offer != nil && f.pull == nil:
		return d.receiveOffer(t)
	case t.Chunk != nil && f.pull != nil:
		if err := d.room.checkRoomForChunk(t.Chunk); err != nil {
			return d.failed(err)
		}
		stored, err := f.pull.Take(t.Chunk)
		if err != nil {
			return d.failed(err)
		}
		if stored {
			f.tries = 0
		}
		d.requestNext()
	}
	return nil
}

// receivePart takes a part of a large manifest.
func (d *download) receivePart(p *transfer.Part) error {
	offer, stored, err := d.fetch.parts.Take(p)
	switch {
	case err != nil:
		return d.failed(err)
	case offer != nil:
		return d.receiveOffer(offer)
	case stored:
		d.fetch.tries = 0
		d.requestMissing()
	}
	return nil
}

// receiveOffer refuses a manifest, or begins to download its snapshot.
func (d *download) receiveOffer(t *transfer.Message) error {
	d.fetch.tries = 0
	if err := t.CheckOffer(); err != nil {
		return d.failed(err)
	}
	if err := d.room.checkRoomForSnapshot(t.Offer); err != nil {
		return d.snapshotDoesNotFit(t.Offer, err)
	}
	if err := d.beginPull(t.Offer); err != nil {
		return d.failed(err)
	}
	return nil
}

// snapshotDoesNotFit ends a fetch whose snapshot has no room, and makes room for the next attempt if it can.
func (d *download) snapshotDoesNotFit(m *transfer.Manifest, noRoom error) error {
	if err := d.checkFresh(m); err != nil {
		return d.failed(err)
	}
	if d.staged != nil {
		return d.failed(noRoom) // discards the partial snapshot, which may make room
	}
	needed := d.fetch.needed
	d.abandon()
	d.room.makeRoomFor(m, noRoom, needed)
	return nil
}

// refuseForeign traces the refusal of a snapshot of another incarnation, if t offers one.
func (d *download) refuseForeign(t *transfer.Message) {
	if t != nil && t.Offer != nil && t.CheckOffer() == nil {
		own := d.ownState()
		if reason, ok := transfer.Refused(own.Fresh(t.Offer)); ok {
			d.trace.emit(refusalEvent(reason))
		}
	}
}

// ownState returns this replica's state, for deciding whether an offered snapshot is newer.
func (d *download) ownState() transfer.Own {
	own := transfer.Own{Incarnation: d.cfg.Incarnation, Committed: d.ops.reachable(), Facts: d.eng.Facts(), Agrees: d.cfg.Design.Agrees(), Defects: d.cfg.Defects}
	d.defectCompareWithApplied(&own)
	return own
}

// checkFresh refuses a snapshot that is not ahead of this replica. It also refuses one whose
// last op is in the journal, even uncommitted: installing it would discard later entries that
// this replica may have acknowledged.
func (d *download) checkFresh(m *transfer.Manifest) error {
	own := d.ownState()
	if err := own.Fresh(m); err != nil || d.defectIgnoreJournal() {
		return err
	}
	if held := d.heldUpTo(m); held >= m.Point.Applied {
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
func (d *download) heldUpTo(m *transfer.Manifest) op.Number {
	if d.ops.needsSnapshot() {
		return d.ops.reachable()
	}
	n := m.Point.Applied - d.ops.shift
	if term, err := d.ops.jr.Term(n); err == nil && term == m.Term && n <= d.ops.jr.Last() {
		return d.ops.last()
	}
	return d.ops.committed
}

// beginPull accepts the manifest of a snapshot and begins the download. It reuses the staging
// directory of an earlier attempt.
func (d *download) beginPull(m *transfer.Manifest) error {
	if err := d.checkFresh(m); err != nil {
		return err
	}
	if err := d.cfg.checkExtra(m); err != nil {
		return err
	}
	resume := d.staged != nil
	d.staged = &staged{m.Point.Applied, m.Point.Generation}
	if err := d.dir.BeginStaging(resume); err != nil {
		return err
	}
	p, err := transfer.Begin(d.cfg.pullOptions(d.dir, d.dir.Staging), m, d.ownState())
	if err != nil {
		return err
	}
	d.fetch.pull = p
	kind, peer := "begun", memberid.Machine(d.fetch.from)
	if resume && p.Left() < m.Bytes()-segment.FirstByte {
		kind = "resumed"
	}
	d.trace.emit(observe.Event{
		Action: observe.StageManifest, Op: m.Point.Applied, Term: m.Term, Generation: m.Point.Generation, Boundary: m.Point.Boundary,
		Kind: kind, Count: int(p.Left()), Last: d.heldUpTo(m), Key: d.dir.Staging, Peer: peer,
	})
	d.requestNext()
	return nil
}

// checkExtra refuses a snapshot whose sessions and members this replica cannot decode. It could not
// start from such a snapshot.
func (c *Config) checkExtra(m *transfer.Manifest) error {
	if _, _, err := c.decodeExtra(m.Point.Extra); err != nil {
		return &transfer.Refusal{Reason: transfer.Contradiction, What: "metadata of the snapshot", Want: "sessions and members", Got: err}
	}
	return nil
}

// pullOptions returns the options for writing a snapshot into the named data directory.
func (c *Config) pullOptions(dir *datadir.Dir, dataDir string) transfer.PullOptions {
	return transfer.PullOptions{Engine: dir.EngineOptions(dataDir), Import: c.design().Storage.Import, Window: c.Transfer.Window}
}

// failed handles a refused snapshot, or a disk error during its download. After a disk error
// the staging directory is discarded, and the replica stops if it is unknown what is durable.
func (d *download) failed(err error) error {
	if reason, ok := transfer.Refused(err); ok {
		d.log.failure(hclog.Debug, "refused a snapshot", err)
		d.trace.emit(refusalEvent(reason))
		if !reason.Again() {
			d.abandon()
		}
		return nil
	}
	d.abandon()
	d.discardStaged()
	return d.retry.after(err)
}

// obsolete reports whether the partly downloaded snapshot s is no longer useful, because this
// replica has reached its last op or a later generation.
func (d *download) obsolete(s *staged) bool {
	return d.ops.reachable() >= s.op || d.eng.Facts().Generation > s.generation
}

func (d *download) discardStaged() { d.staged, d.dir.Staging, d.oldDirs = nil, "", true }

// findStaged looks at startup for a partial snapshot that is still useful.
func (d *download) findStaged() error {
	found, err := d.dir.FindLeftovers()
	if err != nil {
		return err
	}
	d.oldDirs = d.cfg.Compact.On() || found.Any
	if m := found.Manifest; m != nil {
		if s := (&staged{m.Point.Applied, m.Point.Generation}); !d.obsolete(s) {
			d.staged, d.dir.Staging = s, found.Name
		}
	}
	return nil
}

// fetched reports whether all messages of a snapshot have arrived.
func (d *download) fetched() bool { return d.pulling() && d.bytesLeft() == 0 }

// release closes the files of the snapshot in progress.
func (d *download) release() {
	if d.pulling() {
		d.fetch.pull.Close()
	}
}
