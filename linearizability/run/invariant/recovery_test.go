package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// remembering is a fake replica with a vote and a session table.
type remembering struct {
	*subject
	term, vote uint64
	sessions   []storedSession
	full       bool
}

type storedSession struct {
	id    op.Session
	last  op.Sequence
	reply op.Reply
	used  op.Number
}

func (r *remembering) Vote() (term, member uint64) { return r.term, r.vote }

func (r *remembering) Sessions(each func(op.Session, op.Sequence, *op.Reply, op.Number)) bool {
	for _, s := range r.sessions {
		each(s.id, s.last, &s.reply, s.used)
	}
	return r.full
}

// promising returns a checker that has seen the events of story(), and also that replica 1 voted
// for member 2 in term 2, acknowledged the uncommitted log entry 7, and answered entry 5 of session
// 2. It also returns a fake replica that remembers all of that.
func promising() (*Checker, *remembering) {
	c := watched(story())
	for _, m := range []*raftpb.Message{
		{Type: raftpb.MsgVoteResp.Enum(), To: new(uint64(2)), Term: new(uint64(2))},
		{Type: raftpb.MsgAppResp.Enum(), To: new(uint64(2)), Term: new(uint64(2)), Index: new(uint64(7))},
	} {
		c.Sent(0, &replica.Message{From: 1, Raft: m}, 0)
	}
	reply := op.Reply{Position: at(1, 0)}
	c.Answered(0, 1, &op.Request{Kind: op.Append, Session: 2, Sequence: 3}, &reply, 5, 4)
	r := &remembering{subject: good(), term: 2, vote: 2, sessions: []storedSession{{2, 3, reply, 5}}}
	r.v.Term, r.v.Last = 2, 7
	return c, r
}

func TestPromisesOutliveRecovery(t *testing.T) {
	recoveries := map[string]func(*Checker, Subject){
		"restart": func(c *Checker, m Subject) { c.Booted(9, 1, 0, m) },
		"install": func(c *Checker, m Subject) {
			c.parts[0].replicas[1].last = 5
			c.Observe(observe.Event{Action: observe.CommitInstall, Replica: 1, Op: 6, Term: 2, Generation: 1, End: 1})
			c.Stepped(9, 1, 0, m)
		},
	}
	for _, x := range []struct {
		name   string
		change func(*remembering)
		want   string // empty: no violation
	}{
		{"nothing lost", func(*remembering) {}, ""},
		{"term", func(r *remembering) { r.term = 1 }, "recovered in term 1"},
		{"vote", func(r *remembering) { r.vote = 0 }, "without its vote for member 2"},
		{"vote of an older term", func(r *remembering) { r.term, r.v.Term, r.vote = 3, 3, 0 }, ""},
		{"acknowledged entry", func(r *remembering) { r.v.Last = 6 }, "after acknowledging op 7"},
		{"entry that a later leader removed", func(r *remembering) { r.term, r.v.Term, r.v.Last = 3, 3, 6 }, ""},
		{"start", func(r *remembering) { r.v.Facts.Start = 1 }, "recovered offsets [1, 1)"},
		{"end", func(r *remembering) { r.v.Facts.End = 0 }, "recovered offsets [0, 0)"},
		{"boundary", func(r *remembering) { r.v.Facts.Boundary = 3 }, "the boundary of generation 1"},
		{"session", func(r *remembering) { r.sessions[0].id, r.sessions[0].used = 6, 6 }, "without session 2"},
		{"evicted session", func(r *remembering) { r.sessions[0].id, r.sessions[0].used, r.full = 6, 6, true }, ""},
		{"wrong session evicted", func(r *remembering) { r.sessions[0].id, r.sessions[0].used, r.full = 3, 3, true }, "without session 2"},
		{"sequence", func(r *remembering) { r.sessions[0].last = 2 }, "at sequence 2"},
		{"reply", func(r *remembering) { r.sessions[0].reply.Position.Offset = 1 }, "but the client received"},
	} {
		for how, recovery := range recoveries {
			t.Run(x.name+" at "+how, func(t *testing.T) {
				c, r := promising()
				x.change(r)
				recovery(c, r)
				if x.want == "" {
					require.Empty(t, c.Violations())
					return
				}
				require.Len(t, c.Violations(), 1)
				require.Contains(t, c.Violations()[0].Text, x.want)
			})
		}
	}
}

// A replica reports an election only when its term is durable, so even a leader that has sent nothing
// cannot win that term again.
func TestWinningATermTwice(t *testing.T) {
	for _, second := range []int{1, 2} {
		c := watched(nil)
		c.Observe(observe.Event{Action: observe.BecomeLeader, Replica: 1, Term: 4})
		c.Sent(0, &replica.Message{From: 1, Raft: &raftpb.Message{Type: raftpb.MsgVote.Enum(), Term: new(uint64(4))}}, 0)
		require.Empty(t, c.Violations())
		c.Observe(observe.Event{Action: observe.BecomeLeader, Replica: second, Term: 4})
		require.Len(t, c.Violations(), 1)
	}
}

func TestEvictions(t *testing.T) {
	// Session 2 was last used by op 5, and the table's only session by op used.
	for used, correct := range map[op.Number]bool{3: false, 6: true} {
		c, r := promising()
		c.Booted(9, 1, 0, r)
		r.sessions, r.full = []storedSession{{id: op.Session(used), used: used}}, true
		request := &op.Request{Kind: op.Append, Session: 2, Sequence: 4}
		c.Answered(9, 1, request, &op.Reply{Code: op.SessionExpired}, 7, 6)
		require.Equal(t, correct, c.Evicted(request))
		require.Equal(t, correct, len(c.Violations()) == 0)
	}
}
