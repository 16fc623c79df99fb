package consensus

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/internal/raftlog"
	"purgelab/model/op"
)

// Batch is the work that a Raft member asks its caller to do, like the raft library's Ready:
// entries to write, messages to send and entries to apply. The package comment gives the order. The
// memory of the fields State, Entries and After may be reused after Advance. The caller owns the
// other slices, and entry data is never modified.
type Batch struct {
	// State is the hard state to write, or nil. It is written before Entries, so that a power
	// loss cannot leave an entry whose term is above the stored term. Its Commit may lag.
	State *raftlog.State
	// Entries are consecutive entries to write. They replace any entries from the first one's op
	// on.
	Entries []raftlog.Entry
	// After is a hard state to write after Entries, or nil. It is set if Entries contain a
	// committed membership change, which its Commit covers.
	After *raftlog.State
	// MustSync requires an fsync before Late is sent and before Advance. Otherwise Late may be
	// sent after the write.
	MustSync bool
	// Early messages may be sent before the fsync. Late ones may not: acknowledgements, votes, and
	// the messages of a leader whose term this batch writes.
	Early, Late []*raftpb.Message
	// Committed entries in op order, without gaps from batch to batch.
	Committed []raftlog.Entry
	// Reads are the read requests whose read index is now known.
	Reads []Read
}

// Read is the answer to a ReadIndex request. The caller can serve that read linearizably once it
// has applied the log up to Index.
type Read struct {
	Ctx   uint64
	Index op.Number
}

// HasReady reports whether Ready may return a batch of raft work. Ready can still find nothing for
// the caller to do.
func (n *Node) HasReady() bool {
	if n.out || !n.dirty {
		return false
	}
	if !n.ready {
		n.ready = n.raw.HasReady()
		n.dirty = n.ready
	}
	return n.ready
}

// Ready returns the next batch of raft work, such as entries to write and messages to send, or false
// if there is none. Call Advance before asking for another.
func (n *Node) Ready() (Batch, bool) {
	if n.out {
		panic("consensus: Ready called before Advance of the previous batch")
	}
	for n.HasReady() {
		n.out, n.ready = true, false
		if b, some := n.batch(n.raw.Ready()); some {
			return b, true
		}
		// No work for the caller: only the role or the commit index changed, or this member's own
		// pre-vote waits to be counted.
		n.Advance()
	}
	return Batch{}, false
}

// batch converts raft's Ready to a Batch, and reports whether it contains any work.
func (n *Node) batch(rd raft.Ready) (b Batch, some bool) {
	if !raft.IsEmptySnap(rd.Snapshot) {
		panic(fmt.Sprintf("consensus: raft unexpectedly restored a snapshot of op %d", rd.Snapshot.GetMetadata().GetIndex()))
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		hs := rd.HardState
		n.hard = raftlog.State{Term: hs.GetTerm(), Vote: hs.GetVote(), Commit: op.Number(hs.GetCommit())}
	}
	if len(rd.CommittedEntries) > 0 {
		b.Committed = appendEntries(make([]raftlog.Entry, 0, len(rd.CommittedEntries)), rd.CommittedEntries)
		n.noteChanges(b.Committed)
	}
	promises := n.hard.Term != n.saved.Term || n.hard.Vote != n.saved.Vote || len(n.changes) > 0
	leadsEarly := n.leadsUnsavedTerm(rd.Messages)
	b.State, b.After = n.save(rd.Entries)
	if len(rd.Entries) > 0 {
		n.log.extend(rd.Entries)
		n.entries = appendEntries(n.entries[:0], rd.Entries)
		b.Entries = n.entries
		n.noteOwnTerm(b.Entries)
	}
	if k := len(b.Committed); k > 0 {
		n.log.release(b.Committed[k-1].Op)
	}
	b.MustSync = b.State != nil && promises || b.After != nil || n.anyPersisted(b.Entries)
	n.noteOffers(rd.Messages)
	n.addCommit(rd.Messages)
	n.defectWithholdFirstEntry(rd.Messages)
	n.defectNoteCarried(rd.Entries)
	if b.Early, b.Late = n.split(n.defectMute(rd.Messages)); n.silent() {
		b.Early = nil
	} else if leadsEarly {
		b.Early, b.Late = nil, slices.Concat(b.Early, b.Late)
	}
	for _, r := range rd.ReadStates {
		// In a single-member group, raft returns its current commit index, which after a restart
		// may be below ops that were already acknowledged.
		b.Reads = append(b.Reads, Read{
			Ctx:   binary.BigEndian.Uint64(r.RequestCtx),
			Index: max(op.Number(r.Index), n.ownTerm),
		})
	}
	return b, b.State != nil || len(b.Entries) > 0 || len(rd.Messages) > 0 || len(b.Committed) > 0 || len(b.Reads) > 0
}

