package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

func storeFor(id uint32) *op.Request {
	return &op.Request{Kind: op.StoreBookmark, Key: op.Key{ID: id}, Bare: true}
}

func autoCommitFor(id uint32) *op.Request {
	return &op.Request{Kind: op.Poll, Key: op.Key{ID: id}, Max: 1, AutoCommit: true}
}

// withBookmarks returns a cluster with one message, and that many bookmarks from consumer 0 on.
func withBookmarks(t *testing.T, bookmarks uint32, change func(*Config)) *cluster {
	c := newClusterOf(t, 3, change)
	c.elect()
	c.append("a")
	for id := range bookmarks {
		require.Equal(t, op.OK, c.do(storeFor(id)).Code)
	}
	return c
}

func TestBookmarksAreLimited(t *testing.T) {
	for _, design := range []Design{Ordered, Advance, ResetRecord} {
		t.Run(design.String(), func(t *testing.T) {
			c := withBookmarks(t, 3, func(cfg *Config) { cfg.Design, cfg.Bookmarks = design, 3 })
			for _, sets := range []func(uint32) *op.Request{storeFor, autoCommitFor} {
				require.Equal(t, op.PolicyViolation, c.do(sets(9)).Code)
				require.Equal(t, op.OK, c.do(sets(1)).Code, "an existing key")
			}
			require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Poll, Key: op.Key{ID: 9}, Max: 1}).Code, "no auto-commit")
			require.Equal(t, op.OK, c.do(&op.Request{Kind: op.DeleteBookmark}).Code)

			// One is left for five requests that are pending together.
			var codes []op.Code
			tokens := []uint64{c.ask(autoCommitFor(7)), c.ask(storeFor(8)), c.ask(storeFor(7)), c.ask(autoCommitFor(9)), c.ask(storeFor(1))}
			c.settle()
			for _, token := range tokens {
				codes = append(codes, c.answers[token].Code)
			}
			require.Equal(t, []op.Code{op.OK, op.Transient, op.OK, op.Transient, op.OK}, codes)
			require.Len(t, c.replicas[c.leader()-1].Bookmarks(), 3)
		})
	}
}

func TestRetryAtTheLimitOfBookmarks(t *testing.T) {
	c := withBookmarks(t, 0, func(cfg *Config) { cfg.Bookmarks = 1 })
	req := storeFor(0)
	req.Session, req.Sequence = c.do(&op.Request{Kind: op.Register}).Session, 1
	for _, q := range []*op.Request{req, {Kind: op.DeleteBookmark}, storeFor(1), req} {
		require.Equal(t, op.OK, c.do(q).Code)
	}
	require.Len(t, c.replicas[c.leader()-1].Bookmarks(), 1)
}

// A new leader has ops of its predecessor that may create bookmarks.
func TestNewLeaderCountsUnappliedOps(t *testing.T) {
	c := withBookmarks(t, 0, func(cfg *Config) { cfg.Bookmarks = 1 })
	old := c.leader()
	c.ask(storeFor(0))
	for range 3 {
		c.turn(never, func(m *Message) bool { return m.To == old })
	}
	c.crash(old, false)
	next := 0
	elected := func() bool {
		for id, r := range c.replicas {
			if r != nil && r.member().raft.leading {
				next = id + 1
			}
		}
		return next != 0
	}
	for !elected() {
		c.turn(elected, none)
	}
	c.token++
	c.step(next, Input{Request: &Request{Token: c.token, Op: storeFor(1)}})
	require.Equal(t, op.NotReady, c.answers[c.token].Code)
	c.elect()
	require.Equal(t, op.PolicyViolation, c.do(storeFor(1)).Code)
}

// A partition that exceeds the limit opens and keeps its bookmarks. A follower gets its manifest in parts, of which some are lost.
func TestPartitionBeyondTheLimitIsTransferred(t *testing.T) {
	for _, design := range []Design{Ordered, Advance, ResetRecord} {
		t.Run(design.String(), func(t *testing.T) {
			c := withBookmarks(t, 0, func(cfg *Config) {
				moving(cfg)
				cfg.Design, cfg.Transfer.ManifestBytes = design, 800
			})
			late := c.leader()%3 + 1
			c.crash(late, false)
			for id := range uint32(40) {
				require.Equal(t, op.OK, c.do(storeFor(id)).Code)
			}
			c.cfg.Bookmarks = 10
			for id := 1; id <= 3; id++ {
				c.crash(id, false)
				require.NoError(t, c.boot(id))
			}
			parts := 0
			lost := func(m *Message) bool {
				if m.Transfer == nil || m.Transfer.Part == nil {
					return false
				}
				parts++
				return parts%3 == 0
			}
			for ticks := 0; c.count(late, observe.CommitInstall, "") == 0; ticks++ {
				require.Less(t, ticks, 1000)
				c.turn(never, lost)
			}
			require.Greater(t, parts, 5)
			c.reach("it has what the others have", c.whole)
			require.Len(t, c.replicas[late-1].Bookmarks(), 40)
			require.Equal(t, op.OK, c.do(storeFor(39)).Code)
			require.Equal(t, op.PolicyViolation, c.do(storeFor(40)).Code)
		})
	}
}

func TestBaseWithAManifestInParts(t *testing.T) {
	c := withBookmarks(t, 40, func(cfg *Config) {
		moving(cfg)
		cfg.Policy, cfg.Transfer.ManifestBytes = allReplicated, 800
	})
	c.history(12, 0)
	c.powerLoss()
	require.NotZero(t, c.begin())
	var last *transfer.Part
	for ticks := 0; !c.copied(); ticks++ {
		require.Less(t, ticks, 1000)
		c.turn(never, func(m *Message) bool {
			if m.Transfer != nil && m.Transfer.Part != nil {
				last = m.Transfer.Part
			}
			return false
		})
	}
	require.True(t, last.Last && last.At > 0)
	c.elect()
	c.reach("everything is everywhere", c.whole)
	c.same()
	require.GreaterOrEqual(t, len(c.replicas[0].Bookmarks()), 40)
}

// A leader that is slow to prepare a large manifest does so only once, although the follower gives up meanwhile.
func TestLargeOfferOutlastsTheFirstAttempt(t *testing.T) {
	c := withBookmarks(t, 0, func(cfg *Config) {
		moving(cfg)
		cfg.ElectionTicks, cfg.Transfer.ManifestBytes = 150, 800
	})
	leader := c.leader()
	late := leader%3 + 1
	c.crash(late, false)
	for id := range uint32(40) {
		require.Equal(t, op.OK, c.do(storeFor(id)).Code)
	}
	require.NoError(t, c.boot(late))
	offers, stalled := 0, 0
	for ticks := 0; c.count(late, observe.CommitInstall, "") == 0; ticks++ {
		require.Less(t, ticks, 3000)
		stalled--
		c.turn(never, func(m *Message) bool {
			if n := c.count(leader, observe.OfferTransfer, ""); n > offers {
				offers, stalled = n, (fetchTries+1)*fetchTicks
			}
			return stalled > 0 && m.Transfer != nil && m.Transfer.Part != nil
		})
	}
	require.Equal(t, 1, offers)
}
