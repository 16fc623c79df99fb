package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/internal/codec"
	"purgelab/impl/observe"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// moving configures the cluster so that a replica that was down for a while needs a state
// transfer of several chunks.
func moving(cfg *Config) {
	compacting(cfg)
	cfg.Compact.Keep, cfg.SegmentBytes = 0, 400
	cfg.Transfer = TransferOptions{ChunkBytes: 120, Window: 2, Budget: 600}
}

// count returns how many trace events with the given action a machine has emitted. If kind is not
// empty, only events of that kind count.
func (c *cluster) count(id int, a observe.Action, kind string) (n int) {
	for _, e := range c.events {
		if e.Replica == id && e.Action == a && (kind == "" || e.Kind == kind) {
			n++
		}
	}
	return n
}

// whole reports whether every replica is up, a voter, and caught up.
func (c *cluster) whole() bool {
	for _, r := range c.replicas {
		if r == nil {
			return false
		}
	}
	return c.rejoined()
}

// same requires all replicas to have the same visible state.
func (c *cluster) same() {
	var want string
	for id, r := range c.replicas {
		f := r.member().eng.Facts()
		records, err := r.member().eng.Read(f.Start, 1<<20)
		require.NoError(c.t, err)
		got := fmt.Sprint(f.Generation, f.Boundary, f.Start, f.End, f.LastTimestamp, f.Settled, records, r.member().eng.Bookmarks(), string(codec.Encode(r.member().sessions.Entries())), r.member().group.applied)
		if id == 0 {
			want = got
		}
		require.Equal(c.t, want, got, "replica %d", id+1)
	}
}

// history appends n messages and stores a bookmark, with an optional purge before the last few
// messages.
func (c *cluster) history(n int, purge op.Generation) {
	for k := range n {
		if purge > 0 && k == n-4 {
			c.purge(purge)
		}
		c.append(fmt.Sprintf("%d of %d", k, n), "and another one")
		if k%3 == 0 {
			at := op.Position{Incarnation: 1, Generation: c.replicas[c.leader()-1].member().eng.Facts().Generation}
			require.Equal(c.t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: uint32(k % 2)}, At: at}).Code)
		}
	}
}

// A follower that missed compacted ops catches up by snapshot, and ends with the same messages,
// bookmarks, sessions and membership.
func TestCatchesUpByTransfer(t *testing.T) {
	for _, design := range []Design{Ordered, Advance} {
		for _, purge := range []op.Generation{0, 7} {
			c := newClusterOf(t, 3, func(cfg *Config) { cfg.Design = design; moving(cfg) })
			c.elect()
			s := c.do(&op.Request{Kind: op.Register}).Session
			c.history(5, 0)
			id := c.leader()%3 + 1
			promised := c.replicas[id-1].member().ops.jr.State()
			c.crash(id, false)
			if design == Advance {
				purge = min(purge, 0)
				c.purge(0)
			}
			c.history(40, purge)
			repeat := &op.Request{Kind: op.Append, Session: s, Sequence: 1, Payloads: []op.Payload{"once"}}
			first := c.do(repeat)
			c.history(10, 0)
			require.NoError(t, c.boot(id))
			c.reach("everything is everywhere", c.whole)
			require.Equal(t, 1, c.count(id, observe.CommitInstall, ""), design)
			now := c.replicas[id-1].member().ops.jr.State()
			require.NotZero(t, now.Vote)
			require.Equal(t, []uint64{promised.Term, promised.Vote}, []uint64{now.Term, now.Vote}, "it votes once in a term")
			require.Greater(t, c.replicas[id-1].member().ops.jr.First(), op.Number(30))
			c.same()
			// It can lead, and knows what a session was answered.
			for c.leader() != id {
				was := c.leader()
				c.crash(was, false)
				c.elect()
				require.NoError(t, c.boot(was))
				c.reach("everything is everywhere", c.whole)
			}
			require.Equal(t, first, c.do(repeat))
			c.history(3, 0)
			c.reach("everything is everywhere", c.whole)
			c.same()
			// Nothing of the old data directory is left, nor does the leader hold anything.
			c.reach("reclaimed", func() bool { return c.count(id, observe.ReclaimOld, "") > 0 })
			names, err := c.disks[id-1].FS().List("p0")
			require.NoError(t, err)
			require.Equal(t, []string{"h1/", "member", "member.opened"}, names)
			c.crash(id, true)
			require.NoError(t, c.boot(id))
			c.reach("everything is everywhere", c.whole)
			c.same()
		}
	}
}

