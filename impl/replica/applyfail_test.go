package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

// failingOnce is an engine that fails the first attempt to apply each op.
type failingOnce struct {
	engine.Engine
	failed op.Number // the last op that it has failed
}

func (e *failingOnce) Apply(n op.Number, eff engine.Effect) error {
	if n > e.failed {
		e.failed = n
		return vfs.ErrFailed
	}
	return e.Engine.Apply(n, eff)
}

// replies sends requests to a sole replica all at once, and returns their replies.
func (c *cluster) replies(requests ...op.Request) (replies []op.Reply) {
	var tokens []uint64
	for i := range requests {
		tokens = append(tokens, c.ask(&requests[i]))
	}
	for _, token := range tokens {
		c.reach("a reply", func() bool { _, ok := c.answers[token]; return ok })
		replies = append(replies, c.answers[token])
	}
	return replies
}

// An op without an effect can fail in the engine too, and its retry must give the same reply.
func TestEveryKindOfOpIsRetried(t *testing.T) {
	run := func(failing bool) []op.Reply {
		c := newCluster(t, 1, 0)
		r := c.replicas[0]
		if failing {
			r.member().eng = &failingOnce{Engine: r.member().eng}
		}
		c.elect()
		registered := c.replies(op.Request{Kind: op.Register})
		write := op.Request{Kind: op.Append, Session: registered[0].Session, Sequence: 1, Payloads: []op.Payload{"a"}}
		replies := c.replies(write, write, op.Request{Kind: op.Purge, Intent: 1, Expected: &op.Position{Incarnation: 1, Offset: 7}})
		c.reach("the last op", func() bool { return r.member().eng.Facts().Applied == r.member().ops.last() })
		require.EqualValues(t, 1, r.member().eng.Facts().End)
		require.EqualValues(t, 1, r.member().eng.Facts().Settled)
		for i := range replies {
			replies[i].Timestamp = 0 // the retries take time
		}
		return append(registered, replies...)
	}
	require.Equal(t, run(false), run(true))
}

func TestOpThatAPurgeHasOvertakenIsRetried(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Design = ResetRecord })
	c.elect()
	r := c.replicas[0]
	token := c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{"a"}})
	for r.member().ops.committed == r.member().ops.applied {
		c.step(1, Input{Work: true, Job: Agree})
	}
	c.step(1, Input{Intents: []Intent{{Generation: 1}}})
	failing := &failingOnce{Engine: r.member().eng}
	r.member().eng = failing
	c.reach("the reply", func() bool { _, ok := c.answers[token]; return ok })
	require.Equal(t, op.OK, c.answers[token].Code)
	require.Equal(t, r.member().ops.applied, failing.failed)
	require.Equal(t, 1, c.count(1, observe.Filtered, ""))
}

func TestInspectionOfAnUnreadableDisk(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Design = ResetRecord })
	cfg := c.replicas[0].cfg
	fail := func(file string) {
		rule := faultfs.New(faultfs.FailBefore)
		rule.Op, rule.Path = "open", file
		cfg.FS = faultfs.NewSet(rule).Wrap(c.disks[0].FS())
	}
	fail("p0/member")
	_, err := PurgedTo(&cfg)
	require.ErrorIs(t, err, faultfs.ErrInjected)
	fail("p0/journal/start")
	_, err = Proved(&cfg)
	require.ErrorIs(t, err, faultfs.ErrInjected)
}

// A leader whose membership change is dropped does not wait for it, but follows the next Join.
func TestDroppedMembershipChange(t *testing.T) {
	c := newCluster(t, 3, 0)
	c.elect()
	r := c.replicas[c.leader()-1]
	require.NoError(t, r.member().raft.Propose(make([]byte, 4<<20))) // all that may be uncommitted
	r.member().group.admit(1<<8 | uint64(c.leader()%3+1))
	require.Zero(t, r.member().group.changeTicks)
}
