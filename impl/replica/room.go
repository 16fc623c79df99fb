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

// takeEntries returns the part of a leader's message that a follower can take: the entries before the first append that it has to
// refuse. It returns nil if the whole message counts as lost. After a refusal the follower asks for a snapshot, whose manifest
// tells it what has been removed.
func (r *Replica) takeEntries(m *raftpb.Message) *raftpb.Message {
	entries := m.GetEntries()
	if r.cfg.Space == nil && r.discards.Record() == nil && !r.stranded() {
		return m
	}
	n := 0
	for n < len(entries) && r.holdsEntry(entries[n].GetIndex(), entries[n].GetTerm()) {
		n++
	}
	if n == len(entries) {
		return m
	}
	room := int64(math.MaxInt64)
	if r.cfg.Space != nil {
		s := r.cfg.Space()
		room, r.space.full = s.halfReserve(), r.space.full || s.Spare < 0
	}
	for n < len(entries) && r.takeEntry(entries[n], room) {
		n++
	}
	if n == len(entries) {
		r.space.refused = 0
		if !r.stranded() {
			r.space.shortage = shortage{}
		}
		return m
	}
	if n == 0 && r.holdsEntry(m.GetIndex(), m.GetLogTerm()) {
		return nil // an acknowledgement would only make the leader repeat the entries at once
	}
	return &raftpb.Message{
		Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Commit: m.Commit, Entries: entries[:n],
	}
}

// takeEntry reports whether the follower takes a new entry, and counts it if so. room is what all incoming messages may take.
func (r *Replica) takeEntry(e *raftpb.Entry, room int64) bool {
	in, bytes := &r.space.incoming, int64(len(e.GetData()))
	needed := 2*bytes + in.toJournal + in.toSegments + r.bytesToFetch()
	if needed > room || r.discards.Record() != nil || r.stranded() {
		switch req := requestOf(e); {
		case isAppend(req) && !r.takesAppend(e):
			return false
		case isAppend(req) && needed > room:
			r.space.refused = max(0, needed-r.cfg.Space().Reserve/2)
			r.askForSnapshot(false)
			return false
		default:
			r.noteLookUp(r.lineage.opOf(op.Number(e.GetIndex())), req)
		}
	}
	in.toJournal += bytes
	in.toSegments += bytes
	return true
}

func (r *Replica) holdsEntry(index, term uint64) bool {
	n := op.Number(index)
	if n > r.jr.Last() {
		return false
	}
	held, err := r.jr.Term(max(n, r.jr.First()-1))
	return n < r.jr.First() || err == nil && held == term
}

// requestIn returns the request in the data of a log entry. It returns noRequest for an entry that has none or is not normal,
// and leaves a malformed one for apply to report.
func requestIn(normal bool, data []byte) *op.Request {
	if !normal || len(data) == 0 {
		return &noRequest
	}
	c, err := decodeCommand(0, data)
	if err != nil {
		return &noRequest
	}
	return &c.Request
}

func requestOf(e *raftpb.Entry) *op.Request {
	return requestIn(e.GetType() == raftpb.EntryNormal, e.GetData())
}

func isAppend(req *op.Request) bool { return req.Kind == op.Append }

// bytesToFetch returns the bytes of the snapshot in progress that have yet to be written to the disk.
func (r *Replica) bytesToFetch() int64 {
	if r.fetch == nil || r.fetch.pull == nil || r.store.remote != nil {
		return 0
	}
	return r.fetch.pull.Left()
}

// checkRoomToJournal returns a *NoRoomError if a batch of entries has messages, and would take the margin of the reserve. Others
// have then used their room since the replica took them. Raft cannot give entries back, so the replica has to stop, as it would
// after a failed write. It has neither sent nor acknowledged them.
func (r *Replica) checkRoomToJournal(entries []raftlog.Entry) error {
	if r.cfg.Space == nil || len(entries) == 0 {
		return nil
	}
	bytes, room := int64(dataBytes(entries)), r.cfg.Space().aboveMargin()
	if bytes > room && slices.ContainsFunc(entries, func(e raftlog.Entry) bool { return isAppend(requestIn(e.Type == raftlog.Normal, e.Data)) }) {
		return &NoRoomError{What: "new entries of the journal", Bytes: bytes, Room: room}
	}
	return nil
}

// checkRoomToApply returns a *NoRoomError if the messages of an effect would take the margin of the reserve.
func (r *Replica) checkRoomToApply(eff *engine.Effect) error {
	if r.cfg.Space == nil || !r.discards.Stores(eff) || !r.discards.CanDiscard() {
		return nil
	}
	var bytes int64
	for _, p := range eff.Payloads {
		bytes += int64(len(p))
	}
	if room := r.cfg.Space().aboveMargin() - r.space.incoming.toJournal; bytes > room {
		return &NoRoomError{What: "a committed append", Bytes: bytes, Room: room}
	}
	return nil
}

// checkRoomForSnapshot returns a *NoRoomError if a snapshot does not fit beside the current data directory.
func (r *Replica) checkRoomForSnapshot(m *transfer.Manifest) error {
	if r.cfg.Space == nil || r.store.remote != nil || m.Bytes() == 0 {
		return nil
	}
	if room := r.cfg.Space().halfReserve(); m.Bytes() > room {
		return &NoRoomError{What: "the leader's snapshot", Bytes: m.Bytes(), Room: room}
	}
	return nil
}

// checkRoomForChunk returns a *NoRoomError if another program or replica has taken the room of the snapshot in progress.
func (r *Replica) checkRoomForChunk(c *transfer.Chunk) error {
	if r.cfg.Space == nil || r.store.remote != nil {
		return nil
	}
	if room := r.cfg.Space().aboveMargin() - r.space.incoming.toJournal; int64(len(c.Data)) > room {
		return &NoRoomError{What: "the rest of the leader's snapshot", Bytes: r.bytesToFetch(), Room: room}
	}
	return nil
}
