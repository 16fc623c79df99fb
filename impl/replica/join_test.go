package replica

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/evidence"
	"purgelab/impl/internal/memberid"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
)

var allReplicated = Policy{Messages: Replicated, Bookmarks: Replicated}

// reach advances ticks until ok returns true.
func (c *cluster) reach(what string, ok func() bool) {
	for range 3000 {
		c.settle()
		if ok() {
			return
		}
		c.now += 10
		for id := range c.replicas {
			c.step(id+1, Input{Tick: true})
		}
	}
	c.t.Fatalf("not reached: %s", what)
}

// rejoined reports whether all replicas have finished joining and have caught up.
func (c *cluster) rejoined() bool {
	lead := c.leader()
	if lead == 0 {
		return false
	}
	want := c.replicas[lead-1].View()
	for _, r := range c.replicas {
		if v := r.View(); v.Joining || v.Facts.Applied != want.Last || v.Last != want.Last {
			return false
		}
	}
	return true
}

func voters(r *Replica) []int {
	var out []int
	for _, id := range r.member().raft.Members().Voters {
		out = append(out, memberid.Machine(id))
	}
	return out
}

// Under the replicated policy, a member that loses power rejoins under a new ID, catches up, and
// replaces its old ID. This works for each member in turn, and for one that loses power again
// while it joins.
func TestPowerLossRejoins(t *testing.T) {
	for _, p := range policies[1:] {
		c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy, cfg.CheckpointOps = p, 8 })
		c.elect()
		var want []string
		for turn := range 6 {
			for _, s := range []string{"a", "b", "c"} {
				want = append(want, s)
				c.append(s)
			}
			id := turn%3 + 1
			before := c.replicas[id-1].View().Member
			c.crash(id, true)
			if turn > 3 {
				require.NoError(t, c.boot(id))
				c.crash(id, true)
			}
			require.NoError(t, c.boot(id))
			r := c.replicas[id-1]
			require.True(t, r.View().Joining)
			require.ErrorContains(t, r.Report().Suspect, "suspect:")
			require.NotEqual(t, before, r.View().Member)
			require.Equal(t, id, memberid.Machine(r.View().Member))
			c.reach("rejoined", c.rejoined)
			for _, r := range c.replicas {
				now := r.member().raft.Members()
				require.ElementsMatch(t, []int{1, 2, 3}, voters(r))
				require.Empty(t, now.Learners)
				require.False(t, now.Has(before))
			}
			require.Equal(t, "ok i1:g0:0 "+strings.Join(want, " "), c.first())
		}
		require.NotZero(t, c.replicas[0].member().group.applied.Gone, "checkpoints keep the membership")
		for id := 1; id <= 3; id++ { // and a crash of the process takes nothing
			before := c.replicas[id-1].View().Member
			c.crash(id, false)
			require.NoError(t, c.boot(id))
			require.Equal(t, before, c.replicas[id-1].View().Member)
		}
		c.reach("up to date", c.rejoined)
		require.Equal(t, "ok i1:g0:0 "+strings.Join(want, " "), c.first())
	}
}

// A rejoin survives a crash or power loss at every disk call.
func TestCrashAtEveryCallOfARejoin(t *testing.T) {
	for _, power := range []bool{false, true} {
		for nth := 1; ; nth++ {
			c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy, cfg.CheckpointOps = allReplicated, 4 })
			c.elect()
			c.append("a", "b")
			c.purge(2)
			c.append("c")
			id := c.leader()%3 + 1
			c.crash(id, true)
			left, label, hit := nth, "", false
			c.disks[id-1].Arm(func(l vfs.Label, _ string) crashfs.Action {
				left--
				if left == 0 {
					label, hit = string(l), true
					return crashfs.CrashBefore
				}
				return crashfs.Continue
			})
			if err := c.boot(id); err == nil {
				c.reach("rejoined or down", func() bool { return c.replicas[id-1] == nil || c.rejoined() })
			}
			c.disks[id-1].Arm(nil)
			if hit {
				c.crash(id, power)
				require.NoError(t, c.boot(id), label)
			}
			c.reach("rejoined", c.rejoined)
			require.Equal(t, "ok i1:g2:0 c", c.first(), label)
			if !hit {
				require.Greater(t, nth, 10)
				break
			}
		}
	}
}

