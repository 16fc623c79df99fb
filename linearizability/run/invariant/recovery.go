package invariant

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// This file checks that a restart or a snapshot install keeps what was promised before it:
// the term, the vote and the acknowledged log of the raft member, and the partition's
// offsets and sessions as of the applied op. boot.go checks generations and bookmarks.

// inspectable is a replica that exposes its vote and its sessions.
type inspectable interface {
	Vote() (term, member uint64)
	Sessions(each func(id op.Session, last op.Sequence, reply *op.Reply, used op.Number)) (full bool)
}

var _ inspectable = (*replica.Replica)(nil)

// promises records the votes and acknowledgements that the raft member on one machine has sent.
type promises struct {
	subject Subject // the replica from the latest boot
	// recovering is set from a restart or an install until the replica serves again.
	recovering bool

	incarnation    op.Incarnation
	member         uint64
	term           uint64 // highest term in which it voted or acknowledged
	voteTerm, vote uint64
	ackTerm        uint64
	acked          op.Number // highest op that it acknowledged in ackTerm
	round          readRound
}

// readRound is the last ReadIndex round with which a leader asked its followers to confirm its leadership.
type readRound struct {
	term      uint64
	context   string
	committed op.Number // the partition's last committed op when the round began
}

// sessionUse is an acknowledged use of a client session: a write request, or the registration.
type sessionUse struct {
	after, by op.Number // it was executed by an op in (after, by]
	sequence  op.Sequence
	position  op.Position // the position in the reply
}

// usesKept limits how many requests the checker remembers per session. Older ones go unchecked.
const usesKept = 32

// Sent records the vote or log acknowledgement in an outgoing Raft message, so that the checker can
// verify that the sender remembers it after a restart. The shift argument converts Raft indexes to
// op numbers: op = index + shift.
func (c *Checker) Sent(part op.Partition, m *replica.Message, shift op.Number) {
	x := m.Raft
	kind := x.GetType()
	if x == nil || x.GetReject() {
		return
	}
	r, term := &c.promised[part][m.From], x.GetTerm()
	if r.incarnation != m.Incarnation {
		*r = promises{subject: r.subject, recovering: r.recovering, incarnation: m.Incarnation}
	}
	if r.member != x.GetFrom() {
		*r = promises{subject: r.subject, recovering: r.recovering, incarnation: m.Incarnation, member: x.GetFrom()}
	}
	switch kind {
	case raftpb.MsgVote: // promises nothing: a candidate asks before its own vote is durable
		return
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgAppResp, raftpb.MsgVoteResp:
	default:
		return
	}
	r.term = max(r.term, term)
	switch kind {
	case raftpb.MsgAppResp:
		of := lifetime{part, max(1, m.Incarnation)}
		c.replicated[of] = max(c.replicated[of], op.Number(x.GetIndex())+shift)
		if term > r.ackTerm {
			r.ackTerm, r.acked = term, 0
		}
		if term == r.ackTerm {
			r.acked = max(r.acked, op.Number(x.GetIndex())+shift)
		}
	case raftpb.MsgVoteResp:
		r.voteTerm, r.vote = term, x.GetTo()
	default: // only a leader sends these, so it voted for itself
		r.voteTerm, r.vote = term, r.member
		if context := x.GetContext(); len(context) > 0 && (term != r.round.term || string(context) != r.round.context) {
			r.round = readRound{term, string(context), c.parts[part].committed}
		}
	}
}

// recovered checks a replica that has restarted or installed a snapshot, and has not served
// requests since.
func (c *Checker) recovered(p *reference, id int, m Subject, v *replica.View) {
	r := &c.promised[p.id][id]
	x, ok := m.(inspectable)
	if !r.recovering || !ok {
		return
	}
	r.recovering = !v.Serving || v.Purging
	c.memberKept(p, id, x, v)
	c.stateKept(p, id, x, v)
}

// stateKept checks that a restarted replica has recovered the right generation, start and end
// offsets, and deduplication sessions. They must equal the result of applying the log up to the
// replica's applied index.
func (c *Checker) stateKept(p *reference, id int, x inspectable, v *replica.View) {
	if c.resets != nil {
		c.checkPrescribedSessions(p, id, x, v) // checkState compares the offsets with the model
		return
	}
	f := &v.Facts
	if n := f.Applied; v.Serving && !v.Purging && int(n) < len(p.ops) && p.ops[n].did.kind != "" {
		if got := (state{f.Generation, f.Start, f.End}); got != p.ops[n].after {
			c.report(p, id, difference(p.ops[n].after, got), "recovered-state-differs",
				"recovered %v at op %d, but that op had left %v", actual(got), n, expected(p.ops[n].after))
		}
	}
	c.sessionsKept(p, id, x, f.Applied)
}

