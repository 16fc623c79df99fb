package meta

import (
	"errors"
	"fmt"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/internal/raftlog"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/journal"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// A replica that needs ops which the leader has dropped fetches the leader's snapshot into memory:
//
//	follower                          leader
//	  ◄──────── raft's offer ──────────
//	  ── request (sum, offset) ───────►  repeated until it is answered
//	  ◄─ chunk (sum, offset, data) ────  from offset 0 if its snapshot has another sum by now
//	  ── installed ───────────────────►  resumes replication
//
// The follower writes the snapshot and an empty journal to a new data directory. Replacing the member record then
// switches to that directory atomically.

const (
	// chunkBytes is the most data in one SnapshotPart.
	chunkBytes = 32 << 10
	// fetchTicks is the time after which a follower repeats its request.
	fetchTicks = 10
)

// SnapshotPart is a message of a snapshot's transfer. It is a chunk if it has Data, and otherwise from the follower.
type SnapshotPart struct {
	Sum    uint32 `cbor:"1,keyasint,omitempty"` // the checksum of the whole snapshot, which identifies it
	Offset uint64 `cbor:"2,keyasint,omitempty"`
	Data   []byte `cbor:"3,keyasint,omitempty"`
	Last   bool   `cbor:"4,keyasint,omitempty"` // Data ends the snapshot
	// Member is the follower's member ID. Installed is set once it needs no more chunks.
	Member    uint64 `cbor:"5,keyasint,omitempty"`
	Installed bool   `cbor:"6,keyasint,omitempty"`
}

// savedSnapshot is an encoded snapshot, or the beginning of one, with the checksum of the whole.
type savedSnapshot struct {
	data []byte
	sum  uint32
}

func newSavedSnapshot(b []byte) savedSnapshot { return savedSnapshot{b, framed.Sum(b)} }

// fetch is the state of a follower that fetches a snapshot.
type fetch struct {
	savedSnapshot
	from     int // the leader's machine
	silent   int // ticks since the last request
	complete bool
}

// takeOffer begins to fetch a snapshot if raft has just received an offer.
func (m *Machine) takeOffer() {
	if o, ok := m.node.Offered(); ok && (m.fetch == nil || m.fetch.from != memberid.Machine(o.From)) {
		m.fetch = &fetch{from: memberid.Machine(o.From)}
		m.requestChunk()
	}
}

func (m *Machine) sendPart(to int, p *SnapshotPart) {
	m.out.Messages = append(m.out.Messages, Message{From: m.cfg.ID, To: to, Snapshot: p})
}

func (m *Machine) requestChunk() {
	f := m.fetch
	f.silent = 0
	m.sendPart(f.from, &SnapshotPart{Member: m.cfg.member.ID, Sum: f.sum, Offset: uint64(len(f.data))})
}

func (m *Machine) tickFetch() {
	f := m.fetch
	if f == nil || f.complete {
		return
	}
	f.silent++
	if memberid.Machine(m.node.Status().Leader) != f.from {
		m.fetch = nil // the next leader makes its own offer
	} else if f.silent >= fetchTicks {
		m.requestChunk()
	}
}

func (m *Machine) takePart(from int, p *SnapshotPart) {
	switch {
	case len(p.Data) > 0:
		m.takeChunk(from, p)
	case p.Installed:
		m.node.Fetched(p.Member, true)
	case len(m.saved.data) > 0:
		m.node.Fetching(p.Member)
		m.sendChunk(from, p)
	}
}

func (m *Machine) sendChunk(to int, request *SnapshotPart) {
	chunk := &SnapshotPart{Sum: m.saved.sum}
	if request.Sum == chunk.Sum && request.Offset < uint64(len(m.saved.data)) {
		chunk.Offset = request.Offset
	}
	rest := m.saved.data[chunk.Offset:]
	chunk.Data, chunk.Last = rest[:min(len(rest), chunkBytes)], len(rest) <= chunkBytes
	m.sendPart(to, chunk)
}

func (m *Machine) takeChunk(from int, chunk *SnapshotPart) {
	f := m.fetch
	if f == nil || f.from != from || f.complete {
		return
	}
	if chunk.Sum != f.sum && chunk.Offset == 0 {
		f.savedSnapshot = savedSnapshot{sum: chunk.Sum}
	}
	if chunk.Sum != f.sum || chunk.Offset != uint64(len(f.data)) {
		return // a duplicate
	}
	f.data = append(f.data, chunk.Data...)
	switch {
	case !chunk.Last:
		m.requestChunk()
	case framed.Sum(f.data) == f.sum:
		f.complete = true
	default:
		f.data = nil // damaged on its way; the next request starts again
	}
}

// installIfFetched replaces the replica's state and log with a complete snapshot, unless the log has come to hold its
// ops. It needs a finished batch, so that the journal has the current term and vote.
func (m *Machine) installIfFetched() error {
	f := m.fetch
	if f == nil || !f.complete || m.pending {
		return nil
	}
	m.fetch = nil
	var x snapshot
	if err := decodeStored(f.data, &x); err != nil {
		return fmt.Errorf("the snapshot of node %d: %w", f.from, err)
	}
	m.sendPart(f.from, &SnapshotPart{Member: m.cfg.member.ID, Installed: true})
	if term, err := m.jr.Term(x.Op); x.Op <= m.applied || err == nil && term == x.Term {
		return nil
	}
	state := m.jr.State()
	if state.Term < x.Term {
		state = raftlog.State{Term: x.Term}
	}
	state.Commit = x.Op
	cfg := m.cfg
	if err := errors.Join(cfg.switchTo(&x, f.data, state), m.jr.Close()); err != nil {
		return fmt.Errorf("install the snapshot of op %d: %w", x.Op, err)
	}
	next, err := openMember(cfg)
	if err != nil {
		return err
	}
	m.replaceWith(next)
	m.out.Changed = true
	return nil
}

// switchTo makes a new data directory the current one. It holds snapshot x, whose encoding is b, and an empty journal.
func (c *Config) switchTo(x *snapshot, b []byte, state raftlog.State) error {
	c.member.DataDir, c.member.snapshots = fmt.Sprintf("m%x-%d", c.member.ID, x.Op), true
	// An interrupted attempt may have left files here.
	if err := vfs.RemoveAll(c.FS, "meta.install.remove", c.dataDir()); err != nil {
		return err
	}
	if err := c.makeDataDir(); err != nil {
		return err
	}
	if err := record.Write(c.FS, "meta.install", c.snapshotFile(), c.identity(), b); err != nil {
		return err
	}
	if err := journal.Begin(c.FS, c.dataDir()+"/journal", c.identity(), x.Op, x.Term, state); err != nil {
		return err
	}
	if err := c.forgetOpened(); err != nil {
		return err
	}
	return c.writeMember()
}
