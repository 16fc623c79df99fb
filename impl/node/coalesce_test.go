package node

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/replica"
)

func TestCoalescing(t *testing.T) {
	app := func(to int, term, after, entries, commit uint64) replica.Message {
		m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: new(uint64(to)), Term: &term, Index: &after, Commit: &commit}
		for i := range entries {
			m.Entries = append(m.Entries, &raftpb.Entry{Index: new(after + 1 + i), Data: make([]byte, mergedBytes/4)})
		}
		return replica.Message{To: to, Raft: m}
	}
	ack := func(index uint64, reject bool) replica.Message {
		return replica.Message{To: 1, Raft: &raftpb.Message{Type: raftpb.MsgAppResp.Enum(), Index: &index, Reject: &reject}}
	}
	text := func(ms []replica.Message) (out []string) {
		for _, m := range ms {
			r := m.Raft
			s := fmt.Sprint(m.To, m.Join, r.GetType(), r.GetTo(), r.GetTerm(), r.GetIndex(), r.GetCommit(), r.GetReject())
			for _, e := range r.GetEntries() {
				s += fmt.Sprint(" ", e.GetIndex())
			}
			out = append(out, s)
		}
		return out
	}
	type list = []replica.Message
	for name, c := range map[string]struct{ in, now, atTick list }{
		"a range per follower": {
			in:  list{app(2, 1, 5, 0, 4), app(2, 1, 5, 1, 4), app(3, 1, 5, 1, 4), app(2, 1, 6, 2, 4), app(2, 1, 8, 0, 6)},
			now: list{app(2, 1, 5, 3, 6), app(3, 1, 5, 1, 4)},
		},
		"a gap, a term, a size": {
			in:  list{app(2, 1, 5, 1, 4), app(2, 1, 7, 1, 4), app(2, 2, 8, 3, 4), app(2, 2, 11, 2, 4)},
			now: list{app(2, 1, 5, 1, 4), app(2, 1, 7, 1, 4), app(2, 2, 8, 3, 4), app(2, 2, 11, 2, 4)},
		},
		"a commit index alone": {
			in:     list{app(2, 1, 5, 0, 4), app(2, 1, 5, 0, 5), app(3, 1, 5, 0, 5), {To: 3, Join: 9}},
			now:    list{app(3, 1, 5, 0, 5), {To: 3, Join: 9}},
			atTick: list{app(2, 1, 5, 0, 5)},
		},
		"acknowledgements": {
			in:  list{ack(3, false), ack(5, false), ack(4, false), ack(6, true), ack(7, false)},
			now: list{ack(5, false), ack(4, false), ack(6, true), ack(7, false)},
		},
	} {
		var co coalescer
		var sent list
		send, before := func(m *replica.Message) { sent = append(sent, *m) }, text(c.in)
		for i := range c.in {
			co.add(&c.in[i], send)
		}
		co.flush(false, send)
		require.Equal(t, text(c.now), text(sent), name)
		sent = nil
		co.flush(true, send)
		require.Equal(t, text(c.atTick), text(sent), name)
		require.Equal(t, before, text(c.in), "%s: raft's own messages are unchanged", name)
	}
}
