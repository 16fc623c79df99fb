package replica

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

// remove repeats a removal until every running replica holds the offsets [start, end).
func (c *cluster) remove(req *op.Request, start, end op.Offset, pass func(ticks int)) {
	done := func() bool {
		for _, r := range c.replicas {
			if r == nil {
				continue
			}
			if v := r.View(); v.Facts.Start != start || v.Facts.End != end || v.AwaitsRoom || v.Discarded || v.DiskFull {
				return false
			}
		}
		return true
	}
	for round := 0; !done(); round++ {
		require.Less(c.t, round, 100, "the removal is not applied")
		c.askAll(req)
		pass(10)
	}
	for id, r := range c.replicas {
		if r != nil {
			c.requireHolds(id+1, start, end)
		}
	}
}

// strandedFollower returns a cluster with 100 messages. One follower is down, and the other has skipped 70 messages to
// commit a bookmark.
func strandedFollower(t *testing.T, change func(*Config)) (c *cluster, leader, small, other int) {
	c, small = laggingFollower(t, change)
	leader = c.leader()
	other = 6 - small - leader
	c.passTicks(c.cfg.HeartbeatTicks)
	c.crash(other, false)
	stored := c.ask(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: 1}, At: op.Position{Offset: 99}, Bare: true})
	c.passTicks(3 * c.cfg.ElectionTicks)
	require.Contains(t, c.answers, stored)
	require.True(t, c.replicas[small-1].member().ops.hasGap())
	return c, leader, small, other
}

func TestRemovalCommitsWithAFollowerThatLacksCommittedAppends(t *testing.T) {
	for name, x := range map[string]struct {
		design     Design
		removal    *op.Request
		start, end op.Offset
	}{
		"purge":          {Ordered, &op.Request{Kind: op.Purge, Intent: 1}, 0, 0},
		"delete records": {Advance, deleteBelow(85), 85, 100},
	} {
		for _, down := range []string{"follower", "leader"} {
			t.Run(name+"/"+down, func(t *testing.T) {
				c, small := laggingFollower(t, smallFiles(x.design))
				c.passTicks(c.cfg.HeartbeatTicks)
				id := c.leader()
				if down == "follower" {
					id = 6 - small - id
				}
				c.crash(id, false)
				c.remove(x.removal, x.start, x.end, c.passTicks)
				c.appendNumbered(1)
			})
		}
	}
}

// The follower has every message, but the leader's snapshot does not fit beside them.
func TestRemovalCommitsWithAFollowerWhoseNextOpIsCompacted(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { smallFiles(Advance)(cfg); compacting(cfg) })
	c.elect()
	leader := c.leader()
	small, other := leader%3+1, (leader+1)%3+1
	c.appendNumbered(20)
	c.passTicks(100)
	c.crash(small, false)
	for range 40 {
		require.Equal(t, op.OK, c.do(&op.Request{Kind: op.Register}).Code)
		c.passTicks(1)
	}
	c.crash(other, false)
	c.setFree(small, smallReserve/2)
	c.bootSmall(small)
	c.remove(deleteBelow(19), 19, 20, c.passTicks)
}

// recoveringFollower returns a cluster with 40 messages. One follower's segments have lost the first 30, and another program
// has taken their room. Its disk has kept a later bookmark, so it stays recovering. It never got the last 10 messages, and
// the other follower is down.
func recoveringFollower(t *testing.T) (c *cluster, small int) {
	c = newClusterOf(t, 3, func(cfg *Config) { smallFiles(Advance)(cfg); cfg.SegmentBytes = 1 << 20 })
	c.elect()
	small = c.leader()%3 + 1
	c.appendNumbered(30)
	require.Equal(t, op.OK, c.do(&op.Request{Kind: op.StoreBookmark, Key: op.Key{Kind: op.Group, ID: 1}, At: op.Position{Offset: 29}, Bare: true}).Code)
	c.passTicks(c.cfg.HeartbeatTicks)
	c.replicas[small-1] = nil
	c.disks[small-1].PowerLossKeeping(func(x crashfs.Change) bool { return !strings.Contains(x.Path, "seg-") })
	c.appendNumbered(10)
	c.passTicks(c.cfg.HeartbeatTicks)
	c.crash(6-small-c.leader(), false)
	c.setFree(small, smallReserve/8)
	c.bootSmall(small)
	c.passTicks(c.cfg.HeartbeatTicks)
	v := c.replicas[small-1].View()
	require.True(t, v.AwaitsRoom && v.Facts.Applied < v.Facts.Front)
	return c, small
}

