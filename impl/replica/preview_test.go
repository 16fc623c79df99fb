package replica

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica/internal/discard"
	"purgelab/model/op"
)

// randomOps proposes random ops to a single replica, with retries, duplicate purges and look-ups by time.
type randomOps struct {
	*cluster
	rand     *rand.Rand
	sessions []op.Session
	sent     []*op.Request
}

func (g *randomOps) next() *op.Request {
	var req *op.Request
	switch draw := g.rand.IntN(16); {
	case draw == 0:
		return &op.Request{Kind: op.Register}
	case draw == 1 && g.cfg.Design == Ordered:
		req = &op.Request{Kind: op.Purge, Intent: op.Generation(1 + g.rand.IntN(3))}
		if g.rand.IntN(2) == 0 {
			req.Expected = &op.Position{Incarnation: 1, Generation: req.Intent - 1, Offset: op.Offset(g.rand.IntN(6))}
		}
		return req
	case draw < 5 && len(g.sent) > 0:
		return g.sent[max(0, len(g.sent)-1-g.rand.IntN(3))]
	case draw < 7:
		req = deleteBelow(op.Offset(g.rand.IntN(12) - 1))
	case draw < 10:
		req = pollByTime(1, op.Timestamp(g.now-g.rand.Int64N(200)))
	default:
		req = &op.Request{Kind: op.Append, Payloads: []op.Payload{"a", "b"}[:1+g.rand.IntN(2)]}
	}
	if len(g.sessions) > 0 {
		req.Session, req.Sequence = g.sessions[g.rand.IntN(len(g.sessions))], op.Sequence(len(g.sent)+1)
	}
	g.sent = append(g.sent, req)
	return req
}

// commit commits n ops, and applies none.
func (g *randomOps) commit(n int) {
	r := g.replicas[0]
	for range n {
		g.now += 10
		r.out.now = g.now
		req := g.next()
		_, err := r.member().propose(req)
		require.NoError(g.t, err)
		for r.member().raft.hasWork() {
			g.step(1, Input{Work: true, Job: Agree})
		}
		if req.Kind == op.Register {
			g.sessions = append(g.sessions, op.Session(r.member().ops.last()))
		}
	}
}

func TestPreviewEqualsApplying(t *testing.T) {
	cuts, found := 0, 0
	for seed := range uint64(200) {
		var polls []discard.LookUp
		executed, retries := map[[2]uint64]bool{}, map[op.Number]bool{}
		c := newClusterOf(t, 1, func(cfg *Config) {
			cfg.Design = []Design{Ordered, Advance}[seed%2]
			cfg.Executed = func(n op.Number, req *op.Request, reply op.Reply) {
				request := [2]uint64{uint64(req.Session), uint64(req.Sequence)}
				retries[n], executed[request] = req.Session != 0 && executed[request], true
				if req.Kind == op.Poll {
					polls = append(polls, discard.LookUp{Op: n, Offset: reply.Position.Offset, Found: reply.Count > 0})
				}
			}
		})
		c.elect()
		g, r := &randomOps{cluster: c, rand: rand.New(rand.NewPCG(seed, 0))}, c.replicas[0]
		g.commit(15)
		c.settle()
		before := r.member().disk.discardedUpTo()
		polls = nil
		g.commit(30)
		d, settled, err := r.member().previewJournal()
		require.NoError(t, err)

		c.settle()
		require.Equal(t, r.member().ops.last(), r.member().ops.applied)
		require.Equal(t, r.member().eng.Facts().Settled, settled, "seed %d", seed)
		if after := r.member().disk.discardedUpTo(); before.Below(after) {
			require.Equal(t, after, d.Cut, "seed %d", seed)
			cuts++
		} else {
			require.Zero(t, d.Cut, "seed %d", seed)
		}
		for _, applied := range polls {
			l, err := d.Find(applied.Op)
			require.NoError(t, err, "seed %d", seed)
			if !retries[applied.Op] && (l.Found || applied.Found) { // a retry makes no look-up
				require.Equal(t, applied, l, "seed %d", seed)
				found++
			}
		}
	}
	require.Greater(t, cuts, 100)
	require.Greater(t, found, 200)
}
