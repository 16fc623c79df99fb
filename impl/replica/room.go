package replica

import (
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A replica on a full disk still gets messages: those that were on their way, and those that precede a removal in
// the log. They may use a part of the reserve:
//
//	first half    the appends and the snapshot that a follower takes
//	second half   messages that it has taken, if others have used their room since
//	last eighth   no messages, but the records and log entries with which a removal frees the disk
//
// A replica that has no room for what it needs next turns to discard.go, and a leader that waits for it to giveway.go.

// maxMargin limits the part of the reserve that messages never take. It is less than the server's ballast.
const maxMargin = 2 << 20

// halfReserve returns the bytes that can be written before half of the reserve is used.
func (s Space) halfReserve() int64 { return s.Spare + s.Reserve/2 }

// aboveMargin returns the bytes that messages can take at most.
func (s Space) aboveMargin() int64 { return s.Spare + s.Reserve - min(s.Reserve/8, maxMargin) }

// NoRoomError means that a replica cannot store messages that it needs. It matches vfs.ErrNoSpace.
type NoRoomError struct {
	// What names the messages, Bytes is their size, and Room is what the disk can spare for them.
	What        string
	Bytes, Room int64
}

func (e *NoRoomError) Error() string {
	return fmt.Sprintf("no room for %s: %d bytes do not fit into %d; %s", e.What, e.Bytes, max(0, e.Room), fullDiskAdvice)
}

func (e *NoRoomError) Unwrap() error { return vfs.ErrNoSpace }

const fullDiskAdvice = "delete records, purge or delete a topic, or give the node more disk space"

// incoming counts the bytes of the log entries that still have to be written: those that a follower has taken, and, on their way
// to the journal, a leader's proposals.
type incoming struct {
	toJournal, toSegments int64
}

// refuses reports whether a leader's own disk lacks the room for an append. That append and the pending proposals count
// twice, because messages are written both to the journal and to a segment.
func (d *fullDisk) refuses(req *op.Request, pendingBytes int64) bool {
	if d.cfg.Space == nil {
		return false
	}
	bytes := pendingBytes
	for _, p := range req.Payloads {
		bytes += int64(len(p))
	}
	d.refused = 0
	if d.cfg.Space().Spare >= 2*bytes {
		return false
	}
	d.refused = max(1, 2*bytes)
	return true
}

func (d *fullDisk) noteProposed(bytes int) { d.incoming.toJournal += int64(bytes) }

// noteJournaled is called when the journal holds every entry that Raft has accepted.
func (d *fullDisk) noteJournaled() { d.incoming.toJournal = 0 }

func (d *fullDisk) noteApplied(bytes int) {
	d.incoming.toSegments = max(0, d.incoming.toSegments-int64(bytes))
}

// takeEntries returns the part of a leader's message that a follower can take: the entries before the first append that it has to
// refuse. It returns nil if the whole message counts as lost. After a refusal the follower asks for a snapshot, whose manifest
// tells it what has been removed. current returns the replica's states, which an entry may change.
func (d *fullDisk) takeEntries(m *raftpb.Message, current func() states) *raftpb.Message {
	entries := m.GetEntries()
	if d.cfg.Space == nil && d.discards.Record() == nil && current().limitsOn(takeAppends) == yes {
		return m
	}
	n := 0
	for n < len(entries) && d.ops.holdsEntry(entries[n].GetIndex(), entries[n].GetTerm()) {
		n++
	}
	if n == len(entries) {
		return m
	}
	room := int64(math.MaxInt64)
	if d.cfg.Space != nil {
		s := d.cfg.Space()
		room, d.full = s.halfReserve(), d.full || s.Spare < 0
	}
	for n < len(entries) && d.takeEntry(entries[n], room, current().limitsOn(takeAppends)) {
		n++
	}
	if n == len(entries) {
		d.refused = 0
		if !d.ops.needsSnapshot() {
			d.shortage = shortage{}
		}
		return m
	}
	if n == 0 && d.ops.holdsEntry(m.GetIndex(), m.GetLogTerm()) {
		return nil // an acknowledgement would only make the leader repeat the entries at once
	}
	return &raftpb.Message{
		Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit, Entries: entries[:n],
	}
}

// takeEntry reports whether the follower takes a new entry, and counts it if so. room is what all incoming messages may take.
func (d *fullDisk) takeEntry(e *raftpb.Entry, room int64, limits limits) bool {
	in, bytes := &d.incoming, int64(len(e.GetData()))
	needed := 2*bytes + in.toJournal + in.toSegments + d.bytesToFetch()
	if needed > room || d.discards.Record() != nil || limits != yes {
		switch req := requestOf(e); {
		case isAppend(req) && limits.has(no):
			return false
		case isAppend(req) && limits.has(unlessSkippable) && e.GetIndex() <= d.safe.index:
			return false
		case isAppend(req) && needed > room:
			d.refused = max(0, needed-d.cfg.Space().Reserve/2)
			d.askForSnapshot(false)
			return false
		default:
			d.noteLookUp(d.ops.opOf(op.Number(e.GetIndex())), req)
		}
	}
	in.toJournal += bytes
	in.toSegments += bytes
	return true
}

// bytesToFetch returns the bytes of the snapshot in progress that have yet to be written to the disk.
func (d *fullDisk) bytesToFetch() int64 {
	if d.inStore {
		return 0
	}
	return d.snapshots.bytesLeft()
}

// checkRoomToJournal returns a *NoRoomError if a batch of entries has messages, and would take the margin of the reserve. Others
// have then used their room since the replica took them. Raft cannot give entries back, so the replica has to stop, as it would
// after a failed write. It has neither sent nor acknowledged them.
func (d *fullDisk) checkRoomToJournal(entries []raftlog.Entry) error {
	if d.cfg.Space == nil || len(entries) == 0 {
		return nil
	}
	bytes, room := int64(dataBytes(entries)), d.cfg.Space().aboveMargin()
	if bytes > room && slices.ContainsFunc(entries, func(e raftlog.Entry) bool { return isAppend(requestIn(e.Type == raftlog.Normal, e.Data)) }) {
		return &NoRoomError{What: "new entries of the journal", Bytes: bytes, Room: room}
	}
	return nil
}

// checkRoomToApply returns a *NoRoomError if the messages of an effect would take the margin of the reserve.
func (d *fullDisk) checkRoomToApply(eff *engine.Effect) error {
	if d.cfg.Space == nil || !d.discards.Stores(eff) || !d.discards.CanDiscard() {
		return nil
	}
	var bytes int64
	for _, p := range eff.Payloads {
		bytes += int64(len(p))
	}
	if room := d.cfg.Space().aboveMargin() - d.incoming.toJournal; bytes > room {
		return &NoRoomError{What: "a committed append", Bytes: bytes, Room: room}
	}
	return nil
}

// checkRoomForSnapshot returns a *NoRoomError if a snapshot does not fit beside the current data directory. Each manifest
// that arrives is checked, and replaces what the replica knew of the last one.
func (d *fullDisk) checkRoomForSnapshot(m *transfer.Manifest) error {
	d.askedTerm, d.shortage = d.raft.term, shortage{}
	if d.cfg.Space == nil || d.inStore || m.Bytes() == 0 {
		return nil
	}
	if room := d.cfg.Space().halfReserve(); m.Bytes() > room {
		return &NoRoomError{What: "the leader's snapshot", Bytes: m.Bytes(), Room: room}
	}
	return nil
}

// checkRoomForChunk returns a *NoRoomError if another program or replica has taken the room of the snapshot in progress.
func (d *fullDisk) checkRoomForChunk(c *transfer.Chunk) error {
	if d.cfg.Space == nil || d.inStore {
		return nil
	}
	if room := d.cfg.Space().aboveMargin() - d.incoming.toJournal; int64(len(c.Data)) > room {
		return &NoRoomError{What: "the rest of the leader's snapshot", Bytes: d.bytesToFetch(), Room: room}
	}
	return nil
}