func TestRemovalCommitsWithAFollowerWithoutRoomToRecover(t *testing.T) {
	crashAtEveryCall(t, func(arm func(*cluster, int) func(int)) {
		c, small := recoveringFollower(t)
		c.remove(deleteBelow(39), 39, 40, arm(c, small))
		require.NoError(t, c.replicas[small-1].Report().Suspect)
	})
}

func TestSkipSurvivesCrashes(t *testing.T) {
	crashAtEveryCall(t, func(arm func(*cluster, int) func(int)) {
		c, small := laggingFollower(t, smallFiles(Advance))
		c.crash(6-small-c.leader(), false)
		c.remove(deleteBelow(95), 95, 100, arm(c, small))
		require.NoError(t, c.replicas[small-1].Report().Suspect)
	})
}

// The follower has to skip the committed appends, and then to lead, so that the uncommitted one is dropped.
func TestRemovalPassesCommittedAndUncommittedAppends(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	c.crash(6-small-c.leader(), false)
	c.ask(largeAppend)
	c.remove(deleteBelow(85), 85, 100, c.passTicks)
}

// The new leader cannot know whether its last append is committed, so the follower has to store that one.
func TestStrandedFollowerTakesInheritedAppends(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	c.passTicks(c.cfg.HeartbeatTicks)
	leader := c.leader()
	c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(numbered(100))}})
	c.turn(never, func(m *Message) bool { return m.To == leader })
	c.crash(leader, false)
	c.remove(deleteBelow(85), 85, 101, c.passTicks)
	c.requireHolds(small, 85, 101)
}

func TestStrandedReplicaPassesOnTheOpsThatOnlyItHas(t *testing.T) {
	c, leader, small, other := strandedFollower(t, smallFiles(Advance))
	require.False(t, c.replicas[small-1].Standing().Evidence.Intact || c.lastWord(small).Evidence.Intact)
	require.ErrorContains(t, c.replicas[small-1].View().NoRoom, "no room for the leader's snapshot")
	c.crash(leader, false)
	require.NoError(t, c.boot(other))
	c.passTicks(4 * c.cfg.ElectionTicks)
	require.Equal(t, other, c.leader())
	require.EqualValues(t, 99, c.replicas[other-1].Bookmarks()[0].Position.Offset)
	require.Len(t, c.do(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1000}).Records, 100)
}

// A new member asks any machine for the snapshot that its incarnation starts from.
func TestStrandedFollowerRefusesASnapshotForABase(t *testing.T) {
	c, _, small, other := strandedFollower(t, smallFiles(Advance))
	r := c.replicas[small-1]
	r.member().ops.spans = []datadir.Span{{Incarnation: 1, Last: 1, Agreed: 1}} // an inherited log without ops
	c.events = nil
	request := &Message{From: other, To: small, Incarnation: 1, Member: 99, Base: &BasePart{}, Transfer: &transfer.Message{Request: &transfer.Request{}}}
	_, err := r.Step(Input{Message: request})
	require.NoError(t, err)
	require.Equal(t, 1, c.count(small, observe.RefuseTransfer, string(transfer.Behind)))
}

func TestStrandedFollowerSkipsAgain(t *testing.T) {
	c, _, small, other := strandedFollower(t, smallFiles(Advance))
	require.NoError(t, c.boot(other))
	c.passTicks(2 * c.cfg.HeartbeatTicks)
	r := c.replicas[small-1]
	last := r.member().ops.last()
	require.Equal(t, op.OK, c.append(numbered(100)).Code)
	c.passTicks(2 * c.cfg.HeartbeatTicks)
	require.Equal(t, last, r.member().ops.last())
	c.crash(other, false)
	c.remove(deleteBelow(95), 95, 101, c.passTicks)
}

// The stranded follower has helped to commit the op. If the third replica skipped it too, only the leader would be whole.
func TestNoReplicaSkipsAnOpThatIsNotSafe(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	other := 6 - small - c.leader()
	c.passTicks(c.cfg.HeartbeatTicks)
	c.crash(other, false)
	c.ask(&op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(numbered(100))}})
	c.passTicks(10 * c.cfg.ElectionTicks)
	require.True(t, c.replicas[small-1].member().ops.hasGap())
	require.EqualValues(t, 101, c.replicas[c.leader()-1].View().Facts.End)

	c.crash(small, false)
	c.setFree(other, smallReserve/2)
	c.bootSmall(other)
	for range 20 {
		c.askAll(&op.Request{Kind: op.Register})
		c.passTicks(c.cfg.ElectionTicks)
		require.False(t, c.replicas[other-1].member().ops.hasGap())
	}
}