// A replica that was stopped cleanly before a power loss keeps its member ID, because it cannot
// have lost acknowledged writes.
func TestCleanStop(t *testing.T) {
	c := newClusterOf(t, 1, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	require.NoError(t, c.replicas[0].Stop())
	c.crash(1, true)
	require.NoError(t, c.boot(1))
	require.False(t, c.replicas[0].View().Joining)
	c.elect()
	require.Equal(t, "ok i1:g0:0 a", c.first())
}

// Under any durability policy, a replica whose disk is corrupt or was replaced must rejoin as a new
// member. A disk that belongs to another replica is refused.
func TestDisks(t *testing.T) {
	for name, damage := range map[string]func(c *cluster, fs vfs.FS){
		"gone": func(c *cluster, fs vfs.FS) {
			c.disks[0] = crashfs.New()
			require.NoError(c.t, c.disks[0].FS().Mkdir("test", "p0"))
		},
		"damaged journal": func(c *cluster, fs vfs.FS) {
			require.NoError(c.t, c.disks[0].Rot("p0/journal/00000001.log", 90, 1))
		},
		"no journal": func(c *cluster, fs vfs.FS) {
			require.NoError(c.t, fs.Remove("test", "p0/journal/00000001.log"))
		},
	} {
		c := newCluster(t, 3, 0)
		c.elect()
		c.append("a", "b")
		c.purge(1)
		c.append("c")
		c.crash(1, true)
		damage(c, c.disks[0].FS())
		require.NoError(t, c.boot(1), name)
		require.True(t, c.replicas[0].View().Joining, name)
		require.Equal(t, evidence.Evidence{}, c.replicas[0].Standing().Evidence, name)
		c.reach("rejoined", c.rejoined)
		require.Equal(t, "ok i1:g1:0 c", c.first(), name)
	}
	c := newCluster(t, 3, 0)
	c.elect()
	c.append("a")
	c.disks[0], c.disks[1] = c.disks[1], c.disks[0]
	var foreign *record.ForeignError
	err := c.boot(1)
	require.ErrorAs(t, err, &foreign)
	require.NotErrorIs(t, err, corrupt.ErrCorrupt)
	require.Contains(t, err.Error(), "expected 1/p0/r1/i1, found 1/p0/r2/i1")
	c.cfg.Partition = 7
	require.ErrorAs(t, c.boot(2), &foreign)
}

// A machine rejoins under one member ID, abandons it, and rejoins under a second. A delayed join
// request for the first ID can make the leader remove the second before it becomes a voter. A
// removed ID is never added again, so the machine must rejoin under a third.
func TestLateJoin(t *testing.T) {
	for _, stale := range []bool{false, true} {
		c := newClusterOf(t, 3, func(cfg *Config) { cfg.Policy = allReplicated })
		c.elect()
		c.append("a")
		lead := c.leader()
		id := lead%3 + 1
		again := func() uint64 {
			c.crash(id, true)
			require.NoError(t, c.boot(id))
			return c.replicas[id-1].directory().Member.ID
		}
		leader := func() *Replica { return c.replicas[lead-1] }
		first := again()
		second := again()
		c.reach("a learner", func() bool { return slices.Contains(leader().member().raft.Members().Learners, second) })
		require.NotContains(t, leader().member().raft.Members().Voters, second)
		c.step(lead, Input{Message: &Message{From: id, To: lead, Incarnation: c.replicas[id-1].cfg.Incarnation, Join: first}})
		c.settle()
		require.Contains(t, leader().member().raft.Members().Gone, second)
		if stale { // an older one that comes back means nothing
			c.step(id, Input{Message: &Message{From: lead, To: id, Incarnation: c.replicas[id-1].cfg.Incarnation, Join: first}})
			require.Equal(t, second, c.replicas[id-1].directory().Member.ID)
		}
		c.reach("joined again", c.rejoined)
		now := leader().member().raft.Members()
		require.Len(t, now.Voters, 3)
		for _, v := range now.Voters {
			require.NotContains(t, now.Gone, v)
		}
		third := c.replicas[id-1]
		require.NotContains(t, []uint64{first, second}, third.directory().Member.ID)
		var removed *RemovedError
		require.ErrorAs(t, third.Report().Suspect, &removed)
		require.Equal(t, second, removed.Member)
		require.Equal(t, op.OK, c.append("b").Code)
	}
}

// A learner is cut off just as the leader proposes to make it a voter. The leader then compacts that
// change away, so only a snapshot can tell the member that it has joined.
func TestPromotionInsideASnapshot(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { compacting(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	leader := c.replicas[c.leader()-1]
	id := c.leader()%3 + 1
	c.crash(id, true)
	require.NoError(t, c.boot(id))
	member := c.replicas[id-1].directory().Member.ID
	cutOff := func(m *Message) bool {
		now := leader.member().raft.Members()
		return m.To == id && (now.Voter(member) || now.Has(member) && leader.member().group.changeTicks > 0)
	}
	for range 300 {
		c.turn(never, cutOff)
	}
	require.Contains(t, leader.member().raft.Members().Voters, member)
	require.True(t, c.replicas[id-1].View().Joining)

	c.crash(id, false)
	for range 40 {
		c.append("b")
	}
	require.NoError(t, c.boot(id))
	c.reach("rejoined", c.rejoined)
	require.True(t, datadir.FromTransfer(c.replicas[id-1].directory().Member.DataDir))
	require.False(t, c.replicas[id-1].directory().Member.Joining)
}

// A member that was down while another one rejoined later receives the membership change and its
// commit index at the same time. It must store both, so that after a process crash it knows the new
// membership from its own disk.
func TestMissedChangeIsNotForgotten(t *testing.T) {
	c := newClusterOf(t, 5, func(cfg *Config) { cfg.Policy = allReplicated })
	c.elect()
	c.append("a")
	down, lost := c.leader()%5+1, (c.leader()+1)%5+1
	c.crash(down, false)
	c.crash(lost, true)
	require.NoError(t, c.boot(lost))
	c.reach("rejoined", func() bool { return !c.replicas[lost-1].View().Joining })
	require.NoError(t, c.boot(down))
	c.reach("caught up", c.rejoined)
	want := c.replicas[down-1].member().raft.Members()
	require.NotEmpty(t, want.Gone)

	c.crash(down, false)
	require.NoError(t, c.boot(down))
	for c.replicas[down-1].mode.hasWork() {
		c.step(down, Input{Work: true})
	}
	require.Equal(t, want, c.replicas[down-1].member().raft.Members())
}

// A member that the leader has removed restarts under a new ID. If its base is compacted, it first copies a snapshot.
func TestRemovedMemberKeepsItsIntentsWhileItCopies(t *testing.T) {
	c := newClusterOf(t, 3, func(cfg *Config) { moving(cfg); cfg.Policy = allReplicated })
	c.elect()
	c.history(12, 0)
	c.powerLoss()
	c.begin()
	c.reach("a base everywhere", c.copied)
	c.elect()
	lead := c.leader()
	id := lead%3 + 1
	c.crash(id, true)
	require.NoError(t, c.boot(id))
	c.reach("a base again", c.copied)

	r, intents := c.replicas[id-1], []Intent{{Generation: 99}}
	require.True(t, r.View().Joining)
	c.step(id, Input{Intents: intents})
	c.step(id, Input{Message: &Message{From: lead, To: id, Incarnation: r.cfg.Incarnation, Join: r.directory().Member.ID}})
	require.True(t, r.View().Copying)
	c.reach("a third base", c.copied)
	require.Equal(t, intents, r.Intents())
}
