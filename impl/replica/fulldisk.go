package replica

import (
	"errors"
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/discard"
	"purgelab/model/op"
)

// A disk counts as full when only its reserve is free (Config.Space). The reserve is for
// everything but messages, so that reads, elections, purges and deletions keep working:
//
//   - A follower tells the leader in each response whether its disk is full.
//   - The leader refuses an append with StorageError if its own disk lacks the room, or if it
//     could not commit without a follower whose disk is full.
//   - It withholds appends from such a follower, which then lags, unless no removal could commit
//     without them. It does send the ops up to the last deletion, or a snapshot, because those
//     free the follower's disk (followers.go).
//   - A follower takes only what fits (room.go), and frees the removed messages first (discard.go).
//   - If no majority takes the appends in the log, the leader gives way, or followers skip them (giveway.go, skip.go).
//
// To raft, a withheld message is a lost one, so none of this affects safety.

const (
	// askTicks is the least time between two requests for a snapshot that the leader has not offered.
	askTicks = 2 * fetchTicks
	// After knownTicks, the replica has freed what it can of the removals that it has applied since its startup.
	knownTicks = 3 * removalTicks
	// A disk that is full for longTicks is not being freed by any removal that the replica has applied.
	longTicks = 300
	// shortageTicks is how long a snapshot that did not fit counts. The leader repeats its offer sooner.
	shortageTicks = 2 * idleTicks
)

// Space is the free space of a disk, in bytes.
type Space struct {
	// Spare is what is free beyond the reserve. It is negative if the disk counts as full.
	Spare   int64
	Reserve int64
}

// diskFullMark is the value that a follower puts in the Vote field of a raft response to tell the
// leader that its disk is full. Raft does not use that field between members, and earlier releases
// ignore it. strandedMark says that the follower also needs a snapshot.
const (
	diskFullMark = 1
	strandedMark = 2
)

var errDiskFull = errors.New("the disk of the leader, or of a follower that it needs, is full; " + fullDiskAdvice)

// fullDisk has the rules for a replica's own full disk: what it still takes, and how it frees space.
type fullDisk struct {
	cfg       *Config
	dir       *datadir.Dir
	ops       *opLog
	raft      *raftState
	discards  *discard.Engine
	inStore   bool     // the messages are in a store, and not on this disk
	safe      *entryID // the last op that the replica knows to be safe; see skip.go
	journal   journalSpace
	snapshots snapshotSource
	log       *logger
	trace     *tracer

	full      bool  // the disk was full at the last tick
	refused   int64 // the spare bytes that the last refused append needed, until the disk has them; otherwise 0
	fullTicks int   // for how long the disk has been full, or has lacked those bytes

	// On a follower.
	incoming  incoming
	askDelay  int    // ticks until it may ask for a snapshot again
	askedTerm uint64 // the term in which it last got a manifest
	shortage  shortage

	discarding discarding
	skipping   skipping
}

// journalSpace frees the journal's copy of applied messages; see removal.go.
type journalSpace interface {
	dropJournalUpTo(op.Number) (frees bool)
	dropUnsampled()
	freeing() bool
}

// snapshotSource fetches the leader's snapshot; see download.go.
type snapshotSource interface {
	request(from uint64, needed bool)
	bytesLeft() int64
}

// shortage describes a snapshot that Raft has offered, and that did not fit.
type shortage struct {
	ticks int   // for which it still counts; 0 if there is none
	err   error // nil if the replica has found something to free
}