func TestInstallKeepsTheEntriesAfterTheSnapshot(t *testing.T) {
	for _, policy := range []Policy{{}, {Messages: Replicated, Bookmarks: Replicated}} {
		c, _, small, _ := strandedFollower(t, func(cfg *Config) {
			smallFiles(Advance)(cfg)
			cfg.Policy = policy
		})
		c.setFree(small, 1<<20)
		r := c.replicas[small-1]
		for !r.member().download.fetched() {
			c.turn(r.member().download.fetched, none)
		}
		c.ask(&op.Request{Kind: op.Register})
		for snapshot := r.member().download.fetch.pull.Manifest().Point.Applied; r.member().ops.last() <= snapshot || r.member().raft.hasWork(); {
			for id := 1; id <= 3; id++ {
				c.step(id, Input{Work: true, Job: Agree})
			}
			for _, m := range c.inbox {
				c.step(m.To, Input{Message: &m})
			}
			c.inbox = nil
		}
		last := r.member().ops.last()
		for r.member().ops.hasGap() {
			c.step(small, Input{Work: true, Job: Install})
		}
		require.Equal(t, last, r.member().ops.last())
		c.crash(small, policy == Policy{})
		c.bootSmall(small)
		require.NoError(t, c.replicas[small-1].Report().Suspect)
		require.Equal(t, last, c.replicas[small-1].member().ops.last())
	}
}

// strandedAtAPoll returns a follower that has learned of a removal from a manifest. It has then taken a poll that precedes
// the removal, and needs discarded messages. If no append lies between the two, it has taken the removal too.
func strandedAtAPoll(t *testing.T, appends int) (c *cluster, leader, small int) {
	c = newClusterOf(t, 3, func(cfg *Config) {
		smallFiles(Advance)(cfg)
		cfg.JournalBytes = 1 << 20 // the leader keeps its whole log
	})
	c.elect()
	leader = c.leader()
	small = leader%3 + 1
	c.setFree(small, 64_000+smallReserve)
	c.appendNumbered(44)
	require.Equal(t, op.OK, c.do(pollByTime(1, 0)).Code)
	poll := c.replicas[leader-1].member().ops.last()
	c.appendNumbered(appends)
	require.Equal(t, op.OK, c.do(deleteBelow(24)).Code)
	r := c.replicas[small-1]
	for ticks := 0; r.member().ops.last() < poll; ticks++ {
		require.Less(t, ticks, 2*idleTicks)
		c.turn(never, func(m *Message) bool { // it gets nothing from the log before its discard, and no snapshot afterwards
			return m.To == small && (m.Raft.GetType() == raftpb.MsgApp && r.member().discards.Record() == nil && r.member().download.fetch != nil ||
				m.Transfer != nil && r.member().discards.Record() != nil)
		})
	}
	require.True(t, r.member().ops.needsSnapshot())
	return c, leader, small
}

func TestPollBeforeARemovalFromAManifestIsTaken(t *testing.T) {
	c, leader, small := strandedAtAPoll(t, 1)
	c.remove(deleteBelow(24), 24, 45, c.passTicks)
	require.Equal(t, c.replicas[leader-1].Bookmarks(), c.replicas[small-1].Bookmarks())
}

// A new incarnation that started from this log could never apply the poll.
func TestLogThatIsStrandedAtAPollIsNotIntact(t *testing.T) {
	c, _, small := strandedAtAPoll(t, 0)
	r := c.replicas[small-1]
	require.False(t, r.member().disk.lacksRemoval())
	require.False(t, r.Standing().Evidence.Intact)
	require.False(t, c.lastWord(small).Evidence.Intact)
}

// The replica lacks the room to reach the poll again, but it must not acknowledge ops as if it could apply them.
func TestRestartedReplicaKnowsThatItIsStranded(t *testing.T) {
	c, _, small := strandedAtAPoll(t, 0)
	c.crash(small, false)
	c.bootSmall(small)
	r := c.replicas[small-1]
	require.True(t, r.View().Stranded)
	require.False(t, r.Standing().Evidence.Intact)
}

// The follower has acknowledged the last op while it was stranded, and no later op follows its install. The other follower
// returns without room, and may skip only once that op is safe.
func TestOpsBecomeSafeOnceAStrandedFollowerHasASnapshot(t *testing.T) {
	c, leader, small, other := strandedFollower(t, smallFiles(Advance))
	lead := c.replicas[leader-1].member()
	last := uint64(lead.ops.jr.Last())
	require.Less(t, lead.safe.index, last)
	c.setFree(small, 1<<20)
	c.passTicks(2 * idleTicks)
	require.False(t, c.replicas[small-1].member().ops.needsSnapshot())
	c.setFree(other, smallReserve/2)
	c.bootSmall(other)
	for range 4 * c.cfg.HeartbeatTicks {
		c.turn(never, func(m *Message) bool { return m.To == other && m.Raft.GetType() == raftpb.MsgApp })
	}
	require.Equal(t, last, lead.safe.index)
}
