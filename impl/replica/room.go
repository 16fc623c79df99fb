package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

// A replica on a full disk still gets messages: those that were on their way, and those that precede a removal in
// the log. They may use a part of the reserve:
//
//	first half    anything: appends that a lagging follower gets, and a snapshot
//	second half   only the appends at the end of the log, without which no removal could commit
//	last eighth   no messages, but the records and log entries with which a removal frees the disk
//
// A replica that has no room for what it needs next turns to discard.go.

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

// incoming counts the bytes of the log entries that a follower has accepted, and that still have to be written.
type incoming struct {
	toJournal, toSegments int64
}

// acceptsEntries reports whether a follower can take the entries in a leader's message. Otherwise the message counts
// as lost, and the follower asks for a snapshot, whose manifest tells it what has been removed.
func (r *Replica) acceptsEntries(m *raftpb.Message) bool {
	entries := m.GetEntries()
	for len(entries) > 0 && r.holdsEntry(entries[0]) {
		entries = entries[1:]
	}
	if r.discards.Record() != nil && r.anyRequest(entries, looksUpByTime) {
		r.askForSnapshot()
		return false
	}
	if r.cfg.Space == nil || len(entries) == 0 {
		return true
	}
	var bytes int64
	for _, e := range entries {
		bytes += int64(len(e.GetData()))
	}
	s, in := r.cfg.Space(), &r.space.incoming
	if 2*bytes+in.toJournal+in.toSegments+r.bytesToFetch() > s.halfReserve() && r.anyRequest(entries, isAppend) {
		r.space.full = r.space.full || s.Spare < 0
		r.askForSnapshot()
		reachesCommit := entries[len(entries)-1].GetIndex() >= m.GetCommit()
		if !reachesCommit || bytes+in.toJournal > s.aboveMargin() {
			r.space.refused = max(0, 2*bytes-s.Reserve/2)
			return false
		}
	}
	r.space.shortage, r.space.refused = shortage{}, 0
	in.toJournal += bytes
	in.toSegments += bytes
	return true
}

func (r *Replica) holdsEntry(e *raftpb.Entry) bool {
	n := op.Number(e.GetIndex())
	if n > r.jr.Last() {
		return false
	}
	term, err := r.jr.Term(max(n, r.jr.First()-1))
	return n < r.jr.First() || err == nil && term == e.GetTerm()
}

// anyRequest reports whether one of the log entries has a request that the given function accepts.
func (r *Replica) anyRequest(entries []*raftpb.Entry, accepts func(*op.Request) bool) bool {
	return slices.ContainsFunc(entries, func(e *raftpb.Entry) bool {
		if e.GetType() != raftpb.EntryNormal {
			return false
		}
		c, err := decodeCommand(r.lineage.opOf(op.Number(e.GetIndex())), e.GetData())
		return err == nil && accepts(&c.Request)
	})
}

func isAppend(req *op.Request) bool { return req.Kind == op.Append }

// bytesToFetch returns the bytes of the snapshot in progress that have yet to be written to the disk.
func (r *Replica) bytesToFetch() int64 {
	if r.fetch == nil || r.fetch.pull == nil || r.store.remote != nil {
		return 0
	}
	return r.fetch.pull.Left()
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