// Advance reports that the batch was written, sent and, if required, fsynced. Its committed
// entries need not be applied yet, but membership changes among them take effect now and are
// returned.
func (n *Node) Advance() []Changed {
	if !n.out {
		panic("consensus: Advance called without a batch")
	}
	n.out = false
	clear(n.entries) // frees their data
	n.entries = n.entries[:0]
	changed := n.applyChanges()
	n.raw.Advance(raft.Ready{}) // the argument is unused
	if n.role == PreCandidate || n.role == Candidate {
		n.refresh() // this member's own vote counts now
	}
	if changed != nil {
		n.changed() // this member may have been removed
	}
	return changed
}

// anyPersisted reports whether any of the entries is of a kind that must be persisted, that is, fsynced
// before it is acknowledged. That fsync also covers all earlier entries, including those of older terms.
func (n *Node) anyPersisted(es []raftlog.Entry) bool {
	if n.persisted == nil {
		return len(es) > 0
	}
	for i := range es {
		if es[i].Type == raftlog.ConfChange || n.persisted(&es[i]) {
			return true
		}
	}
	return false
}

// save decides which Raft hard states to write along with a batch of new log entries: one before the
// entries and one after them. nil means no write. A change of only the commit index is not written,
// unless it commits a membership change.
//
// A power loss may keep the first state but lose the entries, and a commit index beyond the end of
// the log would look like lost data. The first state's commit index therefore excludes the new
// entries. The second state is written only if they include a committed membership change.
func (n *Node) save(es []*raftpb.Entry) (before, after *raftlog.State) {
	if n.hard == n.saved || len(es) == 0 && n.hard.Term == n.saved.Term && n.hard.Vote == n.saved.Vote && len(n.changes) == 0 {
		return nil, nil
	}
	next := n.hard
	if len(es) > 0 {
		next.Commit = max(n.saved.Commit, min(next.Commit, op.Number(es[0].GetIndex()-1)))
	}
	if n.front = next; next != n.saved {
		before = &n.front
	}
	if k := len(n.changes); k > 0 && n.changes[k-1].Op > next.Commit {
		next, after = n.hard, &n.hard
	}
	n.saved = next
	return before, after
}

// noteOwnTerm records the op number of the first entry of a new leader's term, if es contains it.
func (n *Node) noteOwnTerm(es []raftlog.Entry) {
	if n.role != Leader || n.ownTerm != 0 {
		return
	}
	for i := range es {
		if es[i].Term == n.term {
			n.ownTerm = es[i].Op
			n.inherit(es[i].Op - 1)
			return
		}
	}
}

// leadsUnsavedTerm reports whether ms has entries that this member sends as the leader of a term that
// it has not written yet. Delayed votes can elect it that early, if it asked for them before a power loss
// undid the term. Another power loss would let it send different entries with the same index and term.
func (n *Node) leadsUnsavedTerm(ms []*raftpb.Message) bool {
	return n.hard.Term > n.saved.Term && slices.ContainsFunc(ms, func(m *raftpb.Message) bool {
		return m.GetType() == raftpb.MsgApp && m.GetTerm() > n.saved.Term
	})
}

// split separates a batch's messages into those that may be sent before the batch's fsync and those
// that must wait for it, keeping their order.
func (n *Node) split(ms []*raftpb.Message) (early, late []*raftpb.Message) {
	// raft lists the late messages last, so nothing is copied unless a defect is on.
	k := 0
	for k < len(ms) && !n.late(ms[k].GetType()) {
		k++
	}
	for i := k; i < len(ms); i++ {
		if !n.late(ms[i].GetType()) {
			return n.partition(ms)
		}
	}
	return ms[:k:k], ms[k:]
}

func (n *Node) partition(ms []*raftpb.Message) (early, late []*raftpb.Message) {
	for _, m := range ms {
		if n.late(m.GetType()) {
			late = append(late, m)
		} else {
			early = append(early, m)
		}
	}
	return early, late
}

// late reports whether a message of type t, such as a vote or an acknowledgement, must wait for the
// fsync of its batch.
func (n *Node) late(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgAppResp:
		return !n.defectAckEarly()
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return !n.defectVoteEarly()
	}
	return false
}
