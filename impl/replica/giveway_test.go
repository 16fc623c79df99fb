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

// blockedCluster returns a cluster with ten messages, whose leader has journaled an append. Only the given number of
// followers, the next ones after the leader, have room for it.
func blockedCluster(t *testing.T, n, holders int) (c *cluster, leader int) {
	c = newClusterOf(t, n, smallFiles(Advance))
	c.elect()
	c.appendNumbered(10)
	leader = c.leader()
	for i := holders; i < n-1; i++ {
		c.setFree((leader+i)%n+1, smallReserve/2)
	}
	token := c.ask(largeAppend)
	c.settle()
	_, answered := c.answers[token]
	require.Equal(t, 2*(1+holders) > n, answered)
	return c, leader
}

// stop crashes that many followers, the last ones before the leader.
func (c *cluster) stop(leader, followers int) {
	n := len(c.replicas)
	for i := range followers {
		c.crash((leader+n-2-i)%n+1, false)
	}
}

// bootWithSameDisk boots a machine whose disk may have a capacity.
func (c *cluster) bootWithSameDisk(id int) {
	if c.disks[id-1].Free() < 1<<30 {
		c.bootSmall(id)
		return
	}
	require.NoError(c.t, c.boot(id))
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
	for _, x := range []struct{ replicas, holders, down int }{
		{2, 0, 0}, {3, 0, 0}, {3, 0, 1}, {4, 0, 0}, {4, 1, 0}, {4, 0, 1}, {4, 1, 1}, {5, 0, 0}, {5, 0, 2}, {5, 1, 2},
	} {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			c, leader := blockedCluster(t, x.replicas, x.holders)
			c.stop(leader, x.down)
			c.passTicks(2 * c.cfg.ElectionTicks)
			require.NotContains(t, []int{0, leader}, c.leader())
			c.deleteAll(4)
		})
	}
}

// reelect makes a replica that has ceased to lead win the next election.
func (c *cluster) reelect(id int) {
	for ticks := 0; !c.replicas[id-1].member().raft.leading; ticks++ {
		require.Less(c.t, ticks, 1000)
		c.turn(never, func(m *Message) bool { return m.Raft.GetType() == raftpb.MsgPreVote && m.From != id })
	}
}

// It no longer knows that the append is not committed, but half of the replicas lack it.
func TestLeaderThatHasInheritedTheAppendsGivesWay(t *testing.T) {
	for _, x := range []struct{ replicas, holders, down int }{{2, 0, 0}, {3, 0, 0}, {4, 1, 0}, {4, 0, 1}, {5, 1, 0}} {
		t.Run(fmt.Sprintf("%+v", x), func(t *testing.T) {
			c, leader := blockedCluster(t, x.replicas, x.holders)
			c.stop(leader, x.down)
			c.crash(leader, false)
			require.NoError(t, c.boot(leader))
			c.reelect(leader)
			c.deleteAll(12)
		})
	}
}

func TestLeaderKeepsItsFloorAcrossAnElection(t *testing.T) {
	c, leader := blockedCluster(t, 3, 0)
	c.stop(leader, 1)
	for c.replicas[leader-1].member().raft.leading {
		c.turn(never, func(*Message) bool { return true })
	}
	c.reelect(leader)
	c.deleteAll(8)
}

// The stopped follower has stored the append, so the client has its reply.
func TestAppendThatMayBeCommittedStays(t *testing.T) {
	for _, n := range []int{3, 4} {
		c, leader := blockedCluster(t, n, n-2)
		holder := leader%n + 1
		for id := 1; id <= n; id++ {
			c.crash(id, false)
			if id != holder {
				c.bootWithSameDisk(id)
			}
		}
		for range 30 {
			c.askAll(deleteBelow(10))
			c.passTicks(c.cfg.ElectionTicks)
		}
		c.bootWithSameDisk(holder)
		c.elect()
		require.Equal(t, largeAppend.Payloads[0], c.do(&op.Request{Kind: op.Poll, Strategy: op.Last, Max: 1}).Records[0].Payload)
	}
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
	c, leader := blockedCluster(t, 3, 0)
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