func (d *fullDisk) tick() {
	d.skipping.tick()
	spare := int64(math.MaxInt64)
	if d.cfg.Space != nil {
		spare = d.cfg.Space().Spare
	}
	d.full = spare < 0
	d.askDelay, d.shortage.ticks = max(0, d.askDelay-1), max(0, d.shortage.ticks-1)
	if (d.ops.applied == d.ops.last() || d.ops.atImpasse()) && d.incoming.toJournal == 0 {
		d.incoming.toSegments = 0 // it may have counted entries that Raft has rejected
	}
	d.fullTicks++
	if spare >= d.refused {
		d.fullTicks, d.refused = 0, 0
	}
	if d.shortage.ticks > 0 && d.shortage.err == nil {
		d.askForSnapshot(false) // it may fit by now
	}
	d.findForgottenRemovals()
	// After a discard, the replica may run out of room again before it reaches the removal.
	if d.ops.awaitsRoom() && d.discards.Record() != nil {
		d.journal.dropJournalUpTo(d.ops.applied)
	}
	if d.ops.needsSnapshot() {
		d.askForSnapshot(true)
	}
}

// findForgottenRemovals frees, on a full disk, messages whose removal preceded a restart. A replica then does not know
// which ops held them, so it keeps them in its journal, and as leader it does not tell a full follower. It also frees the
// appends that an election has dropped.
func (d *fullDisk) findForgottenRemovals() {
	if d.fullTicks >= knownTicks && d.discards.Facts().Start > 0 {
		d.journal.dropUnsampled()
	}
	if d.fullTicks >= knownTicks && d.ops.jr.HoldsSuperseded() {
		d.journal.dropJournalUpTo(d.ops.applied)
	}
	if d.fullTicks == longTicks {
		d.log.warn("the disk stays full", "advice", fullDiskAdvice)
	}
	if d.fullTicks >= longTicks && d.askedTerm != d.raft.term {
		d.askForSnapshot(false)
	}
}

// askForSnapshot makes a follower fetch the leader's snapshot, although Raft has not offered it. needed says that
// the log cannot replace it, whatever room the disk gains.
func (d *fullDisk) askForSnapshot(needed bool) {
	if leader := d.raft.Status().Leader; leader != 0 && !d.raft.leading && d.askDelay == 0 {
		d.askDelay = askTicks
		d.snapshots.request(leader, needed || d.shortage.ticks > 0)
	}
}

// reportsFull reports whether a follower tells the leader that its disk is full. It also does so if it has room, but
// not for the appends or the snapshot that it needs next, because the leader cannot count on it.
func (d *fullDisk) reportsFull() bool { return d.full || d.refused > 0 || d.shortage.ticks > 0 }

// noRoom returns the reason why the replica cannot store the retained messages, or nil.
func (d *fullDisk) noRoom() error {
	switch {
	case d.ops.awaitsRoom():
		return d.ops.applyErr
	case d.shortage.ticks > 0:
		return d.shortage.err
	case d.fullTicks >= longTicks:
		return fmt.Errorf("the disk is full; %s", fullDiskAdvice)
	}
	return nil
}

// mark adds to an outgoing Raft message what the replica tells the others about full disks. Raft and earlier releases
// ignore those fields there.
func (d *fullDisk) mark(m *raftpb.Message) {
	switch {
	case m.GetType() == raftpb.MsgHeartbeat && d.safe.index > 0:
		safe := *d.safe
		m.Index, m.LogTerm = &safe.index, &safe.term
	case isResponse(m) && d.ops.needsSnapshot():
		m.Vote = new(uint64(strandedMark))
	case isResponse(m) && d.reportsFull():
		m.Vote = new(uint64(diskFullMark))
	}
}

func (d *fullDisk) noteHeartbeat(m *raftpb.Message) {
	if m.GetIndex() > d.safe.index {
		*d.safe = entryID{m.GetIndex(), m.GetLogTerm()}
	}
	// The leader may withhold appends that a snapshot has brought meanwhile, and then gets no other acknowledgement.
	if d.reportsFull() {
		d.raft.AcknowledgeCommitted(m)
	}
}

func (d *fullDisk) becomeLeader() { d.refused, d.shortage = 0, shortage{} }

func (d *fullDisk) stepDown() { d.refused = 0 }

func isResponse(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgAppResp || m.GetType() == raftpb.MsgHeartbeatResp
}
