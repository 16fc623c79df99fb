package node

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
)

// mergedBytes limits the merging of raft append messages: once a message has this many bytes of
// entries, no further message is merged into it.
const mergedBytes = 1 << 20

// coalescer reduces raft's traffic. Raft sends each follower one append per proposal and one
// per change of the commit index, and the follower acknowledges each. The coalescer
//
//   - merges consecutive appends into the one that raft could have sent instead,
//   - drops an acknowledgement that the next one covers, and
//   - delays an append without entries until the next message or tick.
//
// Raft must tolerate the same from any network. Messages to one replica keep their order.
type coalescer struct {
	last []pendingMessage // at most one per receiver
}

// pendingMessage is the latest message for one replica. The coalescer holds it back so that the next
// message can be merged into it.
type pendingMessage struct {
	replica.Message
	bytes int  // total size of the entries' data
	owned bool // Raft is a copy that may be changed
}

// add queues message m. It merges m with the pending message to the same receiver if possible, and
// otherwise sends that message first.
func (c *coalescer) add(m *replica.Message, send func(*replica.Message)) {
	next := pendingMessage{Message: *m}
	for _, e := range m.Raft.GetEntries() {
		next.bytes += len(e.Data)
	}
	i := slices.IndexFunc(c.last, func(p pendingMessage) bool { return p.To == m.To })
	if i < 0 {
		c.last = append(c.last, next)
		return
	}
	switch p := &c.last[i]; {
	case continues(p.Raft, m.Raft) && p.bytes+next.bytes <= mergedBytes:
		p.merge(&next)
	case covers(m.Raft, p.Raft):
		*p = next
	default:
		send(&p.Message)
		*p = next
	}
}

// flush sends the pending messages. It holds back raft appends without entries, unless ticked says
// that a clock tick has occurred.
func (c *coalescer) flush(ticked bool, send func(*replica.Message)) {
	kept := c.last[:0]
	for i := range c.last {
		if p := &c.last[i]; ticked || p.Raft.GetType() != raftpb.MsgApp || len(p.Raft.Entries) > 0 {
			send(&p.Message)
		} else {
			kept = append(kept, *p)
		}
	}
	clear(c.last[len(kept):])
	c.last = kept
}

func (p *pendingMessage) merge(next *pendingMessage) {
	if m := p.Raft; !p.owned {
		p.owned = true
		p.Raft = &raftpb.Message{Type: m.Type, From: m.From, To: m.To, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm, Entries: slices.Clip(m.Entries)}
	}
	p.Raft.Entries, p.Raft.Commit = append(p.Raft.Entries, next.Raft.Entries...), next.Raft.Commit
	p.bytes += next.bytes
}

// continues reports whether b is a raft append whose entries begin where those of the append a end,
// in the same term. A leader never overwrites its log during its term, so the two can be merged.
func continues(a, b *raftpb.Message) bool {
	return both(raftpb.MsgApp, a, b) && b.GetIndex() == a.GetIndex()+uint64(len(a.Entries))
}

// covers reports whether a and b both acknowledge raft appends, and a acknowledges every entry that b
// does.
func covers(a, b *raftpb.Message) bool {
	return both(raftpb.MsgAppResp, a, b) && !a.GetReject() && !b.GetReject() && a.GetIndex() >= b.GetIndex()
}

// both reports whether a and b are of type t, between the same members in the same term.
func both(t raftpb.MessageType, a, b *raftpb.Message) bool {
	return a.GetType() == t && b.GetType() == t && a.GetTerm() == b.GetTerm() && a.GetFrom() == b.GetFrom() && a.GetTo() == b.GetTo()
}