// memberKept checks that a recovered replica still has the term, vote and log entries that it had
// reported to the other Raft members.
func (c *Checker) memberKept(p *reference, id int, x inspectable, v *replica.View) {
	if r := &c.promised[p.id][id]; r.incarnation == v.Incarnation && r.member == v.Member {
		term, vote := x.Vote()
		switch {
		case term < r.term:
			c.report(p, id, "AckDurable", "recovery-loses-term",
				"recovered in term %d after voting or acknowledging in term %d", actual(term), expected(r.term))
		case term == r.voteTerm && vote != r.vote:
			c.report(p, id, "AckDurable", "recovery-loses-vote", "recovered without its vote for member %d in term %d", r.vote, term)
		case v.Term == r.ackTerm && v.Last < r.acked: // only the leader of a later term may remove entries
			c.report(p, id, "AckDurable", "recovery-loses-acknowledged-op",
				"recovered with a log that ends at op %d after acknowledging op %d in the same term, %d", actual(v.Last), expected(r.acked), v.Term)
		}
	}
}

// sessionTable is a copy of a replica's sessions.
type sessionTable struct {
	last map[op.Session]sessionUse
	// oldest is the op at which the least recently used session was used, or 0 if the table
	// has room. A session may be missing only if its last use came before that.
	oldest op.Number
}

func readSessions(m inspectable) sessionTable {
	t := sessionTable{last: map[op.Session]sessionUse{}, oldest: ^op.Number(0)}
	full := m.Sessions(func(id op.Session, last op.Sequence, reply *op.Reply, used op.Number) {
		t.last[id] = sessionUse{sequence: last, position: reply.Position}
		t.oldest = min(t.oldest, used)
	})
	if !full {
		t.oldest = 0
	}
	return t
}

// mayEvict reports whether a session whose last use was u may have been evicted from the table as
// the least recently used.
func (t *sessionTable) mayEvict(u sessionUse) bool { return u.after+1 < t.oldest }

// sessionsKept compares a replica's session table with the replies that clients got for the log
// entries up to applied.
func (c *Checker) sessionsKept(p *reference, id int, m inspectable, applied op.Number) {
	t := readSessions(m)
	var kept []op.Session             // a long run has evicted most
	for s, uses := range p.sessions { //purgelab:unordered they are sorted below
		if _, present := t.last[s]; present || !t.mayEvict(uses[len(uses)-1]) {
			kept = append(kept, s)
		}
	}
	slices.Sort(kept)
	for _, s := range kept {
		uses := p.sessions[s]
		for len(uses) > 0 && uses[len(uses)-1].by > applied {
			uses = uses[:len(uses)-1]
		}
		if len(uses) == 0 {
			continue
		}
		want := uses[len(uses)-1]
		switch got, ok := t.last[s]; {
		case !ok && t.mayEvict(want):
		case !ok:
			c.report(p, id, "SessionOnce", "recovery-loses-session",
				"recovered at op %d without session %d, which was not the least recently used of a full table", applied, s)
		case got.sequence < want.sequence:
			c.report(p, id, "SessionOnce", "recovery-loses-sequence",
				"recovered at op %d with session %d at sequence %d, but sequence %d had been answered", applied, s, actual(got.sequence), expected(want.sequence))
		case got.sequence == want.sequence && got.position != want.position:
			c.report(p, id, "SessionOnce", "recovered-reply-differs",
				"recovered at op %d with the reply %v to sequence %d of session %d, but the client received %v", applied, actual(got.position), got.sequence, s, expected(want.position))
		}
	}
}

// noteSession checks that deduplication sessions are evicted in least-recently-used order. On a
// successful reply, it records that the request's session was used. On a SessionExpired reply, it
// checks that the session was due for eviction.
func (c *Checker) noteSession(p *reference, id int, r *op.Request, reply *op.Reply, applied, asked op.Number) {
	if r.Incarnation != 0 && r.Incarnation < p.incarnation {
		return
	}
	uses := p.sessions[r.Session]
	switch {
	case reply.Code == op.OK && r.Kind == op.Register:
		p.sessions[reply.Session] = []sessionUse{{after: reply.Session.Op() - 1, by: applied}}
	case reply.Code == op.OK && r.Session != 0 && (len(uses) == 0 || uses[len(uses)-1].sequence < r.Sequence):
		p.sessions[r.Session] = append(uses[max(0, len(uses)-usesKept):], sessionUse{asked, applied, r.Sequence, reply.Position})
	case reply.Code == op.SessionExpired && r.Session != 0:
		m, ok := c.promised[p.id][id].subject.(inspectable)
		if !ok {
			return
		}
		last := sessionUse{after: r.Session.Op() - 1}
		if len(uses) > 0 {
			last = uses[len(uses)-1]
		}
		t := readSessions(m)
		if t.oldest == 0 {
			return // the table has room, so the history checker rejects this expiry
		}
		if _, present := t.last[r.Session]; present || !t.mayEvict(last) {
			c.report(p, id, "SessionOnce", "session-evicted-early", "refused session %d as expired, but it was not the least recently used", r.Session)
			return
		}
		c.evicted[session{p.id, r.Session}] = true
	}
}

// session is a map key for a client's deduplication session. It includes the partition, because
// session IDs are unique only within one.
type session struct {
	part op.Partition
	id   op.Session
}

// Evicted reports whether a "session expired" reply to request r is legitimate: a replica has
// refused r's client session, and the checker found that it was rightly evicted from the session
// table.
func (c *Checker) Evicted(r *op.Request) bool { return c.evicted[session{r.Partition, r.Session}] }
