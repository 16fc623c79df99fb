package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

var largeAppend = &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(strings.Repeat("x", 2*smallReserve))}}

// blockedCluster returns a cluster with ten messages, whose leader has journaled an append that no follower has room for.
func blockedCluster(t *testing.T, n int) (c *cluster, leader int) {
	c = newClusterOf(t, n, smallFiles(Advance))
	c.elect()
	c.appendNumbered(10)
	leader = c.leader()
	for id := 1; id <= n; id++ {
		if id != leader {
			c.setFree(id, smallReserve/2)
		}
	}
	token := c.ask(largeAppend)
	c.settle()
	require.NotContains(t, c.answers, token)
	return c, leader
}

// deleteAll repeats a deletion of the ten messages for that many election timeouts, and requires that it is applied everywhere.
func (c *cluster) deleteAll(timeouts int) {
	for range timeouts {
		c.askAll(deleteBelow(10))
		c.passTicks(c.cfg.ElectionTicks)
	}
	for id, r := range c.replicas {
		if r != nil {
			c.requireHolds(id+1, 10, 10)
		}
	}
}

func TestLeaderGivesWayWhenNoMajorityHasRoom(t *testing.T) {
	for _, x := range []struct{ replicas, down int }{{2, 0}, {3, 0}, {3, 1}, {4, 0}, {4, 1}, {5, 0}, {5, 2}} {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			c, leader := blockedCluster(t, x.replicas)
			for i := range x.down {
				c.crash((leader+i)%x.replicas+1, false)
			}
			c.passTicks(2 * c.cfg.ElectionTicks)
			require.NotContains(t, []int{0, leader}, c.leader())
			c.deleteAll(4)
		})
	}
}

// It no longer knows that the append is not committed, so the followers have to elect one of themselves.
func TestLeaderThatHasInheritedTheAppendsGivesWay(t *testing.T) {
	for _, n := range []int{3, 5} {
		c, leader := blockedCluster(t, n)
		c.crash(leader, false)
		require.NoError(t, c.boot(leader))
		for ticks := 0; !c.replicas[leader-1].raft.leading; ticks++ {
			require.Less(t, ticks, 1000)
			for id := 1; id <= n; id++ { // the others forget their leader, but their own campaigns are lost
				c.step(id, Input{Tick: true})
			}
			c.turn(never, func(m *Message) bool { return m.Raft.GetType() == raftpb.MsgPreVote && m.From != leader })
		}
		c.deleteAll(10)
	}
}

// The follower lacks committed ops, so it cannot take over. The leader can at least serve reads.
func TestLeaderWithoutASuccessorStays(t *testing.T) {
	c, small := laggingFollower(t, smallFiles(Advance))
	leader := c.leader()
	c.crash(6-small-leader, false)
	c.ask(&op.Request{Kind: op.Register})
	c.passTicks(10 * c.cfg.ElectionTicks)
	require.Equal(t, leader, c.leader())
	require.Len(t, c.do(&op.Request{Kind: op.Poll, Strategy: op.First, Max: 1}).Records, 1)
}

func TestVoteWaivesOnlyOwnUncommittedOps(t *testing.T) {
	c, leader := blockedCluster(t, 3)
	r := c.replicas[leader-1]
	st, last := r.node.Status(), uint64(r.jr.Last())
	claimed := func(index op.Number, term uint64) uint64 {
		return r.waiveUncommitted(&raftpb.Message{Index: new(uint64(index)), LogTerm: &term}).GetIndex()
	}
	require.Less(t, claimed(st.Commit, st.Term), last, "it has not given way")
	for r.givingWay.left == 0 {
		c.turn(never, func(m *Message) bool { return m.Raft.GetType() == raftpb.MsgTimeoutNow })
	}
	require.Equal(t, last, claimed(st.Commit, st.Term))
	require.Less(t, claimed(st.Commit-1, st.Term), last)
	require.Less(t, claimed(st.Commit, st.Term-1), last)
	c.askAll(deleteBelow(10))
	require.Less(t, claimed(st.Commit, st.Term), last, "Raft's next batch might commit an op")
}

func TestFollowerTakesTheEntriesBeforeAnAppendWithoutRoom(t *testing.T) {
	c := newClusterOf(t, 2, smallFiles(Advance))
	c.elect()
	follower := 3 - c.leader()
	c.crash(follower, false)
	register := c.ask(&op.Request{Kind: op.Register})
	c.ask(largeAppend)
	c.settle()
	c.setFree(follower, smallReserve/2)
	c.bootSmall(follower)
	c.passTicks(20)
	require.Contains(t, c.answers, register)
}

func TestDroppedAppendsAreFreedOnAFullDisk(t *testing.T) {
	c, leader := blockedCluster(t, 3)
	c.setFree(leader, smallReserve/2)
	c.passTicks(10 * c.cfg.ElectionTicks)
	require.Less(t, c.diskBytes(leader), int64(2*smallReserve))
	c.requireHolds(leader, 0, 10)
}

func TestJournalLeavesTheMarginOfTheReserve(t *testing.T) {
	c := newClusterOf(t, 1, smallFiles(Advance))
	c.elect()
	c.ask(largeAppend)
	c.setFree(1, 2*smallReserve+500)
	_, err := c.replicas[0].Step(Input{Work: true, Job: Agree})
	require.True(t, is[*NoRoomError](err), err)
	require.EqualValues(t, 2*smallReserve+500, c.disks[0].Free())
}