// A new leader must send a snapshot to a lagging follower even before it has committed an op of its
// own term, because it may need that follower for a quorum.
func TestLeaderNeedsWhoFetches(t *testing.T) {
	c := newClusterOf(t, 3, moving)
	c.elect()
	c.history(5, 0)
	lead := c.leader()
	behind, other := lead%3+1, (lead+1)%3+1
	c.crash(behind, false)
	c.history(30, 3)
	c.crash(lead, false)
	c.crash(other, false)
	require.NoError(t, c.boot(behind))
	require.NoError(t, c.boot(other))
	c.reach("a leader", func() bool { return c.leader() != 0 })
	c.history(3, 0)
	require.Equal(t, 1, c.count(behind, observe.CommitInstall, ""))
}

// After compaction, a member that lost its disk or its unsynced data rejoins by snapshot.
func TestRejoinsByTransfer(t *testing.T) {
	for _, p := range policies {
		c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = p; moving(cfg) })
		c.elect()
		for turn := range 4 {
			c.history(20, op.Generation(turn))
			id := turn%3 + 1
			c.crash(id, true)
			if p == (Policy{}) || turn == 3 {
				c.disks[id-1] = crashfs.New()
				require.NoError(t, c.disks[id-1].FS().Mkdir("test", "p0"))
			}
			require.NoError(t, c.boot(id))
			require.True(t, c.replicas[id-1].View().Joining)
			before := c.count(id, observe.CommitInstall, "")
			c.reach("rejoined", c.whole)
			require.Greater(t, c.count(id, observe.CommitInstall, ""), before)
			c.same()
		}
	}
}

// crashesAt makes a stopped replica's disk crash at the nth call from now. The result points to
// that call's label once it has occurred.
func (c *cluster) crashesAt(id, nth int) *vfs.Label {
	hit := new(vfs.Label)
	c.disks[id-1].Arm(func(l vfs.Label, _ string) crashfs.Action {
		nth--
		if nth == 0 {
			*hit = l
			return crashfs.CrashBefore
		}
		return crashfs.Continue
	})
	return hit
}

// pulls runs the cluster until a snapshot transfer is in progress.
func (c *cluster) pulls() {
	for range 12 {
		c.now += 10
		for k := range c.replicas {
			c.step(k+1, Input{Tick: true})
		}
		c.settle()
	}
}

// The receiver of a snapshot suffers a crash or power loss at each disk call of the transfer in
// turn, while a purge commits. It must restart with the state from before or after the install,
// resume the transfer, and leak no file.
func TestCrashAtEveryCallOfATransfer(t *testing.T) {
	cases, resumed, installed := 0, 0, 0
	for _, power := range []bool{false, true} {
		for nth := 1; ; nth += callStride() {
			c := newClusterOf(t, 3, moving)
			c.elect()
			c.history(4, 2)
			id := c.leader()%3 + 1
			c.crash(id, false)
			c.history(25, 0)
			hit := c.crashesAt(id, nth)
			if err := c.boot(id); err == nil {
				c.pulls()
				c.purge(9)
				c.reach("there or down", func() bool {
					return c.replicas[id-1] == nil || c.whole() && !c.replicas[id-1].member().download.oldDirs
				})
			}
			c.disks[id-1].Arm(nil)
			installed += c.count(id, observe.CommitInstall, "")
			if *hit == "" {
				break
			}
			cases++
			c.crash(id, power)
			require.NoError(t, c.boot(id), *hit)
			c.history(3, 0)
			c.reach("everything is everywhere after "+string(*hit), c.whole)
			c.same()
			resumed += c.count(id, observe.StageManifest, "resumed")
			c.reach("reclaimed", func() bool { return !c.replicas[id-1].member().download.oldDirs })
			names, err := c.disks[id-1].FS().List("p0")
			require.NoError(t, err)
			dataDirs := 0
			for _, n := range names {
				if strings.HasPrefix(n, "h") || n == "journal/" {
					dataDirs++
				}
			}
			require.Equal(t, 1, dataDirs, "%s: %v", *hit, names)
		}
	}
	t.Logf("%d cases, %d installs, %d resumed", cases, installed, resumed)
	require.Positive(t, resumed)
}
